//! Two machines without a card: the image is on an NVMe disk in the first, and on a USB disk in the second.

use anyhow::{Result, ensure};
use machine::{BootDisk, Hardware, Machine, Site};

use super::{
    Task,
    checks::{card_of, checked, create, fetched, keep, load_image, log_of, reachable, running},
    cluster::sees,
    story::StepReport,
};

/// Each machine's disk, and the variables that tell `boot_disks.sh` what to expect.
const DISKS: [(BootDisk, &str); 2] = [
    (BootDisk::Nvme, "disk=nvme0n1 partition=nvme0n1p"),
    (BootDisk::Usb, "disk=sda partition=sda"),
];
const MEMORY_LIMIT: &str = "33554432";
/// The command of a task that serves its own memory limit at port 80.
const LIMIT_PAGE: &str = "cat /sys/fs/cgroup/memory.max >/www/index.html; exec httpd -f -p 80 -h /www";

pub fn boot_disks(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-disks")?;
    for (boot_disk, _) in DISKS {
        let hardware = Hardware {
            boot_disk,
            ..Hardware::ONE_OF_SEVERAL
        };
        site.add(&task.image, hardware, &card_of("two", DISKS.len()))?
            .power_on()?;
    }
    let log = log_of(&site);
    let machines = site.machines();

    story.step("two machines are one cluster", &log, || {
        machines.iter().try_for_each(reachable)?;
        machines.iter().try_for_each(|machine| sees(machine, DISKS.len()))
    })?;
    story.step("a service with a memory limit answers on both", &log, || {
        serves_within_limit(machines)
    })?;

    for (machine, (_, expected)) in machines.iter().zip(DISKS) {
        let title = format!("{} runs from its disk", machine.name());
        let script = format!("{expected}\n{}", include_str!("boot_disks.sh"));
        for line in story.step(&title, &machine.log(), || checked(machine, &script))? {
            println!("     {line}");
        }
    }
    story.step("neither disk is offered as a data disk", &log, || {
        let disks = machines[0].sh("bramble disk ls").ok()?;
        let system_disks = disks.lines().filter(|line| line.contains("system disk"));
        ensure!(
            system_disks.count() == DISKS.len(),
            "expected two system disks:\n{disks}"
        );
        Ok(())
    })?;

    keep(task, &site)
}

fn serves_within_limit(machines: &[Machine]) -> Result<()> {
    // With the routing mesh, a single task could answer for both machines.
    let port = "--publish=mode=host,published=8080,target=80";
    let flags = ["--mode=global", port, "--limit-memory", MEMORY_LIMIT];
    load_image(&machines[0])?;
    create(&machines[0], "web", &flags, LIMIT_PAGE)?;
    running(&machines[0], "web", machines.len())?;

    for machine in machines {
        let limit = fetched(machine, 8080)?;
        ensure!(
            limit == MEMORY_LIMIT,
            "the task on {} has memory.max {limit:?} instead of {MEMORY_LIMIT}",
            machine.name()
        );
    }
    Ok(())
}

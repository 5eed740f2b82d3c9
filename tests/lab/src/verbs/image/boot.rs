//! One machine: does it start, is it what the image promises, do containers keep to their limits?

use anyhow::{Result, ensure};
use lab::Stopwatch;
use machine::{Hardware, Machine, Registry, Site};

use super::{
    Task,
    checks::{
        DEED, JOIN_KEY, PAGE, card_of, checked, comes_up, create, fetched, keep, load_image, reachable,
        running,
    },
    shell,
    story::StepReport,
};

/// Memory that the limited container may have, in bytes.
const LIMIT: &str = "33554432";

/// A container's limit of open files, although containerd's own is over a billion on Debian 13.
const OPEN_FILES: u32 = 1_048_576;

pub fn boot(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-boot")?;
    let _registry = site.start_registry()?;
    let card = format!(
        "{}insecure-registries = [{:?}]\n",
        card_of("one", 1),
        Registry::ADDRESS
    );
    let machine = site.add(&task.image, Hardware::VIRT, &card)?;
    let since = Stopwatch::now();
    machine.power_on()?;
    comes_up(machine, story)?;
    story.note(format!("a ready member {:.0} s after power on", since.seconds()));
    let machine = &*machine;
    let log = machine.log();
    for line in story.step("what the image promises", &log, || {
        checked(machine, include_str!("on_board.sh"))
    })? {
        println!("     {line}");
    }
    story.step("it is named after its network card", &log, || {
        has_stable_name(machine)
    })?;
    story.step("an image is loaded from an archive", &log, || load_image(machine))?;
    story.step("docker login lasts until a push", &log, || {
        shell::logs_in_and_pushes(machine)
    })?;
    story.step(
        "a service runs, in its limits, and answers at its port",
        &log,
        || serves(machine),
    )?;
    story.note(format!(
        "a service answered {:.0} s after power on",
        since.seconds()
    ));
    story.step("a task that eats memory is ended", &log, || fill_memory(machine))?;
    story.step("the card keeps no join key", &log, || key_is_gone(machine))?;

    let machine = site.machine(1);
    let times = story.step("the service returns after a power cut", &log, || {
        machine.cut_power()?;
        machine.power_on()?;
        reachable(machine)?;
        fetched(machine, 8080)?;
        has_stable_name(machine)?;
        machine.sh(include_str!("boot_times.sh")).ok()
    })?;
    for line in times.lines() {
        println!("     {line}");
    }

    keep(task, &site)?;
    let machine = site.machine(1);
    story.step("switched off by its power key", &log, || machine.shut_down(DEED))
}

/// The machine has no serial number. Its name must not depend on whether udev or the setup comes first.
fn has_stable_name(machine: &Machine) -> Result<()> {
    let digits = machine
        .sh("tr -d : </sys/class/net/eth0/address | cut -c 7-")
        .ok()?;
    let (name, wanted) = (
        machine.sh("uname --nodename").ok()?,
        format!("bramble-{}", digits.trim()),
    );
    ensure!(
        name.trim() == wanted,
        "the machine is named {}, not {wanted}",
        name.trim()
    );
    Ok(())
}

/// A service without a registry; its limits as the kernel has them.
fn serves(machine: &Machine) -> Result<()> {
    let flags = [
        "--limit-memory",
        LIMIT,
        "--limit-cpu",
        "0.5",
        "--publish",
        "8080:80",
    ];
    create(machine, "web", &flags, PAGE)?;
    running(machine, "web", 1)?;
    fetched(machine, 8080)?;
    let asked = "docker exec $(docker ps -q --filter name=web) sh -c \
        'cd /sys/fs/cgroup; cat memory.max cpu.max; ulimit -n; awk \"/open files/ { print \\$4 }\" /proc/1/limits'";
    let seen = machine.sh(asked).ok()?;
    ensure!(
        seen == format!("{LIMIT}\n50000 100000\n{OPEN_FILES}\n{OPEN_FILES}"),
        "memory.max, cpu.max, and the open files of an exec and of the task are {seen:?}"
    );
    Ok(())
}

/// More than its limit, in what swap in memory can't shrink to nothing: random bytes in a file system in memory.
fn fill_memory(machine: &Machine) -> Result<()> {
    let eat = "x=$(head -c 100000000 /dev/urandom | base64)";
    let flags = ["--limit-memory", LIMIT, "--restart-condition", "none"];
    create(machine, "eater", &flags, eat)?;
    machine.wait_for("the eater's end", DEED, || {
        let state = machine
            .docker(&[
                "service",
                "ps",
                "--no-trunc",
                "--format",
                "{{.CurrentState}} {{.Error}}",
                "eater",
            ])
            .ok()?;
        ensure!(state.contains("Failed") && state.contains("137"), "{state}");
        Ok(Some(()))
    })
}

/// The secret was taken off the card, and off everything else that can be read.
fn key_is_gone(machine: &Machine) -> Result<()> {
    machine.wait_for("the join key off the card", DEED, || {
        // The partition itself: free clusters are readable too.
        let found = machine.sh(&format!(
            "dd if=$(findmnt -no SOURCE /boot/firmware) bs=1M iflag=direct status=none | tr -d '\\000' | grep -aoF -e {JOIN_KEY} -e 'join-key: taken off'"
        ));
        ensure!(
            found.stdout.contains("taken off") && !found.stdout.contains(JOIN_KEY),
            "grep says {:?} {:?}",
            found.stdout,
            found.stderr
        );
        Ok(Some(()))
    })
}

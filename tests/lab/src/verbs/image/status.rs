//! Boards that don't come up: each leaves the cause in `status.txt` on its card, and shows it on its LED.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{BOOT, card_of, checked, keep, member, prints, reachable},
    status_file::{FIRST_PARTITION, read, says},
    story::StepReport,
};

const BOOT_A: u32 = 2;
const ROOT_A: u32 = 5;
const HEALTHY: &str = "the board is in its cluster";
/// Prints the LED's times on and off.
const LED: &str = "echo $(cat /sys/class/leds/ACT/delay_on /sys/class/leds/ACT/delay_off)";

pub fn status(task: &Task, story: &mut StepReport) -> Result<()> {
    damaged_root(task, story)?;
    running_board(task, story)?;
    no_daemon(task, story)
}

fn damaged_root(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-status-root")?;
    let machine = site.add(&task.image, Hardware::VIRT, &card_of("one", 1))?;
    ensure!(read(machine, "status.txt")?.contains("no board has started from this card"));
    machine.card().overwrite(ROOT_A, 0, &[0xff; 1 << 20])?;
    machine.power_on()?;
    story.step("a damaged root is named", &machine.log(), || {
        says(machine, "the system on the card is damaged")?;
        machine.expect("restarting in 60 s", BOOT).map(drop)
    })
}

fn running_board(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-status")?;
    let machine = site.add(&task.image, Hardware::VIRT, &card_of("one", 1))?;
    let (log, autoboot) = (machine.log(), read(machine, "autoboot.txt")?);
    machine.plug_cable(false)?;
    machine.power_on()?;
    let machine = &*machine;
    story.step("a missing cable is named", &log, || {
        says(machine, "no network: eth0 has no link").map(drop)
    })?;
    story.step("with the cable, the note gives the address", &log, || {
        machine.plug_cable(true)?;
        reachable(machine)?;
        member(machine)?;
        let address = machine.sh("hostname -I | cut -d ' ' -f 1").ok()?;
        let status = says(machine, HEALTHY)?;
        ensure!(status.contains(&address), "{address} is not in:\n{status}");
        Ok(())
    })?;
    story.step("a cable that is away for 5 s takes no address away", &log, || {
        keeps_address(machine)
    })?;
    story.step("a healthy daemon that starts again writes no note", &log, || {
        // The fifth number counts writes.
        let writes = || machine.sh("set -- $(cat /sys/block/vda/vda1/stat); echo $5").ok();
        let before = writes()?;
        machine.sh("systemctl restart bramble").ok()?;
        member(machine)?;
        machine.runs_for(Duration::from_secs(75))?;
        ensure!(writes()? == before, "{}", read(machine, "status.txt")?);
        Ok(())
    })?;
    story.step("the LED shows that there is no network", &log, || {
        let watch = format!("until {LED} | grep -x '100 900' >/run/seen; do sleep 1; done");
        machine
            .sh(&format!(
                "systemd-run --expand-environment=no sh -c {}",
                lab::typed_words(&[&watch])
            ))
            .ok()?;
        machine.plug_cable(false)?;
        says(machine, "no network")?;
        machine.plug_cable(true)?;
        prints(machine, "cat /run/seen", "100 900")
    })?;
    story.step(
        "a daemon that keeps failing is named, also by the LED",
        &log,
        || {
            machine
                .sh("mount --bind /usr/bin/false /usr/bin/bramble && systemctl restart bramble")
                .ok()?;
            let status = says(machine, "the daemon does not start")?;
            ensure!(status.contains("status=1/FAILURE"), "{status}");
            prints(machine, LED, "3000 500")?;
            machine.sh("umount --lazy /usr/bin/bramble").ok()?;
            says(machine, HEALTHY).map(drop)
        },
    )?;
    for line in story.step("a bad partition costs only the note", &log, || {
        checked(machine, include_str!("status.sh"))
    })? {
        println!("     {line}");
    }
    ensure!(
        read(machine, "autoboot.txt")? == autoboot,
        "autoboot.txt has changed"
    );
    keep(task, &site)
}

fn keeps_address(machine: &Machine) -> Result<()> {
    let monitor = "systemd-run --unit monitor --property StandardOutput=file:/run/monitor ip -oneline monitor link address dev eth0";
    machine.sh(monitor).ok()?;
    // The monitor is listening once it shows a change.
    prints(
        machine,
        "ip link set eth0 alias $RANDOM && cat /run/monitor",
        "eth0",
    )?;
    machine.plug_cable(false)?;
    machine.runs_for(Duration::from_secs(5))?;
    machine.plug_cable(true)?;
    prints(machine, "sed -n '/NO-CARRIER/,$p' /run/monitor", "LOWER_UP")?;
    let changes = machine.sh("systemctl stop monitor && cat /run/monitor").ok()?;
    ensure!(!changes.contains("Deleted"), "{changes}");
    Ok(())
}

/// The daemon is never started, as when something before it hangs. The first partition has no room left.
fn no_daemon(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-status-daemon")?;
    let machine = site.add(&task.image, Hardware::VIRT, "")?;
    let card = machine.card();
    let words = card
        .fat(BOOT_A)?
        .text("cmdline.txt")?
        .context("the card has no cmdline.txt")?;
    let words = format!("{} systemd.mask=bramble.service\n", words.trim_end());
    card.put(BOOT_A, &[("cmdline.txt", words.as_bytes())])?;
    let filler = vec![0; card.fat(FIRST_PARTITION)?.free_bytes()?];
    card.put(FIRST_PARTITION, &[("filler", &filler)])?;
    machine.power_on()?;
    let log = machine.log();
    story.step("a first start is noted, also on a full partition", &log, || {
        says(machine, "the kernel has started").map(drop)
    })?;
    story.step("a daemon that never starts is named", &log, || {
        says(machine, "the daemon does not start").map(drop)
    })
}

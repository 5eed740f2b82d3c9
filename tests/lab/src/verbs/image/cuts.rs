//! Power cuts: wherever they fall, the next start ends in a working system, with all that was said to be there.

use std::time::Duration;

use anyhow::{Result, ensure};
use lab::Stopwatch;
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{
        BUSYBOX, PAGE, card_of, checked, create, load_image, member, multi_user, prints, reachable, running,
    },
    story::StepReport,
};

/// Cuts in a first start, each with a fresh card, and in later starts, all with one card.
const FIRST_STARTS: u32 = 5;
const LATER_STARTS: u32 = 4;

pub fn cuts(task: &Task, story: &mut StepReport) -> Result<()> {
    let usual = later_starts(task, story)?;
    first_starts(task, story, usual)
}

/// Cuts first starts at even parts of their usual time: in the initramfs, while the data partition grows, while
/// `bramble setup` writes, while the daemon founds its cluster.
fn first_starts(task: &Task, story: &mut StepReport, usual: Duration) -> Result<()> {
    for cut in 1..=FIRST_STARTS {
        let mut site = Site::new("image-cuts")?;
        let machine = site.add(&task.image, Hardware::VIRT, &card_of("one", 1))?;
        cut_and_start(machine, story, "first start", usual * cut / (FIRST_STARTS + 1))?;
    }
    story.note(format!(
        "{FIRST_STARTS} cuts in a first start: each next start worked"
    ));
    Ok(())
}

/// Returns the time of the card's first start, which is not cut.
fn later_starts(task: &Task, story: &mut StepReport) -> Result<Duration> {
    let mut site = Site::new("image-cuts")?;
    let machine = site.add(&task.image, Hardware::VIRT, &card_of("one", 1))?;
    machine.power_on()?;
    let log = machine.log();
    let usual = story.step("an undisturbed first start", &log, || works(machine))?;
    story.step("cut as soon as an image is loaded", &log, || {
        load_image(machine)?;
        machine.cut_power()
    })?;
    machine.power_on()?;
    story.step("  and a service of it runs after the next start", &log, || {
        works(machine)?;
        start_programs(machine)
    })?;
    story.step("cut as soon as their data is saved", &log, || {
        machine
            .sh("bramble backup init /data/backups && bramble backup")
            .ok()?;
        machine.cut_power()
    })?;
    for cut in 1..=LATER_STARTS {
        cut_and_start(machine, story, "later start", usual * cut / (LATER_STARTS + 1))?;
        story.step("  and no program is held", &log, || programs_run(machine))?;
        machine.cut_power()?;
    }
    story.note(format!(
        "{LATER_STARTS} cuts in later starts, and as many at work: each next start worked"
    ));
    Ok(usual)
}

/// Starts a service with a named volume and an included folder, and a container with an anonymous volume.
fn start_programs(machine: &Machine) -> Result<()> {
    machine.sh("mkdir /data/photos").ok()?;
    let flags = [
        "--mount=source=pages,target=/www",
        "--mount=type=bind,source=/data/photos,target=/photos",
        "--container-label=bramble.backup.include=/photos",
    ];
    create(machine, "web", &flags, PAGE)?;

    let run = format!("docker run -d --name notes --restart always -v /www {BUSYBOX} sh -c '{PAGE}'");
    machine.sh(&run).ok()?;
    programs_run(machine)
}

/// The board expects all three marks, and has found them.
fn programs_run(machine: &Machine) -> Result<()> {
    running(machine, "web", 1)?;
    prints(machine, "docker inspect -f {{.State.Status}} notes", "running")?;
    prints(
        machine,
        "grep -o Generation /var/lib/bramble/expected-marks.json | wc -l",
        "3",
    )?;

    let log = machine.sh("journalctl -b -u bramble").ok()?;
    ensure!(!log.contains("lacks the expected data"), "{log}");
    Ok(())
}

/// Starts, cuts after so long, starts again, and wants a working system.
fn cut_and_start(machine: &mut Machine, story: &mut StepReport, which: &str, after: Duration) -> Result<()> {
    machine.power_on()?;
    machine.runs_for(after)?;
    machine.cut_power()?;
    machine.power_on()?;
    let what = format!("{which} cut after {:.0} s, and the next", after.as_secs_f32());
    story.step(&what, &machine.log(), || works(machine)).map(drop)
}

/// Waits until all that the image promises is there. Gives how long that took.
pub fn works(machine: &Machine) -> Result<Duration> {
    let since = Stopwatch::now();
    reachable(machine)?;
    multi_user(machine)?;
    member(machine)?;
    let took = since.elapsed();
    checked(machine, include_str!("on_board.sh"))?;
    Ok(took)
}

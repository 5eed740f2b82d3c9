//! Boards on a LAN without a time server take the time from the owner and from each other.

use anyhow::{Result, ensure};
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{DEED, card_of, comes_up, keep, prints, reachable},
    story::StepReport,
};

const DAY: i64 = 86_400;
/// The clocks are read one after the other, by SSH.
const SLACK: i64 = 30;

pub fn clocks(task: &Task, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-clocks")?;
    let card = card_of("clocks", 1);
    site.add(&task.image, Hardware::ONE_OF_SEVERAL, &card)?
        .power_on()?;
    let log = site.machines()[0].log();
    comes_up(&site.machines()[0], story)?;
    story.step("the owner sets the clock, more than a year ahead", &log, || {
        set_by_owner(&site.machines()[0], 400 * DAY)
    })?;

    // Without a number of boards, so that it listens before it founds a cluster of its own.
    let card = card.replace("boards = 1\n", "");
    site.add(&task.image, Hardware::ONE_OF_SEVERAL, &card)?
        .power_on()?;
    let (first, second) = (&site.machines()[0], &site.machines()[1]);
    story.step("a new card joins, and gets the time", &log, || {
        reachable(second)?;
        both_are_ready(first)?;
        follows(second, first)?;
        prints(first, "bramble history", "days forward, to the time of")
    })?;
    story.step(
        "the leader follows a worker past the certificates' expiry",
        &log,
        || {
            set_by_owner(second, 200 * DAY)?;
            follows(first, second)?;
            both_are_ready(second)
        },
    )?;
    story.step("the owner sets the clocks back", &log, || {
        set_by_owner(first, -DAY)?;
        follows(second, first)
    })?;
    story.step("a board with a time server keeps its time", &log, || {
        // As systemd-timesyncd does at a server's first answer.
        first.sh("touch /run/systemd/timesync/synchronized").ok()?;
        let refusal = first.sh("bramble board set-clock --yes").stderr;
        ensure!(refusal.contains("has its time from a time server"), "{refusal}");

        first.sh("date --set '+2 hours'").ok()?;
        follows(second, first)
    })?;
    keep(task, &site)
}

fn both_are_ready(machine: &Machine) -> Result<()> {
    machine.wait_for("two ready nodes", DEED / 4, || {
        let states = machine.docker(&["node", "ls", "--format", "{{.Status}}"]).ok()?;
        ensure!(states.matches("Ready").count() == 2, "{states}");
        Ok(Some(()))
    })
}

fn time(machine: &Machine) -> Result<i64> {
    Ok(machine.sh("date +%s").ok()?.trim().parse()?)
}

fn set_by_owner(machine: &Machine, step: i64) -> Result<()> {
    let wanted = time(machine)? + step;
    let command = format!("bramble board set-clock --yes $(date --utc --date @{wanted} +%FT%TZ)");
    machine.sh(&command).ok()?;

    let off = time(machine)? - wanted;
    ensure!(off.abs() < SLACK, "the clock is off by {off} s");
    Ok(())
}

/// Waits until one clock has come to the other, which must not have moved instead.
fn follows(machine: &Machine, source: &Machine) -> Result<()> {
    let before = time(source)?;
    machine.wait_for("the other board's time", DEED / 4, || {
        let off = time(machine)? - time(source)?;
        ensure!(off.abs() < SLACK, "the clock is off by {off} s");
        Ok(Some(()))
    })?;

    let passed = time(source)? - before;
    ensure!(
        (0..DAY / 24).contains(&passed),
        "the source's clock has moved by {passed} s"
    );
    Ok(())
}

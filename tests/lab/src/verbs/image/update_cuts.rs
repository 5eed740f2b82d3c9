//! Power cuts in an update: wherever they fall, the next start ends in a working system, and another `bramble update` goes on.

use std::{fs, path::Path, time::Duration};

use anyhow::{Context, Result, ensure};
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{BOOT, card_of, member, prints, reachable},
    cuts::works,
    story::StepReport,
    updating::{self, NEXT, UPDATE, Update, context, slots},
};

/// A moment of an update, in their order.
#[derive(Debug, Clone, Copy)]
pub enum Moment {
    /// So many of a hundred parts of the bundle are on the board.
    Sent(u64),
    /// The board checks its signature.
    Checked,
    /// So many MiB are written to a partition of the slot.
    Written(&'static str, u64),
    /// The board is about to restart.
    Restarting,
    /// The new version's initramfs hands over.
    Tried,
    /// The new version is a ready member, and must stay one for a minute.
    Judged,
    /// The new version's slot becomes the usual one.
    Kept,
}

/// The moments before the restart.
pub const WRITING: [(Moment, &str); 5] = [
    (Moment::Sent(10), "a tenth of the bundle is in"),
    (Moment::Sent(90), "nine tenths of the bundle are in"),
    (Moment::Checked, "the bundle is checked"),
    (Moment::Written("root-b", 60), "its root is written in part"),
    (
        Moment::Written("boot-b", 60),
        "its boot partition is written in part",
    ),
];

/// The moments from the restart on.
pub const TRIAL: [(Moment, &str); 4] = [
    (Moment::Restarting, "the board restarts"),
    (Moment::Tried, "the trial begins"),
    (Moment::Judged, "the trial is judged"),
    (Moment::Kept, "its slot becomes the usual one"),
];

pub fn cut_at(moments: &[(Moment, &str)], task: &Task, story: &mut StepReport) -> Result<()> {
    let next = story.step("a bundle of the next version", Path::new(""), updating::next)?;
    let mut site = Site::new("image-update-cuts")?;
    let machine = site.add(&task.image, Hardware::VIRT, &card_of("one", 1))?;
    let log = machine.log();
    machine.power_on()?;
    let context = story.step("a first start", &log, || {
        works(machine)?;
        context(machine, log.parent().unwrap_or(Path::new("")))
    })?;
    let first = slots(machine)?.version;
    for (moment, words) in moments {
        story.step(&format!("cut when {words}"), &log, || {
            let _run = Update::begin(machine, &context, &next)?;
            moment.comes(machine, &next)?;
            machine.cut_power()
        })?;
        machine.power_on()?;
        let now = story.step("  and the next start works", &log, || {
            // The operation resumes, and fails or finishes.
            reachable(machine)?;
            prints(
                machine,
                "bramble operation ls >/run/all && ! grep -vE 'STATE$|done$|failed' /run/all && echo idle",
                "idle",
            )?;
            works(machine)?;
            slots(machine)
        })?;
        let version = if now.starts == "A" { &first } else { NEXT };
        ensure!(
            now.runs == now.starts && now.version == version,
            "after a cut when {words}: {now:?}"
        );
        println!("     slot {} with {}", now.runs, now.version);
    }
    let machine = &*machine;
    story.step("another bramble update finishes", &log, || {
        let (good, said) = Update::begin(machine, &context, &next)?.ended(machine)?;
        let now = slots(machine)?;
        ensure!(
            good && now.version == NEXT && now.starts == "B",
            "{now:?}: {said}"
        );
        Ok(())
    })?;
    story.note(format!(
        "{} cuts in an update: each next start worked, and the update was finished",
        moments.len()
    ));
    Ok(())
}

impl Moment {
    /// Waits for it.
    fn comes(self, machine: &Machine, bundle: &Path) -> Result<()> {
        match self {
            Moment::Sent(percent) => {
                let bytes = fs::metadata(bundle)?.len() * percent / 100;
                until(
                    machine,
                    &format!("[ \"$(stat -c %s /data/update/bundle.raucb)\" -ge {bytes} ]"),
                )
            }
            Moment::Checked => until(machine, "pgrep -f 'rauc [i]nfo'"),
            Moment::Written(partition, mib) => {
                // proc_diskstats(5): the seventh number counts sectors.
                let count = format!(
                    "set -- $(cat /sys/class/block/$(basename $(readlink -f /dev/disk/bramble/{partition}))/stat)"
                );
                until(machine, &format!("{{ {count}; [ \"$7\" -ge {} ]; }}", mib * 2048))
            }
            Moment::Restarting => {
                until(machine, "[ -e /data/update/written.json ]")?;
                until(machine, "[ ! -e /data/update/written.json ]")
            }
            Moment::Tried => machine.expect("bramble: trying version", UPDATE).map(drop),
            Moment::Judged => {
                machine.expect("bramble: trying version", UPDATE)?;
                reachable(machine)?;
                member(machine)
            }
            Moment::Kept => {
                machine.expect("bramble: trying version", UPDATE)?;
                reachable(machine)?;
                until(
                    machine,
                    "[ \"$(sed -n 3p /boot/firmware/autoboot.txt)\" = boot_partition=3 ]",
                )
            }
        }
    }
}

/// Waits on the board itself, as the way to it takes longer than a moment lasts.
fn until(machine: &Machine, condition: &str) -> Result<()> {
    const PAUSE: Duration = Duration::from_millis(100);
    let times = BOOT.as_millis() / PAUSE.as_millis();
    let script = format!(
        "for i in $(seq {times}); do {condition} 2>/dev/null && exit; sleep {}; done; exit 1",
        PAUSE.as_secs_f32()
    );
    let waited = machine.sh(&script).ok();
    waited
        .with_context(|| format!("never on the board: {condition}"))
        .map(drop)
}

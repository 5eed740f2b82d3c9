//! A real update: `bramble update` installs a bundle, and the board tries it. It keeps a good one and goes back from a broken one.

use std::{
    path::{Path, PathBuf},
    thread,
};

use anyhow::{Result, anyhow, ensure};
use lab::Stopwatch;
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{PAGE, card_of, checked, comes_up, create, keep, load_image, running},
    story::StepReport,
    updating::{self, Foreign, NEXT, Slots, Update, context, slots},
};

pub fn update(task: &Task, story: &mut StepReport) -> Result<()> {
    let next = story.step("a bundle of the next version", Path::new(""), updating::next)?;
    // Built while the board starts and is updated, as that leaves processor time.
    let broken = thread::spawn(updating::broken);
    let mut site = Site::new("image-update")?;
    let machine = site.add(&task.image, Hardware::VIRT, &card_of("one", 1))?;
    machine.power_on()?;
    comes_up(machine, story)?;
    let updated = updates(machine, story, &next).and_then(|context| {
        let broken = broken.join().map_err(|_| anyhow!("making a bundle panicked"))?;
        goes_back(machine, story, &context, &broken?)
    });
    // Also one that failed: then there is more to look at.
    keep(task, &site)?;
    updated
}

/// The same with a bundle that nobody sends: the board fetches it from a URL.
pub fn update_url(task: &Task, story: &mut StepReport) -> Result<()> {
    let next = story.step("a bundle of the next version", Path::new(""), updating::next)?;
    let mut site = Site::new("image-update-url")?;
    let url = site.serve(&next)?;
    let machine = site.add(&task.image, Hardware::VIRT, &card_of("one", 1))?;
    let log = machine.log();
    machine.power_on()?;
    comes_up(machine, story)?;
    let since = Stopwatch::now();
    let updated = story.step(&format!("{url} is installed, tried and kept"), &log, || {
        let context = context(machine, log.parent().unwrap_or(Path::new("")))?;
        let (good, said) = Update::streamed(machine, &context, &url)?.ended(machine)?;
        ensure!(good, "{said}");
        machine.sh("[ ! -e /data/update/bundle.raucb ]").ok()?;
        runs_next(machine)
    });
    story.note(format!("over after {:.0} s", since.seconds()));
    keep(task, &site)?;
    updated
}

/// From slot A to B. Gives the file with which this computer may update the board.
pub fn updates(machine: &Machine, story: &mut StepReport, next: &Path) -> Result<PathBuf> {
    let log = machine.log();
    let first = slots(machine)?;
    ensure!(
        first.runs == "A" && first.starts == "A" && first.version != NEXT,
        "{first:?}"
    );
    let context = story.step("a service runs", &log, || {
        load_image(machine)?;
        create(machine, "web", &[], PAGE)?;
        running(machine, "web", 1)?;
        context(machine, log.parent().unwrap_or(Path::new("")))
    })?;

    let since = Stopwatch::now();
    story.step("the next version is installed, tried and kept", &log, || {
        let (good, said) = Update::begin(machine, &context, next)?.ended(machine)?;
        ensure!(good, "{said}");
        runs_next(machine)
    })?;
    story.note(format!(
        "from {} to {NEXT} in {:.0} s",
        first.version,
        since.seconds()
    ));
    story.step(
        "its service runs again, and all that the image promises is there",
        &log,
        || {
            running(machine, "web", 1)?;
            checked(machine, include_str!("on_board.sh"))
        },
    )?;
    Ok(context)
}

/// Two updates that come to nothing.
fn goes_back(machine: &Machine, story: &mut StepReport, context: &Path, broken: &Path) -> Result<()> {
    let log = machine.log();
    let foreign = updating::foreign()?;
    story.step("a bundle with a foreign signature is refused", &log, || {
        fails(machine, context, &foreign.bundle, "signature")
    })?;
    story.step("a certificate from the board's future is valid", &log, || {
        accepts_new_certificate(machine, &foreign)
    })?;
    let since = Stopwatch::now();
    story.step(
        "a version without a daemon is given up by the board itself",
        &log,
        || fails(machine, context, broken, "was tried"),
    )?;
    story.note(format!(
        "a broken version was over after {:.0} s",
        since.seconds()
    ));
    story.step("its service runs again", &log, || {
        running(machine, "web", 1).map(drop)
    })
}

/// The machine has neither a clock nor a time server. Its time began at the image's timestamp, and the certificate was made just now.
fn accepts_new_certificate(machine: &Machine, foreign: &Foreign) -> Result<()> {
    let has_image_time =
        "stat -c %y /usr/lib/clock-epoch && date && [ $(date +%s) -ge $(stat -c %Y /usr/lib/clock-epoch) ]";
    machine.sh(has_image_time).ok()?;
    machine.feed("cat >/tmp/new.pem", &foreign.certificate).ok()?;
    let verify = "cat >/tmp/new.raucb && rauc info --keyring /tmp/new.pem /tmp/new.raucb";
    machine.feed(verify, &foreign.bundle).ok().map(drop)
}

/// Checks that the next version is the usual one, in the slot that was free.
fn runs_next(machine: &Machine) -> Result<()> {
    let (now, wanted) = (slots(machine)?, ["B", "B"].map(str::to_owned));
    let [runs, starts] = wanted;
    let wanted = Slots {
        version: NEXT.into(),
        runs,
        starts,
    };
    ensure!(now == wanted, "{now:?}");
    Ok(())
}

/// An update that must come to nothing: `bramble update` says why, and the board runs what it ran.
fn fails(machine: &Machine, context: &Path, bundle: &Path, why: &str) -> Result<()> {
    let (good, said) = Update::begin(machine, context, bundle)?.ended(machine)?;
    ensure!(!good && said.contains(why), "{said}");
    runs_next(machine)
}

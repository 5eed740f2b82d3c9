//! A board of the last release gets a new release's bundle, returns from its trial after a power cut, and keeps the new release the second time.

use std::{fs, path::Path};

use anyhow::{Context, Result, ensure};
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{card_of, comes_up, create, fetched, load_image, member, prints, reachable},
    story::StepReport,
    updating::{Slots, UPDATE, Update, context, slots},
};

/// Serves a file that is made once, in a volume.
const PROGRAM: &str = "test -s /www/index.html || { cat /proc/sys/kernel/random/uuid >/www/index.html; sync; }; exec httpd -f -p 80 -h /www";

/// The files of the new release.
pub struct NewRelease<'a> {
    pub version: &'a str,
    pub bundle: &'a Path,
    /// Its `bramble` command for this computer.
    pub program: &'a Path,
    /// The bundle's certificate, for an image that was built without it.
    pub certificate: Option<&'a Path>,
}

pub fn over_release(last: &Task, new: &NewRelease<'_>, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-over-release")?;
    // The clock stands in for a time server. Without one, early releases refuse a certificate that is newer than their systemd.
    let hardware = Hardware {
        has_clock: true,
        ..Hardware::VIRT
    };
    let machine = site.add(&last.image, hardware, &card_of("one", 1))?;
    if let Some(certificate) = new.certificate {
        machine
            .card()
            .put(1, &[("update.pem", &fs::read(certificate)?)])?;
    }
    machine.power_on()?;
    comes_up(machine, story)?;
    let (log, old) = (machine.log(), slots(machine)?);
    let page = story.step("the last release runs a service with data", &log, || {
        load_image(machine)?;
        let flags = ["--publish", "8080:80", "--mount", "source=data,target=/www"];
        create(machine, "web", &flags, PROGRAM)?;
        fetched(machine, 8080)
    })?;
    let context = context(machine, log.parent().context("a log without a folder")?)?;
    let update = |machine: &Machine| Update::by(new.program, machine, &context, new.bundle);
    story.step("the new release is tried, and loses power", &log, || {
        let mut run = update(machine)?;
        run.says(machine, "The managers carry on")?;
        machine.expect("bramble: trying version", UPDATE)?;
        reachable(machine)?;
        member(machine)?;
        machine.cut_power()
    })?;
    machine.power_on()?;
    story.step("the last release is back, with its data", &log, || {
        reachable(machine)?;
        member(machine)?;
        // The operation resumes, finds the old system, and lets the board take tasks again.
        prints(machine, "bramble operation ls", " failed (")?;
        runs(machine, &old, &page)
    })?;
    story.step("the new release is installed, with the data", &log, || {
        let (good, said) = update(machine)?.ended(machine)?;
        ensure!(good, "{said}");
        let wanted = Slots {
            version: new.version.to_owned(),
            runs: "B".to_owned(),
            starts: "B".to_owned(),
        };
        runs(machine, &wanted, &page)
    })?;
    story.note(format!(
        "from {} to {}, back, and again",
        old.version, new.version
    ));
    Ok(())
}

fn runs(machine: &Machine, wanted: &Slots, page: &str) -> Result<()> {
    let now = slots(machine)?;
    ensure!(now == *wanted, "the board has {now:?}, not {wanted:?}");
    let served = fetched(machine, 8080)?;
    ensure!(served == page, "the service has {served:?}, not {page:?}");
    Ok(())
}

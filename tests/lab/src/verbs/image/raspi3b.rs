//! QEMU's Raspberry Pi 3, the only machine that boots Raspberry Pi's kernel: whether kernel, device tree and the card's controller fit, and
//! whether the board installs a bundle. Slow, as its processors and devices are emulated.

use std::{fs, path::Path, time::Duration};

use anyhow::{Context, Result, ensure};
use lab::Stopwatch;
use machine::{Hardware, Machine, Site};

use super::{
    Task,
    checks::{PAGE, card_of, comes_up, create, fetched, keep, load_image, member, prints, reachable},
    story::StepReport,
    updating::{UPDATE, slots},
};

/// The initramfs has found the card, checked the root and mounted all.
const MOUNT_TIMEOUT: Duration = Duration::from_secs(1800);
/// The time until the board's screen shows that it is up: an emulated Pi 3 is slow.
const UP: Duration = Duration::from_secs(1800);
/// The end of the screen's title. The kernel's log has the model too, but without the dash.
const TITLE: &str = "-  Raspberry Pi 3 Model B";

/// The root partition of slot B, which is empty on a new card.
const ROOT_B: u32 = 6;
/// The bundle on the board: in memory, as the emulated card is slow.
const BUNDLE: &str = "/tmp/bramble.raucb";
/// Older than any bundle.
const OLD_VERSION: &str = "0.0.0";

/// With a `bundle`, the board also installs that, keeps slot B, and runs a service there.
pub fn raspi3b(task: &Task, bundle: Option<&Path>, story: &mut StepReport) -> Result<()> {
    let mut site = Site::new("image-raspi3b")?;
    let machine = site.add(&task.image, Hardware::PI3, &card_of("one", 1))?;
    let result = run(machine, bundle, story);
    // Also after a failure: then there is more to look at.
    keep(task, &site)?;
    result
}

fn run(machine: &mut Machine, bundle: Option<&Path>, story: &mut StepReport) -> Result<()> {
    let bundle_bytes = bundle.map(|bundle| put_on_card(machine, bundle)).transpose()?;
    let (since, log) = (Stopwatch::now(), machine.log());
    machine.power_on()?;
    let version = story.step("the card is found, its root verified and mounted", &log, || {
        machine.expect("bramble: version ", MOUNT_TIMEOUT)
    })?;
    story.note(format!(
        "version {version} mounted {:.0} s after power on",
        since.seconds()
    ));
    if let Some(bytes) = bundle_bytes {
        comes_up(machine, story)?;
        installs(machine, bytes, story)?;
    }
    // Last, as no other step needs this port.
    story.step("the daemon names the board on the header's port", &log, || {
        machine.wait_for("the model in header.log", UP, || {
            let screen = fs::read(machine.header_log())?;
            Ok(String::from_utf8_lossy(&screen).contains(TITLE).then_some(()))
        })
    })
}

/// The bundle travels in the empty slot, as the machine's network adapter only has USB 1.1. Returns its size.
fn put_on_card(machine: &Machine, bundle: &Path) -> Result<usize> {
    let bytes = fs::read(bundle).with_context(|| format!("cannot read the bundle {}", bundle.display()))?;
    machine.card().overwrite(ROOT_B, 0, &bytes)?;
    Ok(bytes.len())
}

fn installs(machine: &Machine, bundle_bytes: usize, story: &mut StepReport) -> Result<()> {
    let log = machine.log();
    story.step("the board has the bundle, and an older version", &log, || {
        let copy = format!("head -c {bundle_bytes} /dev/disk/bramble/root-b >{BUNDLE}");
        machine.sh(&copy).ok()?;
        claims_old_version(machine)
    })?;
    let since = Stopwatch::now();
    story.step("bramble update writes slot B and asks for a trial", &log, || {
        // The restart ends the command, so its status says nothing.
        let update = machine.sh(&format!("bramble update --bundle {BUNDLE} 2>&1"));
        let second = machine.wait_for("the restart", UPDATE, || Ok(machine.boots().get(1).copied()));
        let second =
            second.with_context(|| format!("bramble update said: {}{}", update.stdout, update.stderr))?;

        let has_panicked = String::from_utf8_lossy(&fs::read(&log)?).contains("Kernel panic");
        ensure!(!has_panicked, "the board restarted after a kernel panic");
        ensure!(
            second.tryboot,
            "the board restarted without asking the firmware for a trial boot"
        );
        Ok(())
    })?;
    let version = story.step("slot B starts, and is kept", &log, || {
        machine.expect("bramble: trying version ", MOUNT_TIMEOUT)?;
        reachable(machine)?;
        let now = machine.wait_for("the end of the trial", UPDATE, || {
            let now = slots(machine)?;
            Ok((now.runs == now.starts).then_some(now))
        })?;
        ensure!(
            now.runs == "B",
            "the board rolled back: {}",
            machine.sh("bramble slot status").stdout
        );
        Ok(now.version)
    })?;
    story.note(format!("updated to {version} in {:.0} s", since.seconds()));
    story.step("a service answers at its published port", &log, || {
        member(machine)?;
        load_image(machine)?;
        create(machine, "web", &["--publish", "8080:80"], PAGE)?;
        fetched(machine, 8080).map(drop)
    })
}

/// `bramble update` skips a board that has the bundle's version, as a release's image does. The claim is in memory, and ends with the restart.
fn claims_old_version(machine: &Machine) -> Result<()> {
    let claim = format!(
        "sed 's/^VERSION=.*/VERSION={OLD_VERSION}/' /etc/bramble/release >/run/release && \
         mount --bind /run/release /etc/bramble/release && systemctl restart bramble"
    );
    machine.sh(&claim).ok()?;
    let ask = r#"docker node inspect --format '{{.Status.State}} {{index .Description.Engine.Labels "bramble.system"}}' self"#;
    prints(machine, ask, &format!("ready {OLD_VERSION}"))
}

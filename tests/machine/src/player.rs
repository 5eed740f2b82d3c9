//! A machine between power on and power off: a loop of boots.
//!
//! ```text
//! on ─► firmware: card ─► kernel, initramfs, command line, device tree ─► QEMU ─┬─ restart ──► firmware (a try, if the board asked for one)
//!                                                                               ├─ power off ─► Ended::Off
//!                                                                               └─ cut ───────► Ended::Cut
//! ```
//! QEMU ends at every restart and is started anew, as the firmware would load everything anew. A cut forgets that a try was asked
//! for: on a Pi that is one bit which lives as long as the power. [`super::firmware`] decides; here it is done.

use std::{
    fs,
    io::{BufRead, BufReader, ErrorKind, Write},
    path::PathBuf,
    process::{Child, ChildStdin, ChildStdout, Stdio},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
};

use anyhow::{Context, Result, bail};
use lab::{Name, join_lab, pause, typed};
use serde_json::{Value, json};

use super::{
    card::Fat,
    disks::Disks,
    firmware::{Choice, Loads, choose, command_line, loads},
    pi3::{self, Halt, HaltWatch},
    qemu::{Boot, Hardware, Kind, own_device_tree, tell_choice},
};

/// More boots in a row than any test wants: a machine that restarts for ever ends.
const MOST_BOOTS: usize = 20;

/// QEMU's reasons for its end when the board restarts, and when it switches itself off.
const RESET: &str = "guest-reset";
const SHUTDOWN: &str = "guest-shutdown";

/// The parts that a machine is started with.
#[derive(Debug)]
pub(super) struct Parts {
    /// The place that it is part of.
    pub site: Name,
    pub name: String,
    pub hardware: Hardware,
    pub disks: Disks,
    /// The folder of its files.
    pub dir: PathBuf,
    pub network: String,
    pub mac: String,
    /// True if the network cable is plugged in.
    pub is_plugged: AtomicBool,
}

impl Parts {
    /// The output of its serial port, in all boots.
    pub fn console(&self) -> PathBuf {
        self.dir.join("console.log")
    }

    fn word(&self) -> PathBuf {
        self.dir.join("firmware.word")
    }
}

/// The end of a machine's run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    /// The board switched itself off.
    Off,
    /// Its power was cut.
    Cut,
}

/// A machine that is on, or was.
#[derive(Debug)]
pub(super) struct Life {
    thread: JoinHandle<Result<Ended>>,
    shared: Arc<Shared>,
}

/// The state that the machine's thread shares with others.
#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// QEMU, and where it takes orders.
    now: Option<(Child, ChildStdin)>,
    cut: bool,
    boots: Vec<Choice>,
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Life {
    /// Power on.
    pub fn begin(parts: Arc<Parts>) -> Self {
        let shared = Arc::new(Shared::default());
        let seen = Arc::clone(&shared);
        Life {
            thread: thread::spawn(move || live(&parts, &seen)),
            shared,
        }
    }

    /// The firmware's choices so far, the first boot first.
    pub fn boots(&self) -> Vec<Choice> {
        self.shared.state().boots.clone()
    }

    /// True if the machine is still on.
    pub fn goes_on(&self) -> bool {
        !self.thread.is_finished()
    }

    /// Gives QEMU an order of its machine protocol. What it answers is in its log.
    pub fn order(&self, order: &Value) -> Result<()> {
        let mut state = self.shared.state();
        let Some((_, orders)) = &mut state.now else {
            bail!("the machine is between two boots");
        };
        writeln!(orders, "{order}").context("QEMU takes no orders")
    }

    /// Tells a running QEMU the cable's state. The next QEMU reads it from [`Parts::is_plugged`].
    pub fn set_link(&self, plugged: bool) -> Result<()> {
        let mut state = self.shared.state();
        let Some((_, orders)) = &mut state.now else {
            return Ok(());
        };
        match writeln!(orders, "{}", link_order(plugged)) {
            // QEMU has just ended for a restart.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
            written => written.context("QEMU takes no orders"),
        }
    }

    /// Plugs an FTDI serial stick into a running QEMU. What is written to it is discarded.
    pub fn add_serial_stick(&self, serial: &str) -> Result<()> {
        let mut state = self.shared.state();
        let (_, orders) = state.now.as_mut().context("QEMU does not run")?;
        let sink = json!({ "id": serial, "backend": { "type": "null", "data": {} } });
        let stick =
            json!({ "driver": "usb-serial", "chardev": serial, "serial": serial, "always-plugged": true });
        for (command, arguments) in [("chardev-add", sink), ("device_add", stick)] {
            let order = json!({ "execute": command, "arguments": arguments });
            writeln!(orders, "{order}").context("QEMU takes no orders")?;
        }
        Ok(())
    }

    /// Cuts the power, in this moment, and waits until QEMU is gone.
    pub fn cut(self) -> Result<Ended> {
        {
            let mut state = self.shared.state();
            state.cut = true;
            if let Some((qemu, _)) = &mut state.now {
                // It is not reaped while the state is locked, so no other process has its id.
                qemu.kill().context("QEMU can't be ended")?;
            }
        }
        self.end()
    }

    /// Waits for the machine's end.
    pub fn end(self) -> Result<Ended> {
        self.thread
            .join()
            .unwrap_or_else(|_| bail!("the machine's thread panicked"))
    }
}

fn live(parts: &Parts, shared: &Shared) -> Result<Ended> {
    let mut tryboot = false;
    for _ in 0..MOST_BOOTS {
        let (choice, boot) = load(parts, tryboot)?;
        let _ = fs::remove_file(parts.word());
        let Some(reason) = run_once(parts, &boot, choice, shared)? else {
            return Ok(Ended::Cut);
        };
        match reason.as_str() {
            RESET => tryboot = asked_for_try(parts),
            SHUTDOWN => return Ok(Ended::Off),
            other => bail!("{} ended by {other}: see {}", parts.name, parts.dir.display()),
        }
    }
    bail!(
        "{} restarted {MOST_BOOTS} times: see {}",
        parts.name,
        parts.console().display()
    )
}

/// True if the board told the firmware, since its last start, that the next start is a try.
fn asked_for_try(parts: &Parts) -> bool {
    match parts.hardware.kind {
        Kind::Virt => fs::read_to_string(parts.word())
            .is_ok_and(|word| word.lines().any(|line| line.trim() == "tryboot")),
        Kind::Pi3 => pi3::asked_for_trial(&parts.word()),
    }
}

/// One QEMU, to its end: why it ended, or `None` if the power was cut.
fn run_once(parts: &Parts, boot: &Boot, choice: Choice, shared: &Shared) -> Result<Option<String>> {
    let dir = &parts.dir;
    let log = fs::File::options()
        .create(true)
        .append(true)
        .open(dir.join("qemu.log"))?;
    let mut log_of_answers = log.try_clone()?;
    let watch = (parts.hardware.kind == Kind::Pi3)
        .then(|| HaltWatch::new(&boot.console))
        .transpose()?;
    let answers = {
        let mut state = shared.state();
        if state.cut {
            return Ok(None);
        }
        let mut command = boot.command();
        writeln!(log_of_answers, "{}", typed(&command))?;
        let mut qemu = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn()
            .context("cannot start QEMU by setpriv")?;
        if let Err(error) = join_lab(&parts.site, &parts.name, qemu.id()) {
            // It is only slower then.
            let _ = writeln!(log_of_answers, "{error:#}");
        }
        let answers = qemu.stdout.take().context("QEMU without answers")?;
        let mut orders = qemu.stdin.take().context("QEMU without orders")?;
        // QEMU starts paused, so that the guest never sees a cable that isn't there.
        for order in [
            json!({ "execute": "qmp_capabilities" }),
            link_order(parts.is_plugged.load(Ordering::SeqCst)),
            json!({ "execute": "cont" }),
        ] {
            // If it is dead already, its answers end and its log says why.
            let _ = writeln!(orders, "{order}");
        }
        state.now = Some((qemu, orders));
        state.boots.push(choice);
        answers
    };
    let reason = thread::scope(|scope| {
        let reader = scope.spawn(|| read_answers(answers, log_of_answers));
        let halt = watch.and_then(|watch| quit_at_halt(watch, shared, || reader.is_finished()));
        let reason = reader
            .join()
            .unwrap_or_else(|_| bail!("reading QEMU's answers panicked"))?;
        anyhow::Ok(match halt {
            Some(Halt::Restart) => Some(RESET.to_owned()),
            Some(Halt::PowerOff) => Some(SHUTDOWN.to_owned()),
            None => reason,
        })
    })?;
    let mut state = shared.state();
    if let Some((mut qemu, _)) = state.now.take() {
        qemu.wait()?;
    }
    if state.cut {
        return Ok(None);
    }
    reason
        .map(Some)
        .with_context(|| format!("QEMU ended by itself: see {}", dir.join("qemu.log").display()))
}

/// Logs QEMU's answers until it ends. Returns its reason for that.
fn read_answers(answers: ChildStdout, mut log: fs::File) -> Result<Option<String>> {
    let mut reason = None;
    for line in BufReader::new(answers).lines() {
        let Ok(line) = line else { break };
        writeln!(log, "{line}")?;
        reason = reason.or_else(|| shutdown_reason(&line));
    }
    Ok(reason)
}

/// Ends QEMU once its kernel has halted. `None` if QEMU ends before that.
fn quit_at_halt(mut watch: HaltWatch, shared: &Shared, has_ended: impl Fn() -> bool) -> Option<Halt> {
    while !has_ended() {
        // The test reads the same log, and reports if it can't.
        if let Ok(Some(halt)) = watch.halt() {
            if let Some((_, orders)) = &mut shared.state().now {
                // Fails if the power was cut meanwhile.
                let _ = writeln!(orders, "{}", json!({ "execute": "quit" }));
            }
            return Some(halt);
        }
        pause();
    }
    None
}

fn link_order(plugged: bool) -> Value {
    json!({ "execute": "set_link", "arguments": { "name": "lan", "up": plugged } })
}

/// The reason for QEMU's end in one line of its answers; none if the line is about something else.
fn shutdown_reason(line: &str) -> Option<String> {
    let event: Value = serde_json::from_str(line).ok()?;
    (event["event"] == "SHUTDOWN").then(|| event["data"]["reason"].as_str().unwrap_or("nothing").to_owned())
}

/// Does the firmware's work: chooses a partition of the card, and reads the files that it names.
fn load(parts: &Parts, tryboot: bool) -> Result<(Choice, Boot)> {
    let model = parts.hardware.model;
    let (boot_disk, card) = parts.disks.first_bootable(parts.hardware.boot_disk)?;
    let partitions = card.partitions()?;
    let first = partitions.iter().find(|one| one.is_fat());
    let first = first.context("the card has no FAT partition")?;
    let autoboot = card.fat(first.number)?.text("autoboot.txt")?;
    let choice = choose(&partitions, autoboot.as_deref(), model, tryboot)?;
    let fat = card.fat(choice.partition)?;
    let settings = fat.text(choice.settings())?.unwrap_or_default();
    if super::firmware::hangs(&settings, &|name| fat.text(name).ok()?, model, tryboot) {
        // The restart forgets the trial.
        anyhow::ensure!(
            tryboot,
            "{} hangs with the settings of partition {}",
            parts.name,
            choice.partition
        );
        return load(parts, false);
    }
    let named = loads(&settings, model, tryboot);
    let lay = |name: &str, as_name: &str| -> Result<PathBuf> {
        let content = fat
            .read(name)?
            .with_context(|| format!("partition {} has no {name}", choice.partition))?;
        let file = parts.dir.join(as_name);
        fs::write(&file, content)?;
        Ok(file)
    };
    let device_tree = device_tree(parts, &named, &fat, &lay)?;
    tell_choice(
        &device_tree,
        choice,
        Hardware {
            boot_disk,
            ..parts.hardware
        },
    )?;
    let of_card = command_line(
        &fat.text(&named.cmdline)?.unwrap_or_default(),
        parts.hardware.serial(),
    )?;
    let boot = Boot {
        hardware: parts.hardware,
        name: parts.name.clone(),
        card: parts.disks.card.file().to_owned(),
        has_card: parts.disks.present_card().is_some(),
        ssd: parts.disks.present_ssd().map(|ssd| ssd.file().to_owned()),
        console: parts.console(),
        word: parts.word(),
        network: parts.network.clone(),
        mac: parts.mac.clone(),
        kernel: lay(&named.kernel, "kernel")?,
        initramfs: named
            .initramfs
            .as_deref()
            .map(|name| lay(name, "initramfs"))
            .transpose()?,
        command_line: match parts.hardware.kind {
            Kind::Virt => of_card,
            Kind::Pi3 => pi3::command_line(&device_tree, &of_card)?,
        },
        device_tree,
    };
    Ok((choice, boot))
}

/// The board's own device tree (`virt` has QEMU make one; a Pi's is a file beside the kernel).
fn device_tree(
    parts: &Parts,
    named: &Loads,
    fat: &Fat,
    lay: &impl Fn(&str, &str) -> Result<PathBuf>,
) -> Result<PathBuf> {
    let tree = match parts.hardware.kind {
        Kind::Virt => {
            let tree = parts.dir.join("device-tree");
            own_device_tree(parts.hardware, &tree)?;
            tree
        }
        Kind::Pi3 => {
            // The Raspberry Pi kernel's name for it, and the upstream kernel's.
            let usual = ["bcm2710-rpi-3-b.dtb", "bcm2837-rpi-3-b.dtb"];
            let mut names = named.device_tree.iter().map(String::as_str).chain(usual);
            let there = names.find(|name| fat.read(name).is_ok_and(|content| content.is_some()));
            let tree = lay(
                there.context("the boot partition has no device tree for a Pi 3")?,
                "device-tree",
            )?;
            pi3::fit_device_tree(&tree)?;
            tree
        }
    };
    Ok(tree)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn qemu_says_why_it_ends() {
        let event = r#"{"timestamp": {"seconds": 1, "microseconds": 2}, "event": "SHUTDOWN", "data": {"guest": true, "reason": "guest-reset"}}"#;
        assert_eq!(shutdown_reason(event).as_deref(), Some("guest-reset"));
        assert_eq!(shutdown_reason(r#"{"return": {}}"#), None);
        assert_eq!(shutdown_reason("no JSON"), None);
    }
}

//! One machine: its card, its power, its serial port, and commands on it by ssh.

use std::{
    cell::RefCell,
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::{Context, Result, bail};
use lab::{CommandOutput, Name, Stopwatch, pause, tail, typed_words, wait_for};
use serde_json::json;

use super::{
    card::Card,
    console::{Console, last_line},
    disks::{Disks, Plugged},
    firmware::Choice,
    lan::{Lan, Service},
    pi3::HEADER_LOG,
    player::{Ended, Life, Parts},
    qemu::{Hardware, Kind},
    switch::Mac,
};

/// A look that took longer than this had a board do something.
const QUICK_LOOK: Duration = Duration::from_millis(10);
/// The shortest and the longest pause after such a look.
const PAUSES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(5));

/// A machine, switched off at first and when the value ends.
#[derive(Debug)]
pub struct Machine {
    parts: Arc<Parts>,
    lan: Arc<Lan>,
    mac: Mac,
    life: Option<Life>,
    console: RefCell<Console>,
}

impl Machine {
    /// A machine with a card of its own. Numbers begin at 1.
    pub(super) fn new(
        site: &Name,
        number: u8,
        hardware: Hardware,
        card: Card,
        dir: &Path,
        lan: Arc<Lan>,
    ) -> Result<Self> {
        let mac = match hardware.kind {
            Kind::Virt => Mac::of(number),
            Kind::Pi3 => Mac::of(number).on_usb(),
        };
        let parts = Parts {
            site: site.clone(),
            name: format!("machine-{number}"),
            hardware,
            disks: Disks::new(card),
            dir: dir.to_owned(),
            network: lan.plug()?,
            mac: mac.to_string(),
            is_plugged: AtomicBool::new(true),
        };
        Ok(Machine {
            console: RefCell::new(Console::new(&parts.console())),
            parts: Arc::new(parts),
            lan,
            mac,
            life: None,
        })
    }

    /// Its name: machine-1 and so on.
    pub fn name(&self) -> &str {
        &self.parts.name
    }

    /// Its card, for looking at and changing while the machine is off.
    pub fn card(&self) -> &Card {
        &self.parts.disks.card
    }

    /// Adds a blank NVMe disk beside the card, from the next boot on.
    ///
    /// # Errors
    /// When the machine has one already, or qemu-img fails.
    pub fn add_ssd(&self, bytes: u64) -> Result<()> {
        let ssd = self.card().blank_beside("ssd", bytes)?;
        self.parts
            .disks
            .ssd
            .set(ssd)
            .ok()
            .context("the machine has an SSD already")
    }

    /// Chooses the disks and the boot order of the next boots.
    pub fn plug_disks(&self, plugged: Plugged) {
        *self.parts.disks.plugged() = plugged;
    }

    /// The log of its serial port.
    pub fn log(&self) -> PathBuf {
        self.parts.console()
    }

    /// The log of a Pi 3's second serial port: the one at a board's header, which the card names as a console.
    pub fn header_log(&self) -> PathBuf {
        self.log().with_file_name(HEADER_LOG)
    }

    /// The last line from its serial port.
    pub fn last_line(&self) -> String {
        last_line(&self.log())
    }

    /// Power on.
    ///
    /// # Errors
    /// When it is on.
    pub fn power_on(&mut self) -> Result<()> {
        if self.life.as_ref().is_some_and(Life::goes_on) {
            bail!("{} is on already", self.name());
        }
        if let Some(before) = self.life.take() {
            before.end()?;
        }
        self.life = Some(Life::begin(Arc::clone(&self.parts)));
        Ok(())
    }

    /// Pulls the plug.
    ///
    /// # Errors
    /// When it is off, or was already gone for a reason of its own.
    pub fn cut_power(&mut self) -> Result<()> {
        let life = self.life.take();
        let life = life.with_context(|| format!("{} is off", self.name()))?;
        match life.cut()? {
            Ended::Cut => Ok(()),
            Ended::Off => bail!("{} had switched itself off", self.name()),
        }
    }

    /// Presses the power key and waits until the board has switched itself off.
    ///
    /// # Errors
    /// When it doesn't within `deadline`.
    pub fn shut_down(&mut self, deadline: Duration) -> Result<()> {
        let life = self
            .life
            .as_ref()
            .with_context(|| format!("{} is off", self.name()))?;
        life.order(&json!({ "execute": "system_powerdown" }))?;
        self.await_off(deadline)
    }

    /// Waits until the board has switched itself off.
    ///
    /// # Errors
    /// When it doesn't within `deadline`.
    pub fn await_off(&mut self, deadline: Duration) -> Result<()> {
        let name = self.name().to_owned();
        let life = self.life.take().with_context(|| format!("{name} is off"))?;
        let off = wait_for(&format!("{name} off"), deadline, || {
            Ok((!life.goes_on()).then_some(()))
        });
        if off.is_err() {
            life.cut()?;
            return off;
        }
        life.end().map(drop)
    }

    /// Pulls the network cable, or plugs it in, whether the machine is on or off. The cable stays so over restarts and power cuts. A Pi 3
    /// only loses its traffic, as QEMU's USB adapter always reports a carrier.
    ///
    /// # Errors
    /// When QEMU doesn't take the order.
    pub fn plug_cable(&self, plugged: bool) -> Result<()> {
        self.parts.is_plugged.store(plugged, Ordering::SeqCst);
        self.life.as_ref().map_or(Ok(()), |life| life.set_link(plugged))
    }

    /// Plugs in a USB serial stick with this serial number, until the next restart. The machine needs a USB disk, for its USB ports.
    ///
    /// # Errors
    /// When the machine is off.
    pub fn plug_serial_stick(&self, serial: &str) -> Result<()> {
        let life = self.life.as_ref().context("the machine is off")?;
        life.add_serial_stick(serial)
    }

    /// Lets the machine run for so long: for a power cut at a moment that nothing marks.
    ///
    /// # Errors
    /// When it goes off meanwhile.
    pub fn runs_for(&self, time: Duration) -> Result<()> {
        let since = Stopwatch::now();
        // Twice the time: only the machine's end can be an error here.
        self.wait_for("running", time * 2 + Duration::from_secs(60), || {
            Ok((since.elapsed() >= time).then_some(()))
        })
    }

    /// The firmware's choices since power on, the first boot first.
    pub fn boots(&self) -> Vec<Choice> {
        self.life.as_ref().map(Life::boots).unwrap_or_default()
    }

    /// Waits for an answer, as long as the machine is on: one that ended by itself is told at once.
    ///
    /// # Errors
    /// When there is no answer within `deadline`, or the machine went off.
    pub fn wait_for<T>(
        &self,
        what: &str,
        deadline: Duration,
        mut ask: impl FnMut() -> Result<Option<T>>,
    ) -> Result<T> {
        let what = format!("{}: {what}", self.name());
        let waited = wait_for(&what, deadline, || {
            if !self.is_on() {
                return Ok(Some(None));
            }
            let began = Stopwatch::now();
            let answer = ask();
            if !matches!(answer, Ok(Some(_))) {
                self.leave_alone(pause_after(began.elapsed()));
            }
            answer.map(|answer| answer.map(Some))
        });
        match waited {
            Ok(Some(answer)) => Ok(answer),
            Ok(None) => bail!(
                "{what}: the machine went off; the end of {}:\n{}",
                self.log().display(),
                self.end_of_log()
            ),
            Err(error) => Err(lab::Timeout::error(format!(
                "{error:#}; the end of {}:\n{}",
                self.log().display(),
                self.end_of_log()
            ))),
        }
    }

    /// Waits for the next `text` on the serial port, and goes past it. Gives the rest of its line.
    ///
    /// # Errors
    /// As for [`Machine::wait_for`].
    pub fn expect(&self, text: &str, deadline: Duration) -> Result<String> {
        self.wait_for(&format!("{text:?} on the serial port"), deadline, || {
            self.console.borrow_mut().pass(text)
        })
    }

    /// Skips what was written on the serial port until now, for [`Machine::expect`].
    ///
    /// # Errors
    /// When the log can't be read.
    pub fn forget_log(&self) -> Result<()> {
        self.console.borrow_mut().skip()
    }

    /// Runs a shell command on the board, as root.
    pub fn sh(&self, command: &str) -> CommandOutput {
        self.enter(command, Stdio::null())
    }

    /// The same with a file on its standard input.
    pub fn feed(&self, command: &str, file: &Path) -> CommandOutput {
        match fs::File::open(file) {
            Ok(file) => self.enter(command, file.into()),
            Err(error) => not_started(command, &format!("{}: {error}", file.display())),
        }
    }

    /// Runs the board's own docker command against the board.
    pub fn docker(&self, args: &[&str]) -> CommandOutput {
        self.sh(&format!("docker {}", typed_words(args)))
    }

    /// The ssh command for people.
    ///
    /// # Errors
    /// When the board has no address yet.
    pub fn ssh_line(&self) -> Result<String> {
        Ok(self.lan.ssh_line(self.forwarded_port(Service::Ssh)?))
    }

    /// The address at which this computer reaches the board's Engine API over TCP.
    ///
    /// # Errors
    /// When the board has no address yet.
    pub fn api(&self) -> Result<String> {
        Ok(format!("tcp://localhost:{}", self.forwarded_port(Service::Api)?))
    }

    /// The port of this machine's loopback that leads to the web page.
    ///
    /// # Errors
    /// When the board has no address yet.
    pub fn page_port(&self) -> Result<u16> {
        self.forwarded_port(Service::Page)
    }

    fn is_on(&self) -> bool {
        self.life.as_ref().is_some_and(Life::goes_on)
    }

    /// Waits for so long, or until the machine goes off.
    fn leave_alone(&self, time: Duration) {
        let since = Stopwatch::now();
        while since.elapsed() < time && self.is_on() {
            pause();
        }
    }

    fn enter(&self, command: &str, input: Stdio) -> CommandOutput {
        match self.forwarded_port(Service::Ssh) {
            Ok(port) => self.lan.ssh(port, command, input),
            Err(error) => not_started(command, &format!("{error:#}")),
        }
    }

    fn forwarded_port(&self, service: Service) -> Result<u16> {
        let address = self.lan.address(self.mac);
        let address = address.with_context(|| format!("{} has no address yet", self.name()))?;
        self.lan.forwarded_port(address, service)
    }

    fn end_of_log(&self) -> String {
        tail(&self.log(), 15)
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if let Some(life) = self.life.take() {
            // The value ends here, so nothing can be done about an error.
            let _ = life.cut();
        }
    }
}

/// The pause after a look that took so long. An emulated board needs seconds to answer, and its processor for what is waited for: so at
/// most a third of it goes to the answers.
fn pause_after(look: Duration) -> Duration {
    if look < QUICK_LOOK {
        return Duration::ZERO;
    }
    (look * 2).clamp(PAUSES.0, PAUSES.1)
}

fn not_started(command: &str, why: &str) -> CommandOutput {
    CommandOutput {
        command: command.to_owned(),
        code: None,
        stdout: String::new(),
        stderr: why.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_board_is_asked_again_once_it_had_time_for_other_things() {
        for (look, rest) in [(0, 0), (9, 0), (40, 500), (1500, 3000), (60_000, 5000)] {
            let [look, rest] = [look, rest].map(Duration::from_millis);
            assert_eq!(pause_after(look), rest, "{look:?}");
        }
    }
}

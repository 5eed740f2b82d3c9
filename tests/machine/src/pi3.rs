//! Where QEMU's Pi 3 differs from a board, and how the machine makes up for that.
//!
//! | QEMU | here |
//! |---|---|
//! | resets as soon as the watchdog is started | the watchdog is disabled in the device tree, which stops a built-in driver too |
//! | restarts and powers off only through that watchdog | the kernel halts, and its last line says which it meant |
//! | doesn't know the firmware's call for a trial boot | it logs the unknown call |
//! | replaces the device tree's command line | that line goes in front of the card's, as the firmware does it |

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result};
use lab::run;

use super::console::Console;

/// The log of the mini UART, which is at a board's header, beside the machine's own log.
pub(super) const HEADER_LOG: &str = "header.log";

const PL011: &str = "/soc/serial@7e201000";
/// It also provides power domains and resets, but a Pi 3's devices get theirs from the firmware.
const WATCHDOG: &str = "/soc/watchdog@7e100000";
/// QEMU has no radio, whose driver would take the PL011.
const BLUETOOTH: &str = "/soc/serial@7e201000/bluetooth";
/// QEMU has no VideoCore. When this driver's probe fails, its new threads race with its cleanup, and the kernel sometimes panics.
const VCHIQ: &str = "/soc/mailbox@7e00b840";

/// The PL011 from the kernel's first line on, so that a kernel that fails early says why.
const EARLY_CONSOLE: &str = "earlycon=pl011,mmio32,0x3f201000";
/// Raspberry Pi's USB driver, `dwc_otg`, hangs in QEMU if it schedules transfers in its FIQ handler. `cdc_subset` would take the network
/// adapter before `cdc_ether` does, and give it a random address.
const USB: &str = "dwc_otg.fiq_fsm_enable=0 dwc_otg.lpm_enable=0 modprobe.blacklist=cdc_subset";

/// The tag of the mailbox call "set reboot flags". Kernels only make that call for a trial boot.
const SET_REBOOT_FLAGS: &str = "00038064";

/// What a kernel that has halted wanted to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Halt {
    Restart,
    PowerOff,
}

/// A kernel's last lines. After a panic it only prints the second.
const LAST_LINES: [(&str, Halt); 5] = [
    ("reboot: Restarting system", Halt::Restart),
    ("Reboot failed -- System halted", Halt::Restart),
    ("reboot: Power down", Halt::PowerOff),
    ("reboot: Power off not available", Halt::PowerOff),
    ("reboot: System halted", Halt::PowerOff),
];

/// Watches the log of one boot for the kernel's last line.
#[derive(Debug)]
pub(super) struct HaltWatch(Console);

impl HaltWatch {
    /// Ignores what the log has from earlier boots.
    pub fn new(log: &Path) -> Result<Self> {
        let mut console = Console::new(log);
        console.skip()?;
        Ok(HaltWatch(console))
    }

    /// `None` while the kernel runs.
    pub fn halt(&mut self) -> Result<Option<Halt>> {
        let lines = self.0.lines()?;
        let found = LAST_LINES.iter().find(|(line, _)| lines.contains(line));
        Ok(found.map(|(_, halt)| *halt))
    }
}

/// Disables the devices that don't work in QEMU.
pub(super) fn fit_device_tree(tree: &Path) -> Result<()> {
    for node in [WATCHDOG, BLUETOOTH, VCHIQ] {
        let mut disable = Command::new("fdtput");
        disable
            .args(["-t", "s"])
            .arg(tree)
            .args([node, "status", "disabled"]);
        let disabled = run(&mut disable).ok();
        disabled.with_context(|| format!("cannot disable {node} in {}", tree.display()))?;
    }
    Ok(())
}

/// The kernel's command line, from the device tree's and the card's.
pub(super) fn command_line(tree: &Path, of_card: &str) -> Result<String> {
    let text = |node: &str, property: &str| {
        let mut get = Command::new("fdtget");
        get.args(["-t", "s", "-d", ""]).arg(tree).args([node, property]);
        run(&mut get).ok().map(|text| text.trim().to_owned())
    };
    // Raspberry Pi's trees count the PL011 second, Debian's first.
    let pl011 = u8::from(text("/aliases", "serial1")? == PL011);
    Ok(join(&text("/chosen", "bootargs")?, pl011, of_card))
}

/// The PL011 comes before the card's consoles, as a driver only tries the first that is its own.
fn join(of_tree: &str, pl011: u8, of_card: &str) -> String {
    let ours = format!("{of_tree} {EARLY_CONSOLE} console=ttyAMA{pl011},115200 {USB}");
    let of_card = of_card.split_whitespace().filter(|word| *word != "quiet");
    let words: Vec<&str> = ours.split_whitespace().chain(of_card).collect();
    words.join(" ")
}

/// True if QEMU's log of what it doesn't implement has the call for a trial boot.
pub(super) fn asked_for_trial(log: &Path) -> bool {
    let is_call = |line: &str| line.starts_with("bcm2835_property") && line.contains(SET_REBOOT_FLAGS);
    fs::read(log).is_ok_and(|log| String::from_utf8_lossy(&log).lines().any(is_call))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn card_overrides_device_tree_and_is_never_quiet() {
        let card = "console=ttyS0 console=ttyAMA10 quiet cgroup_enable=memory";
        assert_eq!(
            join("cgroup_disable=memory", 1, card),
            format!(
                "cgroup_disable=memory {EARLY_CONSOLE} console=ttyAMA1,115200 {USB} \
                 console=ttyS0 console=ttyAMA10 cgroup_enable=memory"
            )
        );
    }

    #[test]
    fn halt_is_read_from_whole_lines_of_this_boot() {
        let log = std::env::temp_dir().join(format!("bramble-halt-{}", std::process::id()));
        let mut file = fs::File::create(&log).unwrap();
        writeln!(file, "[ 90.1] reboot: Power down").unwrap();
        let mut watch = HaltWatch::new(&log).unwrap();
        write!(file, "[  0.0] Booting Linux\r\n[ 80.2] reboot: Restar").unwrap();
        assert_eq!(watch.halt().unwrap(), None);
        write!(file, "ting system with command '0 tryboot'\r\n").unwrap();
        assert_eq!(watch.halt().unwrap(), Some(Halt::Restart));
        fs::remove_file(log).unwrap();
    }
}

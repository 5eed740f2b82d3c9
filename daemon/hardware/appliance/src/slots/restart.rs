//! Starting the board again: at its usual slot, or at the other one for a try.
//!
//! The firmware has to know that it is to try the other slot. Raspberry Pi's kernel passes that on: its firmware driver looks at the argument of reboot(2),
//! finds `tryboot` in it (a kernel that does this has `/dev/vcio`). Debian's kernel does the same with a module
//! that the image brings (`image/kernel`). A virtual machine's firmware has a port for it.

use crate::slots::{Error, Paths, eeprom};
use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::process::{Command, Stdio};
use std::time::Duration;

/// The argument of reboot(2): no partition in particular, and the flag for one try.
const TRYBOOT: &str = "0 tryboot";
/// For systemctl to answer: while the board is switched off, all programs write to the card, which makes it slow.
const SYSTEMD_TIMEOUT: Duration = Duration::from_secs(15);

/// The program that tells the firmware.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Firmware {
    /// The kernel, by the argument of its restart.
    Pi,
    /// We, by a virtual machine's port.
    Port,
}

/// The way to this board's firmware.
///
/// # Errors
/// In words, if its kernel can't tell it, or if its boot EEPROM would not understand.
pub fn firmware(paths: &Paths) -> Result<Firmware, Error> {
    eeprom::check(paths)?;
    if paths.firmware_port().exists() {
        return Ok(Firmware::Port);
    }
    if !paths.mailbox().exists() && !paths.tryboot_module().exists() {
        let kernel = std::fs::read_to_string(paths.kernel()).unwrap_or_default();
        return Err(Error::Refused(format!(
            "this board's kernel ({}) can't ask the Pi's firmware to try another slot. Flash the card anew with a newer image, which can \
             (image/README.md)",
            kernel.trim()
        )));
    }
    Ok(Firmware::Pi)
}

/// Starts the board at the other slot, once. Returns when the restart has begun.
///
/// # Errors
/// If the firmware can't be reached, or the restart does not begin.
pub fn into_trial(paths: &Paths) -> Result<(), Error> {
    if firmware(paths)? == Firmware::Port {
        let path = paths.firmware_port();
        // A port that nobody listens at would hold us up for ever.
        OpenOptions::new()
            .write(true)
            .custom_flags(nix::libc::O_NONBLOCK)
            .open(&path)
            .and_then(|mut port| port.write_all(b"tryboot\n"))
            .map_err(Error::file("writing", path))?;
    }
    restart(paths, Some(TRYBOOT))
}

/// Starts the board at its usual slot.
///
/// # Errors
/// If the restart does not begin.
pub fn as_usual(paths: &Paths) -> Result<(), Error> {
    restart(paths, None)
}

/// True if systemd is ending all that runs here, to restart the board or to switch it off. Also if it does not answer: volumes that stay open
/// could hold up the board for ever.
pub async fn is_under_way(paths: &Paths) -> bool {
    let asked = tokio::process::Command::new(paths.systemctl())
        .arg("is-system-running")
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    match tokio::time::timeout(SYSTEMD_TIMEOUT, asked).await {
        Ok(answer) => answer.is_ok_and(|output| output.stdout.trim_ascii() == b"stopping"),
        Err(_) => {
            tracing::warn!(
                "systemctl does not answer: the board is taken for one that is being switched off"
            );
            true
        }
    }
}

fn restart(paths: &Paths, argument: Option<&str>) -> Result<(), Error> {
    let program = paths.systemctl();
    let mut command = Command::new(&program);
    command.arg("reboot");
    if let Some(argument) = argument {
        command.arg(format!("--reboot-argument={argument}"));
    }
    let ended = command.output().map_err(Error::file("running", &program))?;
    if ended.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&ended.stderr).trim().to_owned();
    Err(Error::Program(format!(
        "{} reboot: {said} ({})",
        program.display(),
        ended.status
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kernel_that_can_t_tell_the_firmware_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths::below(dir.path());
        std::fs::create_dir_all(paths.kernel().parent().unwrap()).unwrap();
        std::fs::write(paths.kernel(), "6.12.107+deb13-arm64\n").unwrap();
        let error = into_trial(&paths).unwrap_err().to_string();
        assert!(
            error.contains("6.12.107+deb13-arm64") && error.contains("Flash"),
            "{error}"
        );
    }

    #[test]
    fn a_kernel_with_our_module_is_asked_as_raspberry_pi_s_own() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths::below(dir.path());
        std::fs::create_dir_all(paths.tryboot_module()).unwrap();
        assert_eq!(firmware(&paths).unwrap(), Firmware::Pi);
    }

    #[tokio::test]
    async fn a_board_that_stops_is_distinguished_from_a_daemon_that_does() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths::below(dir.path());
        assert!(!is_under_way(&paths).await);
        for (state, stops) in [("running", false), ("degraded", false), ("stopping", true)] {
            // As systemctl does, it fails in any state but "running".
            let script = format!("test \"$1\" = is-system-running && echo {state}; test {state} = running");
            crate::slots::testing::script(&paths.systemctl(), &script);
            assert_eq!(is_under_way(&paths).await, stops, "{state}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_board_whose_systemd_does_not_answer_ends_its_tasks() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths::below(dir.path());
        crate::slots::testing::script(&paths.systemctl(), "exec sleep 1d");
        assert!(is_under_way(&paths).await);
    }

    #[test]
    fn a_virtual_machine_s_port_is_written_before_the_restart() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths::below(dir.path());
        std::fs::create_dir_all(paths.firmware_port().parent().unwrap()).unwrap();
        std::fs::write(paths.firmware_port(), "").unwrap();
        let script = "cd \"$(dirname \"$0\")\" && { echo \"$@\"; cat ../../dev/virtio-ports/*; } > said";
        crate::slots::testing::script(&paths.systemctl(), script);
        into_trial(&paths).unwrap();
        let said = std::fs::read_to_string(paths.systemctl().with_file_name("said")).unwrap();
        assert_eq!(said, "reboot --reboot-argument=0 tryboot\ntryboot\n");
        as_usual(&paths).unwrap();
        let said = std::fs::read_to_string(paths.systemctl().with_file_name("said")).unwrap();
        assert!(said.starts_with("reboot\n"), "{said}");
    }
}

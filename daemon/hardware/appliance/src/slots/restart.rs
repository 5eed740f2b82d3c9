//! Reboots the board: into its default slot, or into the other slot on trial.
//!
//! A trial boot has to be requested from the firmware. Raspberry Pi's kernel (which has `/dev/vcio`) does that when the argument of
//! reboot(2) contains `tryboot`. Debian's kernel does the same with a module from the image (`image/kernel`). A virtual machine's firmware
//! has a port for the request.

use crate::slots::{Error, Paths, eeprom};
use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::process::{Command, Stdio};
use std::time::Duration;

/// The argument of reboot(2): the default partition, and the flag for a trial boot.
const TRYBOOT: &str = "0 tryboot";
/// Timeout for systemctl. During shutdown all programs write to the card, which makes it slow.
const SYSTEMD_TIMEOUT: Duration = Duration::from_secs(15);

/// How a trial boot is requested from the firmware.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Firmware {
    /// By the kernel, through the argument of reboot(2).
    Pi,
    /// By this crate, through a virtual machine's port.
    Port,
}

/// How to reach this board's firmware.
///
/// # Errors
/// If the kernel or the boot EEPROM does not support trial boots.
pub fn firmware(paths: &Paths) -> Result<Firmware, Error> {
    eeprom::check(paths)?;
    if paths.firmware_port().exists() {
        return Ok(Firmware::Port);
    }
    if !paths.mailbox().exists() && !paths.tryboot_module().exists() {
        let kernel = std::fs::read_to_string(paths.kernel()).unwrap_or_default();
        return Err(Error::Refused(format!(
            "this board's kernel ({}) cannot request a trial boot from the Pi's firmware. Reflash the card \
             with a newer image (see image/README.md)",
            kernel.trim()
        )));
    }
    Ok(Firmware::Pi)
}

/// Boots the other slot once. Returns when the reboot has started.
///
/// # Errors
/// If the firmware cannot be reached, or the restart does not begin.
pub fn into_trial(paths: &Paths) -> Result<(), Error> {
    if firmware(paths)? == Firmware::Port {
        let path = paths.firmware_port();
        // Without a listener on the port, a blocking open would never return.
        OpenOptions::new()
            .write(true)
            .custom_flags(nix::libc::O_NONBLOCK)
            .open(&path)
            .and_then(|mut port| port.write_all(b"tryboot\n"))
            .map_err(Error::file("writing", path))?;
    }
    systemctl(paths, &["reboot", &format!("--reboot-argument={TRYBOOT}")])
}

/// Reboots into the default slot.
///
/// # Errors
/// If the restart does not begin.
pub fn as_usual(paths: &Paths) -> Result<(), Error> {
    systemctl(paths, &["reboot"])
}

/// True if systemd is rebooting or shutting down. Also true if systemd does not respond, because open volumes could block the shutdown for
/// ever.
pub async fn is_under_way(paths: &Paths) -> bool {
    let asked = tokio::process::Command::new(paths.systemctl())
        .arg("is-system-running")
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    match tokio::time::timeout(SYSTEMD_TIMEOUT, asked).await {
        Ok(answer) => answer.is_ok_and(|output| output.stdout.trim_ascii() == b"stopping"),
        Err(_) => {
            tracing::warn!("systemctl does not answer: assuming that the board is shutting down");
            true
        }
    }
}

/// Asks systemd not to kill the stopping daemon for this long. The unit's own timeout is for a daemon that hangs.
pub fn extend_stop_timeout(time: Duration) {
    let microseconds = u32::try_from(time.as_micros()).unwrap_or(u32::MAX);
    if let Err(error) = sd_notify::notify(&[sd_notify::NotifyState::ExtendTimeoutUsec(microseconds)]) {
        tracing::warn!(%error, "extending systemd's timeout failed: programs that stop slowly may be killed");
    }
}

/// Switches the board off.
///
/// # Errors
/// If the shutdown does not begin.
pub fn power_off(paths: &Paths) -> Result<(), Error> {
    systemctl(paths, &["poweroff"])
}

pub(crate) fn systemctl(paths: &Paths, arguments: &[&str]) -> Result<(), Error> {
    let program = paths.systemctl();
    let ended = Command::new(&program)
        .args(arguments)
        .output()
        .map_err(Error::file("running", &program))?;
    if ended.status.success() {
        return Ok(());
    }
    let (verb, said) = (
        arguments.first().unwrap_or(&""),
        String::from_utf8_lossy(&ended.stderr),
    );
    Err(Error::Program(format!(
        "{} {verb}: {} ({})",
        program.display(),
        said.trim(),
        ended.status
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::slots::testing::{empty_board, put};

    #[test]
    fn a_kernel_that_can_t_tell_the_firmware_is_named() {
        let (_dir, paths) = empty_board();
        put(paths.kernel(), "6.12.107+deb13-arm64\n");
        let error = into_trial(&paths).unwrap_err().to_string();
        assert!(
            error.contains("6.12.107+deb13-arm64") && error.contains("Reflash"),
            "{error}"
        );
    }

    #[test]
    fn a_kernel_with_our_module_is_asked_as_raspberry_pi_s_own() {
        let (_dir, paths) = empty_board();
        std::fs::create_dir_all(paths.tryboot_module()).unwrap();
        assert_eq!(firmware(&paths).unwrap(), Firmware::Pi);
    }

    #[tokio::test]
    async fn a_board_that_stops_is_distinguished_from_a_daemon_that_does() {
        let (_dir, paths) = empty_board();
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
        let (_dir, paths) = empty_board();
        crate::slots::testing::script(&paths.systemctl(), "exec sleep 1d");
        assert!(is_under_way(&paths).await);
    }

    #[test]
    fn a_virtual_machine_s_port_is_written_before_the_restart() {
        let (_dir, paths) = empty_board();
        put(paths.firmware_port(), "");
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

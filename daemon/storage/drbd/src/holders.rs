//! The container processes that have a volume's file system mounted.
//!
//! They are killed before a frozen device releases its writes, because the kernel then reports success to some writers although the
//! store has given the volume to another board. A process with a pending fatal signal never sees that result.

use crate::drbd::MAJOR;
use fsutil::mounts::Mounts;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::collections::BTreeSet;
use std::path::Path;

/// New processes may start during a scan; a killed process starts none.
const ROUNDS: usize = 20;

/// Kills the processes of all containers that have the file system of a device.
///
/// # Errors
/// If new processes keep appearing.
pub(crate) fn kill_all(minor: u16) -> std::io::Result<()> {
    let own = Mounts::read()?;
    let mut killed = BTreeSet::new();
    for _ in 0..ROUNDS {
        let holders = Mounts::of_all()?.filter(|(_, mounts)| is_holder(mounts, &own, minor));
        let holders: Vec<i32> = holders.map(|(pid, _)| pid).collect();
        if holders.iter().all(|pid| killed.contains(pid)) {
            return Ok(());
        }
        for pid in holders {
            // The process may have exited in the meantime.
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            killed.insert(pid);
        }
    }
    Err(std::io::Error::other("containers keep starting new processes"))
}

/// True if the mounts of a process have the device and another root than ours: services of the board's system see the device, too, and
/// are no containers.
fn is_holder(mounts: &Mounts, own: &Mounts, minor: u16) -> bool {
    let (own_root, root) = (own.devices_at(Path::new("/")), mounts.devices_at(Path::new("/")));
    mounts.has_device(&format!("{MAJOR}:{minor}")) && root.first() != own_root.first()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn containers_hold_a_volume_and_services_of_the_board_do_not() {
        let board = Mounts::parse(
            "22 1 179:2 / / rw - ext4 /dev/root rw\n80 22 147:7 / /var/lib/bramble/volumes/db rw - ext4 /dev/drbd7 rw\n",
        );
        let container = Mounts::parse(
            "90 80 0:50 / / rw - overlay overlay rw\n91 90 147:7 /_data /data rw - ext4 /dev/drbd7 rw\n",
        );
        assert!(is_holder(&container, &board, 7));
        assert!(!is_holder(&container, &board, 70));
        assert!(!is_holder(&board, &board, 7));
    }
}

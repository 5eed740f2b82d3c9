//! Checks, mounts and unmounts a data disk. A disk is closed before it is unmounted: from then on no new program gets to its files.

use crate::device::Device;
use crate::known::Known;
use fsutil::data_disks::{mount_point, set_link};
use fsutil::mounts::Mounts;
use fsutil::program;
use nix::errno::Errno;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::time::Duration;

/// A full check of a large hard disk takes long.
const CHECK_TIMEOUT: Duration = Duration::from_secs(6 * 3600);
/// The kernel clears a new disk's inode tables in the background. With `noinit_itable`, a repair would take old data for inodes.
const OPTIONS: &str = "errors=remount-ro";

/// Replays the journal, and repairs what is safe to repair.
pub(crate) async fn check(partition: &str) -> Result<(), String> {
    let checked = program::output("e2fsck", &["-p", partition], "", CHECK_TIMEOUT).await;
    match checked.map_err(|error| error.to_string())?.status.code() {
        // The two lowest bits say that it has repaired something.
        Some(0..4) => Ok(()),
        _ => Err(format!(
            "its file system has errors, which \"e2fsck -f {partition}\" on its board may repair"
        )),
    }
}

/// Mounts a partition, unless it is mounted already, and opens it.
pub(crate) fn open(partition: &str, link: &Path, prepare: fn(&Path) -> io::Result<()>) -> io::Result<()> {
    let point = mount_point(link);
    let opened = || {
        if Mounts::read()?.devices_at(&point).is_empty() {
            std::fs::create_dir_all(&point)?;
            mount(
                Some(partition),
                &point,
                Some("ext4"),
                MsFlags::MS_NOATIME | MsFlags::MS_NODEV,
                Some(OPTIONS),
            )?;
        }
        prepare(&point)?;
        set_link(link, &point)
    };
    opened().inspect_err(|_| drop(unmount(link, true)))
}

/// Unmounts a closed disk. `force`: also while it is busy; the kernel then lets go of the disk after its last user.
pub(crate) fn unmount(link: &Path, force: bool) -> io::Result<()> {
    let point = mount_point(link);
    let flags = if force {
        MntFlags::MNT_DETACH
    } else {
        MntFlags::empty()
    };
    match umount2(&point, flags) {
        Ok(()) | Err(Errno::EINVAL | Errno::ENOENT) => {}
        Err(error) => return Err(error.into()),
    }
    // This also removes the copies of the mount from containers that have the board's whole tree.
    let _ = std::fs::remove_dir(point);
    Ok(())
}

/// The disks that an earlier daemon had open.
#[derive(Default)]
pub(crate) struct Recovered {
    /// The names of those that are still there.
    pub mounted: BTreeMap<Device, String>,
    /// Those that were pulled meanwhile.
    pub lost: BTreeSet<String>,
}

/// Finds the disks that an earlier daemon has left open, and removes all other mounts.
pub(crate) fn recover(known: &Known, devices: &[Device]) -> Recovered {
    let mut found = Recovered::default();
    for disk in known.all() {
        let Ok(mounts) = Mounts::read() else { break };
        let numbers = mounts.devices_at(&disk.folder);
        let device = devices
            .iter()
            .find(|device| numbers.iter().any(|number| device.has_number(number)));
        if let Some(device) = device.filter(|_| disk.is_open) {
            found.mounted.insert(device.clone(), disk.name);
        } else if disk.is_open || !numbers.is_empty() {
            let link = known.link(&disk.name);
            if let Err(error) = atomicfile::remove(&link).and_then(|()| unmount(&link, true)) {
                tracing::warn!(disk = disk.name, %error, "removing the mount of a lost data disk failed");
            }
            found.lost.insert(disk.name);
        }
    }
    found
}

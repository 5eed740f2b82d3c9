//! A volume's file system: created once on its device, mounted where a local volume's folder would be, and unmounted.
//!
//! External programs do all this, not the daemon's threads: any access to a frozen device blocks.

use crate::device::Device;
use crate::drbd::{self, MAJOR};
use crate::mount_point;
use crate::program::{LONG_TIMEOUT, SHORT_TIMEOUT, output, run};
use exec::{Error, UNFINISHED_RESTORE};
use fsutil::mounts::Mounts;
use fsutil::threads::run_blocking;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// `noinit_itable`: a new copy's files are empty, so nothing has to be written to make them so.
const OPTIONS: &str = "noatime,noinit_itable,errors=remount-ro";

/// The timeout for `e2fsck`, enough to read a whole card.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(3600);
/// The bit in the exit code of `e2fsck` for uncorrected errors. This code and higher ones mean that the check did not succeed.
const UNREPAIRED: i32 = 4;
/// The interval between progress messages of a running check.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);
/// Volumes from this size on have half as many inodes for their size: those of all blocks would take a sixteenth of it.
const LARGE: u64 = 16 << 30;
/// The exit code of `blkid` that has found nothing.
const NOTHING: i32 = 2;
/// The polling interval for whether a device in use is frozen.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Waits for work on an open device, but fails if the device freezes: the work would block until the leader answers, and nothing would
/// ask the leader. The kernel finishes what it has started.
///
/// # Errors
/// Those of the work, and [`Error::Temporary`] if the device is frozen.
pub(crate) async fn unless_frozen<T>(
    number: u16,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let frozen = async {
        loop {
            tokio::time::sleep(LOOK_INTERVAL).await;
            let devices = run_blocking(|| drbd::devices().unwrap_or_default()).await;
            let device = Device::find(&devices.unwrap_or_default(), number);
            if device.is_some_and(|device| device.frozen) {
                return;
            }
        }
    };
    tokio::select! {
        done = work => done,
        () = frozen => Err(Error::Temporary("the connection to the other copy was lost".to_owned())),
    }
}

/// True if the file system of the device with this number is mounted exactly there.
///
/// # Errors
/// [`Error::Temporary`] if that is not known.
pub(crate) fn is_mounted(at: &Path, number: u16) -> Result<bool, Error> {
    let mounts = Mounts::read().map_err(|error| Error::Temporary(error.to_string()))?;
    Ok(has_mount(&mounts, at, number))
}

/// Another device may be there: that of a removed volume of the same name, which is not closed yet.
fn has_mount(mounts: &Mounts, at: &Path, number: u16) -> bool {
    let device = format!("{MAJOR}:{number}");
    mounts.devices_at(at).contains(&device.as_str())
}

/// Mounts the file system of an open device, and makes it ready for containers. A new volume gets one first, for `size` bytes.
///
/// # Errors
/// [`Error::Temporary`] if it can't be mounted.
pub(crate) async fn mount(number: u16, at: &Path, is_new: bool, size: u64) -> Result<(), Error> {
    let (device, path) = (format!("/dev/drbd{number}"), at.display().to_string());
    let device = device.as_str();
    if !is_mounted(at, number)? {
        if is_new && !has_files(device).await? {
            let words = [
                "-q",
                "-F",
                "-E",
                "nodiscard",
                "-m",
                "1",
                "-i",
                bytes_per_inode(size),
                device,
            ];
            run("mkfs.ext4", &words, LONG_TIMEOUT).await?;
        }
        mount_point::make(at.to_owned()).await?;
        run(
            "mount",
            &["-t", "ext4", "-o", OPTIONS, device, &path],
            LONG_TIMEOUT,
        )
        .await?;
        // Nothing is restored to a volume before containers can have it.
        let left = format!("{path}/{UNFINISHED_RESTORE}");
        if let Err(error) = run("rm", &["-rf", &left], LONG_TIMEOUT).await {
            tracing::warn!(%error, folder = %left, "removing the leftovers of an unfinished restore failed");
        }
    }
    run("mkdir", &["-p", &format!("{path}/_data")], SHORT_TIMEOUT).await?;
    // It may have grown while it was not open.
    grow(number).await
}

/// The bytes for which a new file system has one inode. With one for each block, small files never use them up before the blocks.
fn bytes_per_inode(size: u64) -> &'static str {
    match size < LARGE {
        true => "4096",
        false => "8192",
    }
}

/// Makes the file system of a volume that is in use as large as its device.
pub(crate) async fn grow_open(number: u16, volume: String) {
    if let Err(error) = grow(number).await {
        tracing::warn!(volume, %error, "growing a volume's file system failed, retrying when the volume is next opened");
    }
}

async fn grow(number: u16) -> Result<(), Error> {
    run("resize2fs", &[&format!("/dev/drbd{number}")], LONG_TIMEOUT)
        .await
        .map(drop)
}

/// Checks the file system of an open device before it is mounted, and repairs what is safe to repair. One that was closed well takes a
/// moment. False if it has errors left.
///
/// # Errors
/// [`Error::Temporary`] if that can't be done, or takes too long.
pub(crate) async fn check(number: u16, at: &Path) -> Result<bool, Error> {
    if is_mounted(at, number)? {
        return Ok(true);
    }
    let device = format!("/dev/drbd{number}");
    let words = ["-p", device.as_str()];
    let begin = Instant::now();
    let mut checking = std::pin::pin!(output("e2fsck", &words, REPAIR_TIMEOUT));
    let checked = loop {
        tokio::select! {
            checked = &mut checking => break checked?,
            () = tokio::time::sleep(PROGRESS_INTERVAL) => {
                let seconds = begin.elapsed().as_secs();
                tracing::info!(folder = %at.display(), seconds, "still checking and repairing a volume's file system");
            }
        }
    };
    Ok(!has_errors_left(checked.status.code()))
}

/// An unreadable file system is left to the kernel, whose mount error gives the reason.
fn has_errors_left(code: Option<i32>) -> bool {
    code.is_some_and(|code| code & UNREPAIRED != 0)
}

/// Mends the file system of an open device whose blocks may be of different times.
///
/// # Errors
/// [`Error::Temporary`] if that can't be done.
pub(crate) async fn repair(number: u16, at: &Path) -> Result<(), Error> {
    if is_mounted(at, number)? {
        return Ok(());
    }
    let output = output(
        "e2fsck",
        &["-f", "-y", &format!("/dev/drbd{number}")],
        REPAIR_TIMEOUT,
    )
    .await?;
    match output.status.code() {
        Some(code) if code < UNREPAIRED => Ok(()),
        code => Err(Error::Temporary(format!(
            "e2fsck could not repair the volume's file system (exit code {code:?}): {}",
            repair_advice(number, at)
        ))),
    }
}

/// Tells the user how to repair the file system on a volume's device, which is then mounted at `at`. A backup can't be restored first,
/// as it is written to the mounted file system.
pub(crate) fn repair_advice(number: u16, at: &Path) -> String {
    let name = at.file_name().unwrap_or_default().to_string_lossy();
    format!(
        "run \"e2fsck -f /dev/drbd{number}\" on this board. If files are missing or damaged afterwards, restore a backup: bramble restore \
         --volume {name} --replace"
    )
}

/// True unless a new volume's device is certainly empty: it has no file system, or one that was never mounted, which a power cut may
/// have left incomplete.
async fn has_files(device: &str) -> Result<bool, Error> {
    let probed = output("blkid", &["-p", device], SHORT_TIMEOUT).await?;
    match probed.status.code() {
        Some(0) => {
            // Where the journal is missing it fails, but has printed the header by then.
            let shown = output("dumpe2fs", &["-h", device], SHORT_TIMEOUT).await?;
            Ok(was_mounted(&String::from_utf8_lossy(&shown.stdout)))
        }
        Some(NOTHING) => Ok(false),
        _ => Err(Error::Temporary(format!("{device} can't be read"))),
    }
}

/// Reads the header of a file system as `dumpe2fs` prints it.
fn was_mounted(header: &str) -> bool {
    let mut lines = header.lines();
    let time = lines.find_map(|line| line.strip_prefix("Last mount time:"));
    time.is_none_or(|time| time.trim() != "n/a")
}

/// Unmounts it.
///
/// # Errors
/// [`Error::Temporary`] while something uses it.
pub(crate) async fn unmount(at: &Path) -> Result<(), Error> {
    run("umount", &[&at.display().to_string()], LONG_TIMEOUT).await?;
    let at = at.to_owned();
    // What stays is removed before the next mount.
    run_blocking(move || drop(std::fs::remove_dir(at))).await
}

/// Room in a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Room {
    /// Bytes that are used.
    pub used: u64,
    /// True if hardly anything more can be written.
    pub is_full: bool,
}

/// Looks at the room in a mounted file system, without asking the device. `was_full`: at the last look.
pub(crate) fn room(at: &Path, was_full: bool) -> Option<Room> {
    let facts = nix::sys::statvfs::statvfs(at).ok()?;
    let used = facts.blocks().saturating_sub(facts.blocks_free());
    // Programs that don't run as root can't have the last blocks. Many small files use up the inodes first.
    let (blocks, inodes) = (
        (facts.blocks_available(), facts.blocks()),
        (facts.files_free(), facts.files()),
    );
    Some(Room {
        used: used * facts.fragment_size(),
        is_full: is_full(blocks, was_full) || is_full(inodes, was_full),
    })
}

/// True below 2 % free, and then until 5 % is free again. The hysteresis avoids flapping when a program keeps writing and removing files.
fn is_full((left, all): (u64, u64), was_full: bool) -> bool {
    left < all / if was_full { 20 } else { 50 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_system_that_was_never_mounted_is_made_anew() {
        let header = |time: &str| {
            format!("Filesystem created:       Tue Dec 22 21:40:43 2026\nLast mount time:          {time}\n")
        };
        assert!(!was_mounted(&header("n/a")));
        assert!(was_mounted(&header("Tue Dec 22 21:41:10 2026")));
        // It is not known.
        assert!(was_mounted(""));
    }

    #[tokio::test]
    async fn a_power_cut_while_a_file_system_is_made_leaves_nothing_to_lose() {
        const SIZE: u64 = 16 << 20;
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("device");
        let device = path.to_str().unwrap();
        let file = std::fs::File::create(&path).unwrap();
        file.set_len(SIZE).unwrap();
        assert_eq!(has_files(device).await, Ok(false));
        let made = run("mkfs.ext4", &["-q", "-F", device], LONG_TIMEOUT).await;
        made.unwrap();
        assert_eq!(has_files(device).await, Ok(false));
        // The card has taken the first blocks, and no others.
        file.set_len(8192).unwrap();
        file.set_len(SIZE).unwrap();
        assert_eq!(has_files(device).await, Ok(false));
    }

    #[test]
    fn a_file_system_is_not_mounted_while_a_check_has_left_errors() {
        let left = [0, 1, 3, 4, 5, 8, 12].map(|code| has_errors_left(Some(code)));
        assert_eq!(left, [false, false, false, true, true, false, true]);
        assert!(!has_errors_left(None));
    }

    #[test]
    fn a_file_system_is_repaired_before_a_backup_is_restored() {
        let text = repair_advice(7, Path::new("/var/lib/bramble/volumes/db"));
        let (repair, restore) = (
            text.find("e2fsck -f /dev/drbd7"),
            text.find("bramble restore --volume db --replace"),
        );
        assert!(repair.is_some() && repair < restore, "{text}");
    }

    #[test]
    fn a_volume_has_an_inode_for_each_block_unless_it_is_large() {
        let ratios = [64 << 20, LARGE, 100 << 30].map(bytes_per_inode);
        assert_eq!(ratios, ["4096", "8192", "8192"]);
    }

    #[test]
    fn a_full_file_system_counts_as_full_until_there_is_some_room() {
        assert!(is_full((1, 100), false));
        assert!(!is_full((3, 100), false));
        assert!(is_full((3, 100), true));
        assert!(!is_full((5, 100), true));
        // A file system that counts no inodes.
        assert!(!is_full((0, 0), false));
    }

    #[test]
    fn a_removed_volume_of_the_same_name_is_not_taken_for_the_new_one() {
        let mounts = Mounts::parse("80 22 147:7 / /var/lib/bramble/volumes/db rw - ext4 /dev/drbd7 rw\n");
        let at = Path::new("/var/lib/bramble/volumes/db");
        assert!(has_mount(&mounts, at, 7));
        assert!(!has_mount(&mounts, at, 8));
        assert!(!has_mount(&mounts, Path::new("/var/lib/bramble/volumes/d"), 7));
    }
}

//! Asks the card's file system where the written blocks of a file are. Blocks.

use super::table::{Run, long_runs};
use fiemap::{Fiemap, FiemapExtentFlags};
use nix::sys::stat::{major, minor};
use rustix::fs::{IFlags, ioctl_getflags};
use std::fs::File;
use std::io::{Error, Result};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// `FS_ENCRYPT_FL`: the partition has other bytes than the file.
const ENCRYPTED: IFlags = IFlags::from_bits_retain(0x800);

/// The written blocks of a file.
#[derive(Debug)]
pub(super) struct Written {
    /// The path of the device that has them.
    pub partition: String,
    pub runs: Vec<Run>,
}

/// Finds the written blocks.
///
/// # Errors
/// If the file's blocks may move, or the partition may have other contents for them than the file.
pub(super) fn written(path: &Path) -> Result<Written> {
    let file = File::open(path)?;
    let partition = partition(&file)?;
    if ioctl_getflags(&file)?.intersects(IFlags::JOURNALING | ENCRYPTED) {
        return Err(Error::other("the file is encrypted, or its data are journaled"));
    }
    let mut error = Ok(());
    let extents = Fiemap::new(&file).map_while(|extent| extent.map_err(|failed| error = Err(failed)).ok());
    // Any other flag marks an extent that is unwritten, or not stored as it is.
    let plain = extents.filter(|extent| extent.fe_flags.difference(FiemapExtentFlags::LAST).is_empty());
    let runs = long_runs(plain.map(|extent| Run {
        in_file: extent.fe_logical,
        in_partition: extent.fe_physical,
        length: extent.fe_length,
    }));
    error.map(|()| Written { partition, runs })
}

/// The device of the file's file system, if that overwrites in place.
fn partition(file: &File) -> Result<String> {
    let number = file.metadata()?.dev();
    let folder = std::fs::read_link(format!("/sys/dev/block/{}:{}", major(number), minor(number)));
    let folder = folder.unwrap_or_default();
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let options = std::fs::read_to_string(format!("/proc/fs/ext4/{name}/options"));
    if !options.is_ok_and(|options| overwrites_in_place(&options)) {
        return Err(Error::other("the file system is not ext4, or journals data"));
    }
    let path = format!("/dev/{name}");
    match std::fs::metadata(&path)?.rdev() == number {
        true => Ok(path),
        false => Err(Error::other(format!("{path} is another device"))),
    }
}

/// Reads ext4's mount options, one on each line.
fn overwrites_in_place(options: &str) -> bool {
    let mut options = options.lines();
    !options.any(|option| matches!(option, "data=journal" | "dax" | "dax=always"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn journaled_data_would_be_replayed_over_direct_writes() {
        assert!(overwrites_in_place("rw\nbarrier\ndata=ordered\n"));
        assert!(!overwrites_in_place("rw\nbarrier\ndata=journal\n"));
    }

    #[test]
    fn files_of_other_file_systems_are_rejected() {
        let error = written(Path::new("/proc/self/status")).unwrap_err();
        assert!(error.to_string().contains("not ext4"), "{error}");
    }
}

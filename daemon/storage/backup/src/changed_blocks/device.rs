//! The block device of an ext4 file system, as tracepoints name it.

use rustix::fs::{fstatfs, major, minor};
use std::fs::{File, read_to_string};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The block layer's unit, whatever the disk's own.
pub(super) const SECTOR: u64 = 512;

#[derive(Clone, Copy)]
pub(super) struct Device {
    /// The kernel's internal number of the file system's device.
    pub number: u32,
    /// The same for the whole disk, as the block layer traces no partitions. A loop, device-mapper or DRBD device is a disk itself.
    pub disk: u32,
    /// The file system's offset on the disk, in bytes.
    pub start: u64,
    pub block_size: u64,
}

impl Device {
    /// None unless the file is on ext4 that writes data from the page cache straight to their blocks.
    pub fn of(file: &File) -> Option<Self> {
        let (number, file_system) = (file.metadata().ok()?.dev(), fstatfs(file).ok()?);
        let folder = Path::new("/sys/dev/block")
            .join(name(number))
            .canonicalize()
            .ok()?;
        let options = Path::new("/proc/fs/ext4")
            .join(folder.file_name()?)
            .join("options");
        let (disk, start) = match folder.join("partition").exists() {
            true => (folder.parent()?, read_number(&folder.join("start"))?),
            false => (folder.as_path(), 0),
        };
        if file_system.f_type != nix::libc::EXT4_SUPER_MAGIC
            || read_to_string(options).ok()?.contains("data=journal")
            || read_number(&disk.join("queue/dax")).is_some_and(|dax| dax != 0)
        {
            return None;
        }
        Some(Self {
            number: internal_number(&folder)?,
            disk: internal_number(disk)?,
            start: start.checked_mul(SECTOR)?,
            block_size: u64::try_from(file_system.f_bsize).ok()?,
        })
    }
}

/// A device number as sysfs and `/proc` write it.
pub(super) fn name(number: u64) -> String {
    format!("{}:{}", major(number), minor(number))
}

fn read_number(path: &Path) -> Option<u64> {
    read_to_string(path).ok()?.trim().parse().ok()
}

fn internal_number(folder: &Path) -> Option<u32> {
    let name = read_to_string(folder.join("dev")).ok()?;
    let (major, minor) = name.trim().split_once(':')?;
    Some((major.parse::<u32>().ok()? << 20) | minor.parse::<u32>().ok()?)
}

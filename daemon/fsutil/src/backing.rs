//! The physical disks below a folder, through partitions, encryption, volume groups and RAID.

use crate::mounts::Mounts;
use rustix::fs::{major, minor};
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Devices are never stacked deeper.
const MAX_DEPTH: usize = 8;

/// True if two folders are on one file system, or on file systems that share a disk. False if either is missing. Blocks.
pub fn share_disk(one: &Path, other: &Path) -> bool {
    let (Ok(one_facts), Ok(other_facts)) = (one.metadata(), other.metadata()) else {
        return false;
    };
    one_facts.dev() == other_facts.dev()
        || !disks_of(one, one_facts.dev()).is_disjoint(&disks_of(other, other_facts.dev()))
}

/// The disks' folders in sysfs; none for a server's files.
fn disks_of(folder: &Path, device: u64) -> BTreeSet<PathBuf> {
    // Btrfs gives its files a number that no device has.
    let mounted = || {
        let source = Mounts::read().ok()?.source_of(&folder.canonicalize().ok()?)?;
        in_sysfs(source.metadata().ok()?.rdev())
    };

    let mut disks = BTreeSet::new();
    if let Some(top) = in_sysfs(device).or_else(mounted) {
        add_disks(&top, MAX_DEPTH, &mut disks);
    }
    disks
}

fn in_sysfs(device: u64) -> Option<PathBuf> {
    let link = format!("/sys/dev/block/{}:{}", major(device), minor(device));
    Path::new(&link).canonicalize().ok()
}

fn add_disks(device: &Path, depth: usize, disks: &mut BTreeSet<PathBuf>) {
    let whole = device.parent().filter(|_| device.join("partition").exists());
    let whole = whole.unwrap_or(device);

    let entries = std::fs::read_dir(whole.join("slaves"))
        .into_iter()
        .flatten()
        .flatten();
    let lower: Vec<PathBuf> = entries
        .filter_map(|entry| entry.path().canonicalize().ok())
        .collect();
    if lower.is_empty() || depth == 0 {
        disks.insert(whole.to_owned());
        return;
    }
    lower
        .iter()
        .for_each(|device| add_disks(device, depth - 1, disks));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_and_mapped_devices_lead_to_their_disk() {
        let root = tempfile::tempdir().unwrap();
        let at = |path: &str| root.path().canonicalize().unwrap().join(path);
        for folder in [
            "sda/sda1/partition",
            "sda/sda2/partition",
            "sdb/slaves",
            "dm-0/slaves",
        ] {
            std::fs::create_dir_all(at(folder)).unwrap();
        }
        std::os::unix::fs::symlink(at("sda/sda2"), at("dm-0/slaves/sda2")).unwrap();

        for (device, disk) in [("sda/sda1", "sda"), ("dm-0", "sda"), ("sdb", "sdb")] {
            let mut disks = BTreeSet::new();
            add_disks(&at(device), MAX_DEPTH, &mut disks);
            assert_eq!(disks, BTreeSet::from([at(disk)]), "{device}");
        }
    }

    #[test]
    fn a_file_system_without_a_disk_shares_none() {
        let folder = tempfile::tempdir().unwrap();
        assert!(share_disk(folder.path(), folder.path()));
        assert!(!share_disk(folder.path(), Path::new("/proc")));
        assert!(!share_disk(folder.path(), &folder.path().join("missing")));
    }
}

//! Reads the files of a disk that is no data disk.
//!
//! The file system is mounted through a read-only loop device, so no driver can write to the disk, not even to replay a journal. The mount
//! is detached at once, and ends with its last descriptor, also if the daemon is killed.

use crate::device::Device;
use crate::{Disks, blocking};
use fsutil::file_tree::FileTree;
use fsutil::program;
use model::errdefs::Error;
use model::{DiskState, ReadablePartition};
use nix::mount::{MntFlags, umount2};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Each file system as blkid names it, a driver, and the driver's options. A FUSE driver follows the kernel's, for kernels that lack it.
/// Raspberry Pi's kernel has `ntfs3`, and Debian's has `ntfs`.
const DRIVERS: [(&str, &str, &str); 7] = [
    ("exfat", "exfat", "iocharset=utf8"),
    ("exfat", "exfat-fuse", "defaults"),
    ("ntfs", "ntfs3", "iocharset=utf8"),
    ("ntfs", "ntfs", "iocharset=utf8"),
    ("ntfs", "ntfs-3g", "locale=C.UTF-8"),
    ("vfat", "vfat", "utf8"),
    ("ext4", "ext4", "noload"),
];
const FUSE_DRIVERS: [&str; 2] = ["exfat-fuse", "ntfs-3g"];
/// Long enough for a hard disk to spin up.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The file systems that are being read, by their disks and IDs. Locked while one is mounted.
pub(crate) type Mounted = tokio::sync::Mutex<BTreeMap<(Device, String), Weak<FileTree>>>;

pub(crate) fn has_driver(file_system: &str) -> bool {
    DRIVERS.iter().any(|(known, ..)| *known == file_system)
}

impl Disks {
    /// The files of the readable partition with this ID.
    ///
    /// # Errors
    /// If no disk of the board has it, or it can't be mounted.
    pub async fn read_partition(&self, id: &str) -> Result<Arc<FileTree>, Error> {
        let missing = || {
            Error::NotFound(format!(
                "this board has no readable partition {id:?}: see bramble disk ls"
            ))
        };
        let (device, partition) = self.find_partition(id).ok_or_else(missing)?;
        let shared = self.0.clone();
        // Spawned, so that a client that gives up leaves no mount behind.
        let opening = tokio::spawn(async move {
            let mut mounted = shared.reading.lock().await;
            mounted.retain(|_, tree| tree.strong_count() > 0);
            let key = (device, partition.id.clone());
            if let Some(tree) = mounted.get(&key).and_then(Weak::upgrade) {
                return Ok(tree);
            }
            let tree = open(&key.0, &partition, &shared.config.run_dir.join("reading")).await;
            let tree = Arc::new(tree.map_err(|error| {
                Error::Conflict(format!("mounting {} failed: {error}", partition.name()))
            })?);
            mounted.insert(key, Arc::downgrade(&tree));
            Ok(tree)
        });
        opening.await.map_err(Error::internal)?
    }

    /// A line that names the files and folders at the top of a partition; none if it has none, or can't be read.
    pub async fn name_files(&self, partition: &ReadablePartition) -> Option<String> {
        let tree = self.read_partition(&partition.id).await.ok()?;
        let listing = blocking(move || Ok(tree.list("", None, ""))).await.ok()?.ok()?;

        let names = listing.entries.iter().filter(|entry| entry.name != "lost+found");
        let names: Vec<String> = names.map(|entry| crate::device::printable(&entry.name)).collect();
        (!names.is_empty()).then(|| format!("files on {}: {}", partition.name(), model::first_names(&names)))
    }

    fn find_partition(&self, id: &str) -> Option<(Device, ReadablePartition)> {
        let plugged = self.0.plugged.borrow();
        let mut unused = plugged.iter().filter(|(_, disk)| disk.state == DiskState::Unused);
        unused.find_map(|(device, disk)| {
            Some((
                device.clone(),
                disk.readable.iter().find(|one| one.id == id)?.clone(),
            ))
        })
    }
}

async fn open(device: &Device, partition: &ReadablePartition, point: &Path) -> Result<FileTree, String> {
    let (own, name, folder) = (device.clone(), partition.device.clone(), point.to_owned());
    let node = blocking(move || std::fs::create_dir_all(folder).map(|()| own.node(&name))).await?;
    read_file_system(&node, &partition.file_system, point).await
}

/// The files of a device node, whose file system has this name in blkid. `point` is an empty folder, which is free again afterwards.
///
/// # Errors
/// The message of each driver that was tried.
pub async fn read_file_system(node: &str, file_system: &str, point: &Path) -> Result<FileTree, String> {
    let mut errors = Vec::new();
    for (_, driver, options) in DRIVERS.iter().filter(|(known, ..)| *known == file_system) {
        let options = format!("ro,loop,nodev,nosuid,noexec,{options}");
        let folder = point.to_string_lossy();
        let mut words = vec!["--types", driver, "--options", &options, node, &folder];
        // Or `mount` would hand `ntfs` to ntfs-3g, with the options of the kernel's driver.
        words.extend((!FUSE_DRIVERS.contains(driver)).then_some("--internal-only"));
        if let Err(error) = program::run("mount", &words, "", TIMEOUT).await {
            errors.push(error.to_string());
            continue;
        }
        let point = point.to_owned();
        return blocking(move || {
            let tree = FileTree::at(&point);
            umount2(&point, MntFlags::MNT_DETACH)?;
            tree
        })
        .await;
    }
    Err(errors.join("; "))
}

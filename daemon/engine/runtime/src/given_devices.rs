//! The device nodes that containers were made with, to notice a device that has been reset or plugged in again.
//!
//! A container's nodes are copies that are fixed at its start. The kernel gives a returning device a new node on the board, so the inode
//! tells it from the old one even if its number is the same. The records are in memory-backed files, which outlast the daemon.

use crate::oci;
use serde::{Deserialize, Serialize};
use spec::{Device, HostOptions};
use std::collections::BTreeMap;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::{fs, io};
use tokio::sync::watch;

/// A node on the board.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Identity {
    inode: u64,
    number: u64,
}

/// A device or a folder of devices that a container has asked for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Given {
    path: String,
    /// By their paths on the board.
    nodes: BTreeMap<String, Identity>,
    /// Only if the path is the kernel's own name, such as `/dev/ttyUSB0`.
    interface: Option<UsbInterface>,
}

/// The part of a USB device that a driver is bound to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsbInterface {
    /// Its folder in sysfs, which names the port.
    folder: PathBuf,
    /// Its vendor, product and class.
    modalias: String,
}

/// What has happened to a container's device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeviceChange {
    /// It is back with the same number: the container's node works, but what it had open is dead.
    Reset,
    /// It is back with another number, which the container lacks.
    Renumbered,
    /// It is back under another name, because the container still had the old one open.
    Renamed(UsbInterface),
}

/// The records of a board's containers. All methods but [`Self::changes`] block.
#[derive(Clone)]
pub struct GivenDevices {
    folder: PathBuf,
    changed: watch::Sender<()>,
}

impl GivenDevices {
    pub(crate) fn new(run_dir: &Path) -> Self {
        Self {
            folder: run_dir.join("devices"),
            changed: watch::Sender::default(),
        }
    }

    /// Changes when a container gets a record.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Records the present nodes of a container's devices.
    pub(crate) fn record(&self, container: &str, devices: &[Device]) {
        let all: Vec<Given> = devices.iter().map(|device| Given::now(&device.path)).collect();
        let saved = fs::create_dir_all(&self.folder).and_then(|()| {
            atomicfile::write_unsynced(
                &self.folder.join(container),
                &serde_json::to_vec(&all)?,
                atomicfile::PRIVATE,
            )
        });
        match saved {
            Ok(()) => self.changed.send_replace(()),
            Err(error) => tracing::warn!(container, %error, "recording a container's devices failed"),
        }
    }

    /// Accepts the present nodes for a container that is not restarted for them.
    pub fn accept(&self, container: &model::LocalContainer) {
        self.record(&container.id, &HostOptions::of(&container.task).devices);
    }

    pub(crate) fn forget(&self, container: &str) {
        if let Err(error) = atomicfile::remove(&self.folder.join(container)) {
            tracing::warn!(container, %error, "removing the record of a container's devices failed");
        }
    }

    /// Each container whose device has changed, with the device's path. None if no container has devices.
    pub fn compare(&self) -> Option<Vec<(String, String, DeviceChange)>> {
        let files = fs::read_dir(&self.folder).ok()?.flatten();
        let records = files.filter_map(|file| {
            let all: Vec<Given> = serde_json::from_slice(&fs::read(file.path()).ok()?).ok()?;
            Some((file.file_name().into_string().ok()?, all))
        });
        let records: Vec<(String, Vec<Given>)> = records.collect();

        // A stick that another container has under its present name must keep that name.
        let is_claimed = |interface: &UsbInterface| {
            let mut all = records.iter().flat_map(|(_, all)| all);
            all.any(|given| given.interface.as_ref() == Some(interface) && Path::new(&given.path).exists())
        };
        let change = |given: &Given| {
            let now = nodes(&given.path);
            let renamed = given
                .interface
                .clone()
                .filter(|interface| now.is_empty() && interface.is_bound() && !is_claimed(interface));
            let change = renamed
                .map(DeviceChange::Renamed)
                .or_else(|| change_of(&given.nodes, &now))?;
            Some((given.path.clone(), change))
        };

        let changes = records.iter().filter_map(|(container, all)| {
            // Of several changes, a mere reset matters least.
            let (path, change) = all
                .iter()
                .filter_map(change)
                .min_by_key(|(_, change)| *change == DeviceChange::Reset)?;
            Some((container.clone(), path, change))
        });
        (!records.is_empty()).then(|| changes.collect())
    }
}

impl Given {
    fn now(path: &str) -> Self {
        Self {
            path: path.to_owned(),
            nodes: nodes(path),
            interface: UsbInterface::of(Path::new(path)),
        }
    }
}

/// The nodes at a path, or in a folder.
fn nodes(path: &str) -> BTreeMap<String, Identity> {
    let identify = |path: String| {
        let facts = fs::metadata(&path).ok()?;
        let (inode, number) = (facts.ino(), facts.rdev());
        Some((path, Identity { inode, number }))
    };
    oci::device_paths(path).into_iter().filter_map(identify).collect()
}

/// A device counts as back when a node has gone and a new one has come. A restart would not help while it is only gone, and a folder's
/// additional device is no fault.
fn change_of(then: &BTreeMap<String, Identity>, now: &BTreeMap<String, Identity>) -> Option<DeviceChange> {
    let has_lost = then.iter().any(|(path, node)| now.get(path) != Some(node));
    let new: Vec<_> = now
        .iter()
        .filter(|(path, node)| then.get(*path) != Some(*node))
        .collect();
    if !has_lost || new.is_empty() {
        return None;
    }

    let keeps_numbers = new
        .iter()
        .all(|(path, node)| then.get(*path).is_some_and(|old| old.number == node.number));
    Some(if keeps_numbers {
        DeviceChange::Reset
    } else {
        DeviceChange::Renumbered
    })
}

impl UsbInterface {
    /// The interface behind a character device. Links such as those in `/dev/serial/by-id` follow their device by themselves.
    fn of(node: &Path) -> Option<Self> {
        let facts = fs::symlink_metadata(node)
            .ok()
            .filter(|facts| facts.file_type().is_char_device())?;
        let (major, minor) = (
            nix::sys::stat::major(facts.rdev()),
            nix::sys::stat::minor(facts.rdev()),
        );
        let device = fs::canonicalize(format!("/sys/dev/char/{major}:{minor}")).ok()?;

        // A USB device's own node has no interface above it but that of its hub, if any.
        let mut below_device = device
            .ancestors()
            .take_while(|folder| !folder.join("idVendor").exists());
        let folder = below_device.find(|folder| folder.join("bInterfaceNumber").exists())?;
        Some(Self {
            folder: folder.to_owned(),
            modalias: fs::read_to_string(folder.join("modalias")).ok()?,
        })
    }

    /// True if a device of the same kind is in the same port, and has a driver.
    fn is_bound(&self) -> bool {
        let modalias = fs::read_to_string(self.folder.join("modalias"));
        modalias.is_ok_and(|modalias| modalias == self.modalias) && self.folder.join("driver").exists()
    }

    /// Binds its driver again, which gives it the lowest free name. Blocks.
    ///
    /// # Errors
    /// If the device has gone, or its driver refuses.
    pub fn rebind(&self) -> io::Result<()> {
        let driver = fs::canonicalize(self.folder.join("driver"))?;
        let name = self.folder.file_name().unwrap_or_default().as_encoded_bytes();
        fs::write(driver.join("unbind"), name)?;
        fs::write(driver.join("bind"), name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(then: &[(&str, u64, u64)], now: &[(&str, u64, u64)]) -> Option<DeviceChange> {
        let nodes = |all: &[(&str, u64, u64)]| {
            let all = all
                .iter()
                .map(|&(path, inode, number)| (path.to_owned(), Identity { inode, number }));
            all.collect()
        };
        change_of(&nodes(then), &nodes(now))
    }

    #[test]
    fn a_device_counts_once_it_is_back() {
        let then = [("stick", 1, 0)];
        assert_eq!(change(&then, &then), None);
        assert_eq!(change(&then, &[]), None);
        assert_eq!(change(&then, &[("stick", 2, 0)]), Some(DeviceChange::Reset));
        assert_eq!(change(&then, &[("stick", 2, 1)]), Some(DeviceChange::Renumbered));
    }

    #[test]
    fn a_folder_changes_only_when_one_device_replaces_another() {
        let (hub, stick, again) = (("001", 1, 0), ("002", 2, 1), ("003", 3, 2));
        assert_eq!(change(&[hub, stick], &[hub]), None);
        assert_eq!(change(&[hub, stick], &[hub, stick, again]), None);
        assert_eq!(
            change(&[hub, stick], &[hub, again]),
            Some(DeviceChange::Renumbered)
        );
    }

    #[test]
    fn a_board_without_records_has_nothing_to_watch() {
        let folder = tempfile::tempdir().unwrap();
        let given = GivenDevices::new(folder.path());
        assert_eq!(given.compare(), None);

        let link = folder.path().join("stick");
        let path = link.to_str().unwrap().to_owned();
        std::os::unix::fs::symlink("/dev/null", &link).unwrap();
        let device = Device {
            path: path.clone(),
            target: path.clone(),
            access: "rwm".to_owned(),
        };
        given.record("c1", &[device]);
        assert_eq!(given.compare(), Some(Vec::new()));

        fs::remove_file(&link).unwrap();
        std::os::unix::fs::symlink("/dev/zero", &link).unwrap();
        assert_eq!(
            given.compare().unwrap(),
            [("c1".to_owned(), path, DeviceChange::Renumbered)]
        );

        given.forget("c1");
        assert_eq!(given.compare(), None);
    }
}

//! Data disks: disks beside the one that a board starts from. Each board keeps the list of its own, and the store only notes which disk has a volume.

use crate::size_in_words;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// Stands for a board's data partition where a data disk can be named.
pub const CARD: &str = "card";

const PREFIX: &str = "disk-";
const DIGITS: usize = 8;

/// The name of the data disk whose file system has this UUID.
pub fn disk_name(uuid: &str) -> Option<String> {
    Some(format!("{PREFIX}{}", uuid.get(..DIGITS)?)).filter(|name| is_disk_name(name))
}

/// True of a name such as `disk-3f2a9c1b`.
pub fn is_disk_name(name: &str) -> bool {
    let digits = name.strip_prefix(PREFIX).unwrap_or_default();
    digits.len() == DIGITS && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
}

/// The data disk that a folder is on, by its path: `/var/lib/bramble/disks/disk-3f2a9c1b/backups`.
pub fn disk_of_path(path: &str) -> Option<&str> {
    let mut names = path
        .split("/disks/")
        .skip(1)
        .filter_map(|rest| rest.split('/').next());
    names.find(|name| is_disk_name(name))
}

/// A repository's location on a data disk: `home-2:/var/lib/bramble/disks/disk-3f2a9c1b/backups`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskLocation<'a> {
    /// The board's name.
    pub board: &'a str,
    /// The folder in which that board shows its data disks.
    pub disks_folder: &'a str,
    /// The disk's name.
    pub disk: &'a str,
    /// The path on the disk, from its first slash; empty for the disk's top.
    pub path: &'a str,
}

impl<'a> DiskLocation<'a> {
    /// None for a server, and for any other folder of a board.
    pub fn parse(location: &'a str) -> Option<Self> {
        let (board, folder) = location.split_once(':')?;
        if ["rest", "s3", "sftp"].contains(&board) || !folder.starts_with('/') {
            return None;
        }
        let disk = disk_of_path(folder)?;
        let (above, path) = folder.split_once(disk)?;
        Some(Self {
            board,
            disks_folder: above.strip_suffix('/')?,
            disk,
            path,
        })
    }
}

impl std::fmt::Display for DiskLocation<'_> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            out,
            "{}:{}/{}{}",
            self.board, self.disks_folder, self.disk, self.path
        )
    }
}

/// The disks of all boards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct DiskList {
    /// The disks, sorted by board.
    pub disks: Vec<DataDisk>,
    /// The boards that are down, did not answer, or run an older release.
    pub unanswered: Vec<String>,
}

/// A disk that is plugged into a board, or that the board misses.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct DataDisk {
    /// The board's host name.
    pub board: String,
    /// The board's node.
    #[serde(rename = "NodeID")]
    pub node_id: String,
    /// Its name on every board, if Bramble has formatted it.
    pub name: Option<String>,
    /// The kernel's name, such as `sda`; absent if it is not plugged in.
    pub device: Option<String>,
    /// Vendor and model, as the disk reports them.
    pub model: String,
    /// Its serial number, if it reports one.
    pub serial: String,
    /// Its size in bytes.
    pub size: u64,
    /// Its free bytes, while it is in use.
    pub free: Option<u64>,
    /// The folder at which the board shows its files; absent unless the board has taken it into use.
    pub path: Option<String>,
    /// Its state.
    pub state: DiskState,
    /// Why it has failed, or what it is busy with.
    pub message: String,
    /// Its partitions and file systems, in words; empty for a blank disk.
    pub contents: Vec<String>,
    /// Its file systems from which files can be copied into a volume.
    pub readable: Vec<ReadablePartition>,
    /// The volumes that have files on it.
    pub volumes: Vec<String>,
    /// True if it has a backup repository. It then gets only the volumes that users put there.
    pub has_backups: bool,
    /// A digest of this disk and its content, for [`DiskAction::Erase`]; absent if it can't be erased.
    pub consent: Option<String>,
    /// Its health.
    pub health: DiskHealth,
}

/// A file system on a disk that is no data disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ReadablePartition {
    /// The file system's UUID or serial number.
    #[serde(rename = "ID")]
    pub id: String,
    /// The kernel's name, such as `sda1`.
    pub device: String,
    /// Such as `exfat`.
    pub file_system: String,
    /// The file system's label; empty if it has none.
    pub label: String,
    /// Its size in bytes.
    pub size: u64,
}

impl ReadablePartition {
    /// Its label, or else its device.
    pub fn name(&self) -> &str {
        if self.label.is_empty() {
            &self.device
        } else {
            &self.label
        }
    }
}

/// The state of a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum DiskState {
    /// No data disk; Bramble leaves it as it is.
    Unused,
    /// A data disk of another cluster, or one that this cluster has no record of; Bramble leaves it as it is.
    OtherCluster,
    /// Another program has mounted or opened it.
    Mounted,
    /// It has the board's system or state.
    System,
    /// It is mounted as a data disk.
    InUse,
    /// A user has ejected it.
    Ejected,
    /// The board has used it, and it is not plugged in.
    Missing,
    /// It can't be read or mounted, or has stopped working.
    Failed,
    /// It is being read, formatted, checked or unmounted.
    #[default]
    #[serde(other)]
    Busy,
}

/// What is known of a disk's health. Many USB enclosures pass no SMART data on.
#[skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct DiskHealth {
    /// The disk's own verdict.
    pub smart_passed: Option<bool>,
    /// In degrees Celsius.
    pub temperature: Option<u64>,
    /// The used part of an NVMe disk's rated lifetime.
    pub percent_used: Option<u64>,
    /// Sectors that the disk can't read.
    pub bad_sectors: Option<u64>,
    /// Requests that have failed while the disk was in use.
    pub io_errors: u64,
}

/// A user's request about a disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub enum DiskAction {
    /// Formats the disk and uses it, if this is still its [`DataDisk::consent`].
    Erase(String),
    /// Uses an ejected or failed data disk again.
    Use,
    /// Takes over a data disk of another cluster, with its volumes.
    Adopt,
    /// Stops the containers that use the disk, and unmounts it.
    Eject,
    /// Gives up a disk that is missing, ejected or failed.
    Forget,
}

impl DiskState {
    /// For tables and messages.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unused => "unused",
            Self::OtherCluster => "of another cluster",
            Self::Mounted => "mounted",
            Self::System => "system disk",
            Self::InUse => "in use",
            Self::Ejected => "ejected",
            Self::Missing => "missing",
            Self::Failed => "failed",
            Self::Busy => "busy",
        }
    }
}

impl DataDisk {
    /// Its name, or else its device.
    pub fn id(&self) -> &str {
        self.name
            .as_ref()
            .or(self.device.as_ref())
            .map_or("", String::as_str)
    }

    /// True if a user means this disk by a name or a device.
    pub fn is_called(&self, id: &str) -> bool {
        [&self.name, &self.device]
            .iter()
            .any(|own| own.as_deref() == Some(id))
    }

    /// `Samsung T7, 1000 GB`
    pub fn summary(&self) -> String {
        match self.model.as_str() {
            "" => size_in_words(self.size),
            model => format!("{model}, {}", size_in_words(self.size)),
        }
    }
}

impl DiskHealth {
    /// Fewer failed requests may come from a loose cable.
    const MANY_ERRORS: u64 = 10;

    /// The reason to replace the disk, if there is one.
    pub fn problem(&self) -> Option<String> {
        match (self.bad_sectors, self.percent_used) {
            _ if self.smart_passed == Some(false) => Some("SMART predicts its failure".to_owned()),
            (Some(sectors @ 1..), _) => Some(format!("{sectors} unreadable sectors")),
            (_, Some(percent @ 100..)) => Some(format!("{percent} % of its lifetime used")),
            _ if self.io_errors >= Self::MANY_ERRORS => Some(format!("{} I/O errors", self.io_errors)),
            _ => None,
        }
    }

    /// `good, 41 °C`
    pub fn summary(&self) -> String {
        let usual = if self.smart_passed.is_some() {
            "good"
        } else {
            "no SMART data"
        };
        let mut text = self.problem().unwrap_or_else(|| usual.to_owned());
        if (1..Self::MANY_ERRORS).contains(&self.io_errors) {
            text += &format!(", {} I/O errors", self.io_errors);
        }
        if let Some(degrees) = self.temperature {
            text += &format!(", {degrees} °C");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_boards_data_disk_is_a_disk_location() {
        for path in ["", "/backups"] {
            let text = format!("home-2:/var/lib/bramble/disks/disk-3f2a9c1b{path}");
            let location = DiskLocation::parse(&text).unwrap();
            assert_eq!((location.disk, location.path), ("disk-3f2a9c1b", path));
            assert_eq!(location.to_string(), text);
        }
        for other in [
            "home-2:/mnt/usb/backups",
            "sftp:nas:/disks/disk-3f2a9c1b",
            "sftp://nas//disks/disk-3f2a9c1b",
            "rest:http://nas/disks/disk-3f2a9c1b",
        ] {
            assert_eq!(DiskLocation::parse(other), None, "{other}");
        }
    }

    #[test]
    fn a_disks_name_is_never_a_path() {
        assert_eq!(disk_name("3f2a9c1b-0000-4000").as_deref(), Some("disk-3f2a9c1b"));
        for uuid in ["", "3f2a", "../../..", "3F2A-9C1B", "3f2a9c1ä"] {
            assert_eq!(disk_name(uuid), None, "{uuid}");
        }
    }
}

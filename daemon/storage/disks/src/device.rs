//! A disk as sysfs shows it. Nothing here reads the disk itself.

use nix::fcntl::OFlag;
use nix::sys::stat::{major, minor};
use std::fs::File;
use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// The unit of sysfs, whatever the disk's sectors are.
const SECTOR: u64 = 512;
/// SCSI, SATA and USB disks, NVMe disks, and those of virtual machines.
const KINDS: [&str; 3] = ["sd", "nvme", "vd"];
const BLOCK: &str = "sys/block";

/// A disk from the moment it is plugged in until it is pulled.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Device {
    /// The kernel's name, such as `sda`.
    pub name: String,
    /// The kernel counts the disks that it has seen since the boot, as it reuses names.
    pub sequence: String,
    pub size: u64,
    root: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Partition {
    pub number: u64,
    pub name: String,
    pub size: u64,
}

/// The counters of a disk's requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Activity {
    pub completed: u64,
    pub in_flight: u64,
    pub sectors_written: u64,
    /// Commands that ended with a status other than good. Only SCSI counts them, which USB disks speak.
    pub errors: u64,
}

fn text(path: &Path) -> String {
    printable(&String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()))
}

/// A disk's own text, without what would control a terminal.
pub(crate) fn printable(text: &str) -> String {
    text.replace(char::is_control, " ").trim().to_owned()
}

fn size(folder: &Path) -> u64 {
    text(&folder.join("size"))
        .parse::<u64>()
        .unwrap_or(0)
        .saturating_mul(SECTOR)
}

fn names(folder: &Path) -> impl Iterator<Item = String> + use<> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok())
}

impl Device {
    /// The disks below a root. Loop devices count only in a tree that a test has made, which lists just that board's devices.
    pub fn all(root: &Path) -> Vec<Self> {
        let is_made_up = root
            .join(BLOCK)
            .canonicalize()
            .is_ok_and(|real| !real.starts_with("/sys"));
        let is_disk = |name: &String| {
            KINDS.iter().any(|kind| name.starts_with(kind)) || is_made_up && name.starts_with("loop")
        };
        names(&root.join(BLOCK))
            .filter(is_disk)
            .filter_map(|name| Self::read(root, name))
            .collect()
    }

    fn read(root: &Path, name: String) -> Option<Self> {
        let folder = root.join(BLOCK).join(&name);
        let device = Self {
            name,
            sequence: text(&folder.join("diskseq")),
            size: size(&folder),
            root: root.to_owned(),
        };
        // An empty card reader has no size, and a path to an NVMe disk has no node.
        (device.size > 0 && root.join("dev").join(&device.name).exists()).then_some(device)
    }

    pub fn is_present(&self) -> bool {
        Self::read(&self.root, self.name.clone()).as_ref() == Some(self)
    }

    /// Tells this disk from any that was or will be plugged in.
    pub fn plug(&self) -> String {
        let boot = text(Path::new("/proc/sys/kernel/random/boot_id"));
        format!("{boot} {} {}", self.name, self.sequence)
    }

    fn folder(&self) -> PathBuf {
        self.root.join(BLOCK).join(&self.name)
    }

    fn attribute(&self, path: &str) -> String {
        text(&self.folder().join(path))
    }

    pub fn model(&self) -> String {
        let vendor = Some(self.attribute("device/vendor"))
            .filter(|vendor| vendor != "ATA" && !vendor.starts_with("0x"));
        printable(&format!(
            "{} {}",
            vendor.unwrap_or_default(),
            self.attribute("device/model")
        ))
    }

    /// The serial number of the disk, or of its USB enclosure.
    pub fn serial(&self) -> String {
        let device = self.folder().join("device").canonicalize().unwrap_or_default();
        // Above a SCSI device are its target, its host, the USB interface and the USB device.
        let folders = device
            .ancestors()
            .step_by(4)
            .take(2)
            .filter(|folder| folder.is_absolute());
        let mut serials = folders.map(|folder| text(&folder.join("serial")));
        serials.find(|serial| !serial.is_empty()).unwrap_or_default()
    }

    pub fn partitions(&self) -> Vec<Partition> {
        let partition = |name: String| {
            let folder = self.folder().join(&name);
            let (number, size) = (text(&folder.join("partition")).parse().ok()?, size(&folder));
            Some(Partition { number, name, size })
        };
        let own = names(&self.folder()).filter(|name| name.starts_with(&self.name));
        let mut all: Vec<Partition> = own.filter_map(partition).collect();
        all.sort();
        all
    }

    /// The node of the disk or of one of its partitions.
    pub fn node(&self, name: &str) -> String {
        let path = self.root.join("dev").join(name);
        path.canonicalize().unwrap_or(path).display().to_string()
    }

    pub fn path(&self) -> String {
        self.node(&self.name)
    }

    /// True if the disk or one of its partitions has this `major:minor`.
    pub fn has_number(&self, number: &str) -> bool {
        let is_it = |partition: &Partition| self.attribute(&format!("{}/dev", partition.name)) == number;
        self.attribute("dev") == number || self.partitions().iter().any(is_it)
    }

    /// True if a folder is on this disk.
    pub fn has(&self, folder: &Path) -> bool {
        let number = folder.metadata().map(|facts| facts.dev());
        number.is_ok_and(|number| self.has_number(&format!("{}:{}", major(number), minor(number))))
    }

    /// Opens the disk for this process alone. The kernel refuses that while any part of it is mounted in any namespace, is swap space, or belongs to
    /// a RAID or a mapped device.
    pub fn open_exclusively(&self, write: bool) -> io::Result<File> {
        File::options()
            .read(true)
            .write(write)
            .custom_flags(OFlag::O_EXCL.bits())
            .open(self.path())
    }

    pub fn is_claimed(&self) -> bool {
        self.open_exclusively(false)
            .is_err_and(|error| error.kind() == io::ErrorKind::ResourceBusy)
    }

    /// The errors that the disk's mounted ext4 file system has noted since its last check.
    pub fn file_system_errors(&self) -> u64 {
        let count = |partition: &Partition| {
            text(
                &Path::new("/sys/fs/ext4")
                    .join(&partition.name)
                    .join("errors_count"),
            )
            .parse()
            .ok()
        };
        self.partitions().iter().find_map(count).unwrap_or(0)
    }

    pub fn activity(&self) -> Activity {
        let stat = self.attribute("stat");
        let field = |at| {
            stat.split_whitespace()
                .nth(at)
                .and_then(|field| field.parse::<u64>().ok())
                .unwrap_or(0)
        };
        let errors = self.attribute("device/ioerr_cnt");
        Activity {
            // Reads, writes, discards and flushes.
            completed: [0, 4, 11, 15].into_iter().map(field).fold(0, u64::wrapping_add),
            in_flight: field(8),
            sectors_written: field(6),
            errors: u64::from_str_radix(errors.trim_start_matches("0x"), 16).unwrap_or(0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_disks_with_a_medium_and_a_node_below_the_root_are_found() {
        let root = tempfile::tempdir().unwrap();
        let put = |path: String, content: &str| {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, content).unwrap();
        };
        for (name, sectors) in [
            ("sda", "7814037168\n"),
            ("sdb", "0"),
            ("mmcblk0", "8"),
            ("drbd7", "8"),
            ("zram0", "8"),
        ] {
            put(format!("{BLOCK}/{name}/size"), sectors);
            put(format!("dev/{name}"), "");
        }
        put(format!("{BLOCK}/vda/size"), "8");
        put(format!("{BLOCK}/sda/device/model"), "T7\x1b[2J  \n");
        let [disk] = &*Device::all(root.path()) else {
            panic!("there is one disk")
        };
        assert_eq!(
            (disk.size, disk.model()),
            (4_000_787_030_016, "T7 [2J".to_owned())
        );
        assert!(disk.is_present());
        put(format!("{BLOCK}/sda/diskseq"), "2");
        assert!(!disk.is_present());
    }
}

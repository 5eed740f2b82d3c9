//! Disks that tests plug into boards.
//!
//! All boards share this machine's kernel and `/dev`. A daemon looks for disks only below [`Board::hardware`], so it sees the loop devices that were
//! plugged into its board, and none of this machine's disks.

use std::{
    fs::{self, File},
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{Board, Lab, command::run};

/// A disk in a sparse file. Its loop device goes away with this value and its last mount, also if the test is killed.
#[derive(Debug)]
pub struct LoopDisk {
    /// The kernel's name, such as `loop7`.
    pub name: String,
    /// The file with its blocks.
    pub file: PathBuf,
    _open: File,
}

/// Creates a sparse file in a lab's folder. With `photos`, it has a partition with somebody's files, on FAT with the label `PHOTOS`.
///
/// # Errors
/// When the file cannot be made.
pub fn image(lab: &Lab, name: &str, megabytes: u64, photos: bool) -> Result<PathBuf> {
    const FILL: &str = r#"echo 'start=2048, type=c' | sfdisk --quiet "$1" && mformat -i "$1@@1M" -v PHOTOS -T 100000 :: &&
        mcopy -i "$1@@1M" /etc/passwd ::first.jpg"#;
    let file = lab.name().dir().join(format!("{name}.disk"));
    File::create(&file)?.set_len(megabytes << 20)?;
    if photos {
        run(Command::new("sh").args(["-c", FILL, "sh"]).arg(&file)).ok()?;
    }
    Ok(file)
}

impl LoopDisk {
    /// Makes a disk of a file from [`image`].
    ///
    /// # Errors
    /// When there is no loop device.
    pub fn new(file: PathBuf) -> Result<Self> {
        let node = run(Command::new("losetup")
            .args(["--find", "--show", "--partscan"])
            .arg(&file))
        .ok()?;
        let node = node.trim();
        let open = File::open(node);
        // The kernel defers this while the device is open.
        run(Command::new("losetup").args(["--detach", node])).ok()?;
        // For a kernel that can't read partition tables. It fails for a blank disk.
        let _ = run(Command::new("partx").args(["--update", node]));
        let name = node.trim_start_matches("/dev/").to_owned();
        Ok(Self {
            name,
            file,
            _open: open?,
        })
    }

    /// The paths below the root by which a daemon finds the disk. The entry of sysfs is last.
    fn paths(&self) -> [String; 3] {
        let name = &self.name;
        [
            format!("dev/{name}"),
            format!("dev/{name}p1"),
            format!("sys/block/{name}"),
        ]
    }

    /// Has the kernel tell all daemons to look again.
    fn announce(&self) -> Result<()> {
        Ok(fs::write(format!("/sys/block/{}/uevent", self.name), "change")?)
    }
}

impl Board {
    /// Plugs a disk in.
    ///
    /// # Errors
    /// When it is plugged in already.
    pub fn plug(&self, disk: &LoopDisk) -> Result<()> {
        for path in disk.paths() {
            let link = self.hardware().join(&path);
            fs::create_dir_all(link.parent().context("the path has no folder above it")?)?;
            symlink(Path::new("/").join(path), link)?;
        }
        disk.announce()
    }

    /// Takes a disk out of the daemon's sight. Unlike a disk that is pulled, it still takes the writes of what has it mounted.
    ///
    /// # Errors
    /// When it is not plugged in.
    pub fn unplug(&self, disk: &LoopDisk) -> Result<()> {
        for path in disk.paths().iter().rev() {
            fs::remove_file(self.hardware().join(path))?;
        }
        disk.announce()
    }
}

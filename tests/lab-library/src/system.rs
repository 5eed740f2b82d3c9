//! The files by which a daemon knows that its board runs Bramble's image.
//!
//! The daemon then reserves memory for the system, and gives apps volumes in place of folders that the image
//! can't keep.

use std::fs;

use anyhow::{Context, Result};

use crate::Board;

/// A card whose slot A runs, below the board's [`Board::hardware`].
const IMAGE_FILES: [(&str, &str); 4] = [
    ("etc/bramble/release", "VERSION=lab\nCOMPATIBLE=bramble-arm64\n"),
    (
        "boot/firmware/autoboot.txt",
        "[all]\ntryboot_a_b=1\nboot_partition=2\n[tryboot]\nboot_partition=3\n",
    ),
    ("proc/device-tree/chosen/bootloader/partition", "\0\0\0\x02"),
    ("dev/virtio-ports/org.bramble.firmware", ""),
];

impl Board {
    pub(crate) fn write_image_files(&self) -> Result<()> {
        for (path, content) in IMAGE_FILES {
            let path = self.hardware().join(path);
            fs::create_dir_all(path.parent().context("a file without a folder")?)?;
            fs::write(&path, content).with_context(|| format!("cannot write {}", path.display()))?;
        }
        Ok(())
    }

    /// Makes the board a PC or a NAS with its owner's system, from its next start on.
    ///
    /// # Errors
    /// When the board has such a system already.
    pub fn use_own_system(&self) -> Result<()> {
        for (path, _) in IMAGE_FILES {
            let path = self.hardware().join(path);
            fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
        }
        Ok(())
    }
}

//! A small ext4 on a loop device, for tests that run as root.

use std::path::PathBuf;
use std::process::Command;

/// Mounted until the value is dropped.
pub(crate) struct LoopDisk(tempfile::TempDir);

impl LoopDisk {
    pub fn new(mount_options: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let script =
            format!("mkfs.ext4 -q -b 4096 image 32M; mkdir disk; mount -o loop,{mount_options} image disk");
        let made = Command::new("sh")
            .args(["-ec", script.as_str()])
            .current_dir(folder.path())
            .output()
            .unwrap();
        assert!(made.status.success(), "{made:?}");
        Self(folder)
    }

    pub fn path(&self) -> PathBuf {
        self.0.path().join("disk")
    }
}

impl Drop for LoopDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(self.path()).status();
    }
}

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

    /// Zeroes a block of a file behind the file system's back, as a failing card does.
    pub fn zero_block(&self, path: &str, block: u32) {
        let script = format!(
            "umount disk; debugfs -w -R 'zap_block -f {path} {block}' image; mount -o loop image disk"
        );
        let mut shell = Command::new("sh");
        let done = shell
            .args(["-ec", &script])
            .current_dir(self.0.path())
            .output()
            .unwrap();
        assert!(done.status.success(), "{done:?}");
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

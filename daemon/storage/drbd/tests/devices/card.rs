//! A board's data partition: ext4 on a loop device.

use crate::pair::sh;
use std::path::Path;

pub struct Card {
    image: tempfile::NamedTempFile,
    device: String,
    place: String,
}

impl Card {
    pub fn mount(at: &Path) -> Self {
        let image = tempfile::NamedTempFile::new().unwrap();
        let (file, place) = (image.path().display(), at.display().to_string());
        let device = sh(&format!(
            "modprobe loop && mkfs.ext4 -q -b 4096 -E lazy_itable_init=0 {file} 256M >&2 && losetup --find --show {file}"
        ));
        let device = device.trim().to_owned();
        sh(&format!("mount {device} {place}"));
        Self { image, device, place }
    }

    /// The number of commits in the journal of its file system.
    pub fn commits(&self) -> usize {
        let name = self.device.trim_start_matches("/dev/");
        let info = sh(&format!("cat /proc/fs/jbd2/{name}-8/info"));
        info.split_whitespace().next().unwrap().parse().unwrap()
    }

    /// Checks its file system, and mounts it again with nothing in the cache.
    pub fn check(&self) {
        let (file, device, place) = (self.image.path().display(), &self.device, &self.place);
        sh(&format!(
            "umount {place} && e2fsck -fn {file} && mount {device} {place}"
        ));
    }
}

impl Drop for Card {
    fn drop(&mut self) {
        sh(&format!(
            "umount --lazy {}; losetup --detach {}; true",
            self.place, self.device
        ));
    }
}

//! A container that writes numbered records to a volume, synced one by one: a root of its own with busybox.

use crate::pair::sh;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

const WRITE: &str = "n=0; while :; do n=$((n+1)); \
    echo $n | dd of=/data/records oflag=append conv=notrunc,fsync 2>/out/errors && echo $n >>/out/acknowledged; done";

pub struct Container {
    child: Child,
    folder: tempfile::TempDir,
}

impl Container {
    pub fn start(data: &Path) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let out = folder.path().join("out");
        std::fs::create_dir(&out).unwrap();
        let root = folder.path().join("root");
        std::fs::create_dir(&root).unwrap();
        let (out, root, data) = (out.display(), root.display(), data.display());
        let script = format!(
            "mount -t tmpfs root {root} && mkdir {root}/bin {root}/data {root}/out && cp $(command -v busybox) {root}/bin/ && \
             ln -s busybox {root}/bin/sh && ln -s busybox {root}/bin/dd && mount --bind {data} {root}/data && \
             mount --bind {out} {root}/out && exec chroot {root} /bin/sh -c '{WRITE}'"
        );
        let child = Command::new("unshare")
            .args(["--mount", "sh", "-c", &script])
            .spawn()
            .unwrap();
        Self { child, folder }
    }

    fn records(&self) -> PathBuf {
        self.folder.path().join("out/acknowledged")
    }

    /// The number of records that were acknowledged to it.
    pub fn acknowledged(&self) -> usize {
        std::fs::read_to_string(self.records())
            .unwrap_or_default()
            .lines()
            .count()
    }

    pub fn is_alive(&self) -> bool {
        let state = sh(&format!("cat /proc/{}/stat 2>/dev/null || true", self.child.id()));
        state.split_whitespace().nth(2).is_some_and(|state| state != "Z")
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

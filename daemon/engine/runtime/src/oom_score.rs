//! The OOM score adjustment of a container's new processes.
//!
//! crun sets none for `exec`, and crun 1.8 does not set 0. Such processes inherit the shim's, which is -998 under systemd's containerd: the
//! kernel would rather kill the daemon than them.

use crate::cgroup;
use fsutil::threads::run_blocking;
use std::fs;

/// The adjustment that a container's processes are to have.
#[derive(Clone)]
pub(crate) struct OomScore {
    /// The container's control group.
    pub group: String,
    pub adjustment: i64,
}

impl OomScore {
    /// Corrects the container's processes that have their shim's adjustment. `started` is a new process, which may be in a nested control
    /// group, and may have children already.
    pub async fn correct(&self, started: Option<u32>) {
        let score = self.clone();
        // It fails only while the daemon ends.
        let _ = run_blocking(move || score.write(started)).await;
    }

    fn write(&self, started: Option<u32>) -> Option<()> {
        let mut processes = cgroup::members(&self.group);
        let started = started.and_then(|pid| i32::try_from(pid).ok());
        processes.extend(started);
        let mut parents = started.iter().chain(&processes).filter_map(|pid| parent(*pid));
        let shim = parents.find(|parent| !processes.contains(parent))?;
        let inherited = adjustment(shim).filter(|inherited| *inherited != self.adjustment)?;
        for pid in processes {
            if adjustment(pid) == Some(inherited) {
                // It may have ended since.
                let _ = fs::write(format!("/proc/{pid}/oom_score_adj"), self.adjustment.to_string());
            }
        }
        Some(())
    }
}

fn parent(pid: i32) -> Option<i32> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status
        .lines()
        .find_map(|line| line.strip_prefix("PPid:")?.trim().parse().ok())
}

fn adjustment(pid: i32) -> Option<i64> {
    let text = fs::read_to_string(format!("/proc/{pid}/oom_score_adj")).ok()?;
    text.trim().parse().ok()
}

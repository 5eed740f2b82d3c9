//! The OCI runtime that starts containers: crun where it works, as it takes a third of runc's processor time, else runc.
//!
//! The choice is made for each process and is not stored. A shim keeps the runtime that it has started a process with.

use crate::seccomp_cache::SeccompCache;
use crate::versions;
use model::Task;
use oci_spec::runtime::LinuxResources;
use prost_types::Any;
use std::time::Duration;

/// The oldest crun that is used. Older ones may ignore mount options such as `rro`.
const OLDEST: (u32, u32) = (1, 8);
/// The oldest crun that is known to take -1 for "no limit" in control groups of version 1.
const TAKES_NO_LIMIT: (u32, u32) = (1, 21);
/// The highest limits that the kernel takes: of processes, and of processor time in a period, in microseconds.
const MAX_PIDS: i64 = if usize::BITS > 32 { 1 << 22 } else { 1 << 15 };
const MAX_QUOTA: i64 = (1 << 44) - 1;
/// The controllers that are in version 2 on a machine with control groups of both versions. crun refuses to run if there are any.
const HYBRID_CONTROLLERS: &str = "/sys/fs/cgroup/unified/cgroup.controllers";
/// A board that is starting reads programs slowly from its card.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The runtimes of a board.
#[derive(Default)]
pub(crate) struct OciRuntime {
    /// crun's version, if crun is used.
    pub crun: Option<String>,
    pub runc: versions::CachedVersion,
    pub filters: SeccompCache,
}

impl OciRuntime {
    /// Looks for a crun that works on this board.
    pub async fn find() -> Self {
        let Some(version) = versions::of_program("crun", TIMEOUT).await else {
            return Self::default();
        };
        let controllers = tokio::fs::read_to_string(HYBRID_CONTROLLERS).await;
        let obstacle = obstacle(&version, &controllers.unwrap_or_default());
        if let Some(reason) = obstacle {
            tracing::info!(version, reason, "using runc instead of crun");
        }
        Self {
            crun: obstacle.is_none().then_some(version),
            ..Self::default()
        }
    }

    /// Replaces "no limit" by the highest limit where crun would fail on it.
    pub fn adapt(&self, resources: &mut LinuxResources, cgroup_v2: bool) {
        let is_old = |version: &str| crate::oci::major_minor(version) < TAKES_NO_LIMIT;
        if cgroup_v2 || !self.crun.as_deref().is_some_and(is_old) {
            return;
        }
        if let Some(pids) = resources.pids_mut().as_mut().filter(|pids| pids.limit() < 0) {
            pids.set_limit(MAX_PIDS);
        }
        if let Some(cpu) = resources.cpu_mut().as_mut().filter(|cpu| cpu.quota() == Some(-1)) {
            cpu.set_quota(Some(MAX_QUOTA));
        }
    }

    /// The shim's options for a task's process. `docker run --runtime runc` gets runc.
    pub fn options(&self, task: &Task) -> Option<Any> {
        let wants_runc = task.host_config().is_some_and(|host| host.runtime == "runc");
        (self.crun.is_some() && !wants_runc).then(|| Any {
            type_url: containerd::SHIM_OPTIONS.to_owned(),
            value: containerd::shim_options("crun"),
        })
    }
}

fn obstacle(version: &str, hybrid_controllers: &str) -> Option<&'static str> {
    if crate::oci::major_minor(version) < OLDEST {
        return Some("crun is older than 1.8");
    }
    (!hybrid_controllers.trim().is_empty()).then_some("crun does not support hybrid control groups")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crun_is_used_unless_it_is_old_or_control_groups_are_hybrid() {
        for (version, controllers, is_used) in [
            ("1.8.1", "", true),
            ("1.21", "\n", true),
            ("0.17", "", false),
            ("UNKNOWN", "", false),
            ("1.21", "hugetlb\n", false),
        ] {
            assert_eq!(obstacle(version, controllers).is_none(), is_used, "{version}");
        }
    }
}

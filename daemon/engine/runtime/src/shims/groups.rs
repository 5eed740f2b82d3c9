//! The rule for which containers share a shim. Pure.
//!
//! A shim's end kills all its containers, and a shim that waits for one container answers for none. So a container shares a shim only
//! if such a loss costs no more than a restart, and if the container is unlikely to make the shim wait.

use crate::exit_status::ExitStatus;
use model::{RestartCondition, RestartName, ServiceId, Task};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;

/// The shared shims of a board. Each takes about 4 MB.
pub(super) const GROUPS: usize = 3;
/// A tenth of a processor. The runtime starts a process within the container's limit, and the shim waits for the runtime.
const MIN_NANO_CPUS: i64 = 100_000_000;
/// These are on the board's own card or in memory.
const SYSTEM_FOLDERS: [&str; 8] = [
    "/etc",
    "/usr",
    "/lib",
    "/dev",
    "/proc",
    "/sys",
    "/run/docker.sock",
    "/var/run/docker.sock",
];
const QUICK_FAILURE: Duration = Duration::from_secs(60);

/// A container in a shared shim.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Member {
    pub group: usize,
    pub service: ServiceId,
    pub slot: Option<u64>,
}

/// True if a task's container may share a shim. `has_volumes` includes the volumes that only its image asks for.
pub(super) fn may_share(task: &Task, has_volumes: bool) -> bool {
    is_restarted(task) && !has_volumes && !depends_on_folders(task) && !is_throttled(task)
}

fn is_restarted(task: &Task) -> bool {
    if let Some(standalone) = &task.origin.standalone {
        return standalone.restart.name != RestartName::No;
    }
    let policy = task.spec.restart_policy.as_ref();
    !task.is_job() && policy.and_then(|policy| policy.condition) != Some(RestartCondition::None)
}

/// True if a container writes to a folder of the board, or reads a folder that may be on a server or on a disk that is pulled.
fn depends_on_folders(task: &Task) -> bool {
    let is_of_system = |source: &str| {
        !source.contains("..")
            && SYSTEM_FOLDERS
                .iter()
                .any(|folder| Path::new(source).starts_with(folder))
    };
    let containers = task.spec.container_spec.iter();
    let mounts = containers.flat_map(|container| container.mounts.iter().flatten());
    let mut binds = mounts.filter(|mount| mount.kind.as_deref() == Some("bind"));
    binds.any(|mount| mount.read_only != Some(true) || !mount.source.as_deref().is_some_and(is_of_system))
}

/// True if a container's end may have left state in its shim, so that its successor needs a shim of its own. containerd's shim keeps the
/// count of OOM kills by container id, and may leak an inotify instance for a program that fails at once.
pub(super) fn leaves_state(ended: &ExitStatus) -> bool {
    let has_failed = ![0, 128 + 9, 128 + 15].contains(&ended.exit_code);
    ended.out_of_memory || has_failed && ended.lasted() < QUICK_FAILURE
}

fn is_throttled(task: &Task) -> bool {
    let resources = task.spec.resources.as_ref();
    let limit = resources.and_then(|resources| resources.limits.as_ref()?.nano_cpus);
    limit.is_some_and(|nano| (1..MIN_NANO_CPUS).contains(&nano))
}

/// Chooses the group with the fewest replicas of the task's service, and among those the smallest. The task's predecessor in its slot is
/// no replica: it is about to end.
pub(super) fn choose<'a>(task: &Task, members: impl Iterator<Item = &'a Member>) -> Member {
    let mut loads = [(0, 0); GROUPS];
    for member in members {
        if let Some((replicas, all)) = loads.get_mut(member.group) {
            *replicas += usize::from(member.service == task.service_id && member.slot != task.slot);
            *all += 1;
        }
    }
    Member {
        group: (0..GROUPS).min_by_key(|group| loads[*group]).unwrap_or(0),
        service: task.service_id.clone(),
        slot: task.slot,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;
    use std::collections::BTreeSet;

    fn replica(service: &str, slot: u64) -> Task {
        Task {
            service_id: service.into(),
            slot: Some(slot),
            ..Task::default()
        }
    }

    #[test]
    fn only_containers_that_lose_nothing_by_a_restart_share() {
        let mount = |mount| json!({ "Spec": { "ContainerSpec": { "Mounts": [mount] } } });
        let read_only = |source: &str| mount(json!({ "Type": "bind", "Source": source, "ReadOnly": true }));
        let limit = |nano: i64| json!({ "Spec": { "Resources": { "Limits": { "NanoCPUs": nano } } } });
        for (task, shares) in [
            (json!({}), true),
            (mount(json!({ "Type": "tmpfs" })), true),
            (read_only("/etc/localtime"), true),
            (read_only("/mnt/nas"), false),
            (read_only("/etc/../mnt/nas"), false),
            (read_only("/"), false),
            (mount(json!({ "Type": "bind" })), false),
            (
                json!({ "Spec": { "RestartPolicy": { "Condition": "none" } } }),
                false,
            ),
            (json!({ "JobIteration": { "Index": 1 } }), false),
            (limit(0), true),
            (limit(10_000_000), false),
            (limit(500_000_000), true),
        ] {
            let read: Task = serde_json::from_value(task.clone()).unwrap();
            assert_eq!(may_share(&read, false), shares, "{task}");
            assert!(!may_share(&read, true), "{task}");
        }
        for (name, shares) in [(RestartName::No, false), (RestartName::UnlessStopped, true)] {
            let mut task = Task::default();
            task.origin.standalone.get_or_insert_default().restart.name = name;
            assert_eq!(may_share(&task, false), shares);
        }
    }

    #[test]
    fn single_tasks_fill_the_groups_evenly() {
        let mut members = Vec::new();
        for service in 0..4 * GROUPS {
            members.push(choose(&replica(&service.to_string(), 1), members.iter()));
        }
        for group in 0..GROUPS {
            assert_eq!(members.iter().filter(|member| member.group == group).count(), 4);
        }
    }

    proptest! {
        /// Updates make `at_once` successors while their predecessors still run.
        #[test]
        fn replicas_are_never_all_in_one_group(
            others in proptest::collection::vec(0..GROUPS, 0..12),
            replicas in 2..8_u64,
            at_once in 1..8_usize,
        ) {
            let other = |group| Member { group, service: "other".into(), slot: None };
            let mut members: Vec<Member> = others.into_iter().map(other).collect();
            let slots: Vec<u64> = (1..=replicas).collect();
            for update in 0..4 {
                for batch in slots.chunks(at_once) {
                    let mut is_successor = vec![false; members.len()];
                    for slot in batch {
                        members.push(choose(&replica("web", *slot), members.iter()));
                        is_successor.push(true);
                    }
                    let mut is_successor = is_successor.into_iter();
                    members.retain(|member| {
                        is_successor.next() == Some(true) || !member.slot.is_some_and(|slot| batch.contains(&slot))
                    });
                    let web: Vec<&Member> = members.iter().filter(|member| member.slot.is_some()).collect();
                    let groups: BTreeSet<usize> = web.iter().map(|member| member.group).collect();
                    prop_assert!(web.len() < 2 || groups.len() > 1, "update {update}: {web:?}");
                }
            }
        }
    }
}

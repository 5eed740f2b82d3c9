//! Shared shims: which container is in which, and whose turn it is to enter or leave one.
//!
//! containerd starts one shim for all containers with the same group in their annotations. A container's group is also saved in its run
//! folder, for the next daemon. Containers of earlier releases have no such file, and keep their own shims.

mod groups;

use crate::container_files;
use crate::exit_status::ExitStatus;
use groups::{GROUPS, Member};
use model::{ServiceId, Task};
use oci_spec::runtime::Spec;
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::path::Path;
use std::sync::Arc;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

const ANNOTATION: &str = "io.containerd.runc.v2.group";
const FILE: &str = "shim.json";
/// The services that are remembered as troubled.
const MAX_TROUBLED: usize = 256;

/// The shared shims of a board.
#[derive(Default)]
pub(crate) struct Shims {
    containers: Mutex<HashMap<String, Entry>>,
    /// Services and standalone containers that get shims of their own, the latest first.
    troubled: Mutex<VecDeque<ServiceId>>,
    locks: [Arc<AsyncMutex<()>>; GROUPS],
}

struct Entry {
    member: Member,
    /// An ended container stays until its task leaves the history, and is no load on its shim.
    has_ended: bool,
}

impl Shims {
    /// Reads what earlier daemons have saved. `run` and `state` hold the containers' run folders and lasting folders. Blocks.
    pub fn load(run: &Path, state: &Path) -> Self {
        let folders = std::fs::read_dir(run).into_iter().flatten().flatten();
        let containers = folders.filter_map(|folder| {
            let member = container_files::read(&folder.path().join(FILE)).ok()??;
            let id = folder.file_name().into_string().ok()?;
            let has_ended = ExitStatus::exists(&state.join(&id));
            Some((id, Entry { member, has_ended }))
        });
        Self {
            containers: Mutex::new(containers.collect()),
            ..Self::default()
        }
    }

    /// Chooses the shim of a container that has no process, and names it in the container's spec. `hung`: the containers that hang.
    pub fn assign(&self, id: &str, task: &Task, has_volumes: bool, hung: &BTreeSet<String>, spec: &mut Spec) {
        let mut containers = self.containers.lock();
        containers.remove(id);
        // Also for a shim of its own: a user's annotation must not choose a shim.
        let mut name = id.to_owned();
        let active = containers.values().filter(|entry| !entry.has_ended);
        let member = groups::choose(task, active.map(|entry| &entry.member));
        let mut stuck = hung.iter().filter_map(|id| containers.get(id));
        if groups::may_share(task, has_volumes)
            && !stuck.any(|entry| entry.member.group == member.group)
            && !self.troubled.lock().contains(&task.service_id)
        {
            name = format!("shared-{}", member.group);
            let has_ended = false;
            containers.insert(id.to_owned(), Entry { member, has_ended });
        }
        let annotations = spec.annotations_mut().get_or_insert_default();
        annotations.insert(ANNOTATION.to_owned(), name);
    }

    /// Takes the end of a container's process into account for its successors.
    pub fn note_exit(&self, task: &Task, ended: &ExitStatus) {
        let mut troubled = self.troubled.lock();
        if groups::leaves_state(ended) && !troubled.contains(&task.service_id) {
            troubled.truncate(MAX_TROUBLED - 1);
            troubled.push_front(task.service_id.clone());
        }
    }

    /// Saves a container's group in its run folder. Blocks.
    pub fn save(&self, id: &str, run: &Path) -> std::io::Result<()> {
        let member = self.containers.lock().get(id).map(|entry| entry.member.clone());
        match member {
            Some(member) => std::fs::write(run.join(FILE), serde_json::to_vec(&member)?),
            None => atomicfile::remove(&run.join(FILE)),
        }
    }

    /// Locks a container's shim, for the creation of its process; `None` if the shim is not shared.
    ///
    /// containerd has two races: concurrent first containers each start a shim at the same socket, and a container may connect to a shim that
    /// is exiting with its last container.
    pub async fn enter(&self, id: &str) -> Option<OwnedMutexGuard<()>> {
        self.lock(id, false).await
    }

    /// The same, for the deletion of its process.
    pub async fn leave(&self, id: &str) -> Option<OwnedMutexGuard<()>> {
        self.lock(id, true).await
    }

    async fn lock(&self, id: &str, has_ended: bool) -> Option<OwnedMutexGuard<()>> {
        let group = {
            let mut containers = self.containers.lock();
            let entry = containers.get_mut(id)?;
            entry.has_ended = has_ended;
            entry.member.group
        };
        Some(self.locks.get(group)?.clone().lock_owned().await)
    }

    /// Forgets a container that is removed.
    pub fn forget(&self, id: &str) {
        self.containers.lock().remove(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    fn assign(shims: &Shims, id: &str, has_volumes: bool) -> String {
        let (mut spec, hung) = (Spec::default(), ["hung".to_owned()].into());
        spec.set_annotations(Some([(ANNOTATION.to_owned(), "shared-0".to_owned())].into()));
        shims.assign(id, &Task::default(), has_volumes, &hung, &mut spec);
        spec.annotations().as_ref().unwrap()[ANNOTATION].clone()
    }

    #[test]
    fn no_container_enters_a_shim_that_hangs_or_that_its_failure_may_have_left_state_in() {
        let shims = Shims::default();
        let assigned = ["hung", "b", "c", "d"].map(|id| assign(&shims, id, false));
        assert_eq!(assigned, ["shared-0", "shared-1", "shared-2", "d"]);
        shims.forget("hung");
        for (exit_code, shim) in [(143, "shared-0"), (1, "e")] {
            let ended =
                serde_json::from_value(serde_json::json!({ "exit_code": exit_code, "out_of_memory": false }));
            shims.note_exit(&Task::default(), &ended.unwrap());
            assert_eq!(assign(&shims, "e", false), shim);
        }
    }

    #[tokio::test]
    async fn the_next_daemon_knows_the_groups_and_counts_no_ended_container() {
        let (run, state) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let shims = Shims::default();
        for (id, has_volumes, group) in [
            ("a", false, "shared-0"),
            ("b", false, "shared-1"),
            ("db", true, "db"),
        ] {
            assert_eq!(assign(&shims, id, has_volumes), group);
            std::fs::create_dir(run.path().join(id)).unwrap();
            shims.save(id, &run.path().join(id)).unwrap();
        }
        let shims = Shims::load(run.path(), state.path());
        assert_eq!(assign(&shims, "c", false), "shared-2");
        assert!(shims.enter("db").await.is_none());

        let leaving = shims.leave("b").await;
        assert_eq!(assign(&shims, "d", false), "shared-1");
        assert!(shims.enter("d").now_or_never().is_none());
        assert!(shims.enter("a").now_or_never().is_some());
        drop(leaving);
        assert!(shims.enter("d").await.is_some());
    }
}

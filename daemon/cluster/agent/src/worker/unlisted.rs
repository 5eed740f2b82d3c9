//! Standalone containers that the managers don't list, although nobody has removed them.
//!
//! Managers list a standalone container until its board has ended it. If they don't, their store is older than the container: the card of the only
//! manager was set back to a backup, or the cluster was restored from one while this board was on. What was written in the container is nowhere
//! else, so it stays, and the session offers it to the leader until that lists it again.
//!
//! So a container that was removed would come back if its board forgot that. Managers learn of its end when the card has a note of it.

use super::Worker;
use crate::task::is_held_back;
use model::{Task, TaskId, TaskState, TaskStatus};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use tokio::sync::watch;

/// True if a task is a standalone container that nobody has told to end. `state`: how far it came.
fn is_kept(task: &Task, state: TaskState) -> bool {
    task.is_standalone() && task.desired_state < TaskState::Shutdown && !state.is_final()
}

impl Worker {
    /// The newest statuses, as far as managers may know them.
    pub(crate) fn reportable(&self) -> BTreeMap<TaskId, TaskStatus> {
        let fault = self.state.fault.borrow().clone();
        let entries = self.state.lock();
        let told = entries.iter().filter(|(_, entry)| {
            let assigned = entry.assigned.borrow();
            let held_back = |task: &Task| is_held_back(task, entry.status.state, fault.as_ref());
            !assigned.as_ref().is_some_and(held_back)
        });
        told.map(|(id, entry)| (id.clone(), entry.status.clone()))
            .collect()
    }

    /// The standalone containers that stay here although the managers don't list them, each with its name and the leader's reason once it has
    /// refused to.
    pub fn unlisted(&self) -> watch::Receiver<BTreeMap<TaskId, Option<String>>> {
        self.state.unlisted.subscribe()
    }

    /// Their tasks.
    pub(crate) fn unlisted_tasks(&self) -> Vec<Task> {
        let all = self.tasks();
        let unlisted = self.state.unlisted.borrow();
        let tasks = all.into_iter().filter(|task| unlisted.contains_key(&task.id));
        tasks.collect()
    }

    /// Notes why the leader doesn't list one of them.
    pub(crate) fn explain_unlisted(&self, id: &TaskId, why: Option<String>) {
        self.state
            .unlisted
            .send_if_modified(|unlisted| match unlisted.get_mut(id) {
                Some(known) if *known != why => {
                    *known = why;
                    true
                }
                _ => false,
            });
    }

    /// Takes from `gone`, the tasks that the managers don't list any more, those that stay. `listed`: tasks that they list.
    pub(super) fn keep_unlisted(&self, listed: &[Task], gone: &mut BTreeSet<TaskId>) {
        let mut kept = BTreeMap::new();
        {
            let entries = self.state.lock();
            for id in gone.iter() {
                let Some(entry) = entries.get(id) else { continue };
                let assigned = entry.assigned.borrow();
                if let Some(task) = assigned.as_ref().filter(|task| is_kept(task, entry.status.state)) {
                    kept.insert(id.clone(), task.name());
                }
            }
        }
        gone.retain(|id| !kept.contains_key(id));
        let is_news = self.state.unlisted.send_if_modified(|unlisted| {
            let before = unlisted.len();
            unlisted.retain(|id, _| !gone.contains(id) && !listed.iter().any(|task| task.id == *id));
            let mut is_news = unlisted.len() < before;
            for (id, container) in kept {
                if let Entry::Vacant(new) = unlisted.entry(id) {
                    tracing::warn!(task = %new.key(), %container, "keeping a container that the managers don't know and have not removed");
                    new.insert(None);
                    is_news = true;
                }
            }
            is_news
        });
        if is_news {
            self.state.touch();
        }
    }
}

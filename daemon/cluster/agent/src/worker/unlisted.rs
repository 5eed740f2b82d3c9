//! Standalone containers that the managers don't list, although they were never removed.
//!
//! Managers list a standalone container until its board has stopped it. If they don't, their store predates the container: the only
//! manager's card or the cluster was restored from a backup while this board was running. The container's data exists nowhere else, so
//! it is kept, and the session offers it to the leader until it is listed again.
//!
//! A removed container would therefore come back if its board forgot the removal. So managers only learn of its end once that is
//! recorded on the card.

use super::Worker;
use crate::task::is_held_back;
use model::{Task, TaskId, TaskState, TaskStatus};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use tokio::sync::watch;

/// True if a task is a standalone container that was never told to stop. `state` is its current state.
fn is_kept(task: &Task, state: TaskState) -> bool {
    task.is_standalone() && task.desired_state < TaskState::Shutdown && !state.is_final()
}

impl Worker {
    /// The latest statuses that may be reported to managers.
    pub(crate) fn reportable(&self) -> BTreeMap<TaskId, TaskStatus> {
        let fault = self.state.fault.borrow().clone();
        let entries = self.state.entries.lock();
        let told = entries.iter().filter(|(_, entry)| {
            let assigned = entry.assigned.borrow();
            let held_back = |task: &Task| is_held_back(task, entry.status.state, fault.as_ref());
            !assigned.as_ref().is_some_and(held_back)
        });
        told.map(|(id, entry)| (id.clone(), entry.status.clone()))
            .collect()
    }

    /// The standalone containers kept here although the managers don't list them, each with its name and the leader's reason once it
    /// has refused to list it.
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

    /// Removes the containers to keep from `gone`, the tasks that the managers no longer list. `listed` are the tasks that they do list.
    pub(super) fn keep_unlisted(&self, listed: &[Task], gone: &mut BTreeSet<TaskId>) {
        let mut kept = BTreeMap::new();
        {
            let entries = self.state.entries.lock();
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

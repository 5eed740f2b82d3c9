//! The task of a standalone container, which managers change while the container is there. Pure.

use model::Task;
use std::sync::Arc;

/// The task as it is wanted, and as it was when a change took effect last.
pub(super) struct AssignedTask {
    newest: Arc<Task>,
    in_effect: Arc<Task>,
}

impl AssignedTask {
    pub fn new(task: Task) -> Self {
        let newest = Arc::new(task);
        Self {
            in_effect: newest.clone(),
            newest,
        }
    }

    /// The task as it is wanted.
    pub fn newest(&self) -> Arc<Task> {
        self.newest.clone()
    }

    /// Takes a changed task. Returns the one in effect, which tells what is to be done: a change may have failed halfway, and is tried again.
    pub fn change(&mut self, task: &Task) -> Arc<Task> {
        self.newest = Arc::new(task.clone());
        self.in_effect.clone()
    }

    /// Notes that a changed task is in effect.
    pub fn confirm(&mut self, task: &Arc<Task>) {
        self.in_effect = task.clone();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// New limits of a container would have no effect.
    #[test]
    fn a_change_that_failed_is_one_again_at_the_next_try() {
        let task = |slot| Task {
            slot: Some(slot),
            ..Task::default()
        };
        let mut assigned = AssignedTask::new(task(1));
        for _ in 0..2 {
            assert_eq!(*assigned.change(&task(2)), task(1));
        }
        assigned.confirm(&assigned.newest());
        assert_eq!(*assigned.change(&task(3)), task(2));
        assert_eq!(*assigned.newest(), task(3));
    }
}

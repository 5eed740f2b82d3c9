//! Tasks whose containers have no process for a while, because their volumes go elsewhere. Managers still see these tasks as running.
//!
//! ```text
//!  ending ── the process has ended, and the task waits ──→ held ──→ over: started again, or ended
//! ```
//! The containers' folders have notes of holds: what is held when the daemon ends is started again by the next one.

use crate::exit_status::ExitStatus;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::path::Path;
use tokio::sync::watch;

/// The file in a container's folder that says that it is held: the end of its process is not its own.
const NOTE: &str = "held";

/// Notes that a container is held: its process is started again, by the next daemon if this one ends meanwhile.
pub(crate) fn note(folder: &Path) -> std::io::Result<()> {
    std::fs::write(folder.join(NOTE), "")
}

/// True if a container is noted as held.
pub(crate) fn is_noted(folder: &Path) -> bool {
    folder.join(NOTE).exists()
}

/// True of the folder of a container whose process has ended, and is not held.
pub fn has_ended(folder: &Path) -> bool {
    ExitStatus::exists(folder) && !is_noted(folder)
}

/// Removes the note: the next end of the container's process is its own.
pub(crate) fn forget_note(folder: &Path) -> std::io::Result<()> {
    atomicfile::remove(&folder.join(NOTE))
}

/// The stage of a hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hold {
    Ending,
    Held,
    Over { again: bool },
}

/// Holds of services' containers, by their ids.
#[derive(Default)]
pub(crate) struct Holds(Mutex<HashMap<String, watch::Sender<Hold>>>);

impl Holds {
    /// Begins to hold a container.
    pub fn begin(&self, id: &str) -> watch::Receiver<Hold> {
        let (sender, hold) = watch::channel(Hold::Ending);
        self.0.lock().insert(id.to_owned(), sender);
        hold
    }

    /// Lets a container go; `again`: its process is started again.
    pub fn end(&self, id: &str, again: bool) {
        if let Some(hold) = self.0.lock().get(id) {
            hold.send_replace(Hold::Over { again });
        }
    }

    /// True while a container is held.
    pub fn is_held(&self, id: &str) -> bool {
        let all = self.0.lock();
        all.get(id)
            .is_some_and(|hold| matches!(*hold.borrow(), Hold::Ending | Hold::Held))
    }

    /// True if a task waits for the end of its container's hold, and was not ended meanwhile.
    pub fn is_awaited(&self, id: &str) -> bool {
        self.0
            .lock()
            .get(id)
            .is_some_and(|hold| hold.receiver_count() > 0)
    }

    /// Waits for the end of a hold, after that of the container's process. True if that is to be started again; false at once if the container
    /// is not held.
    pub async fn wait(&self, id: &str) -> bool {
        let subscribed = self.0.lock().get(id).map(|hold| {
            hold.send_if_modified(|stage| {
                let is_news = *stage == Hold::Ending;
                if is_news {
                    *stage = Hold::Held;
                }
                is_news
            });
            hold.subscribe()
        });
        let Some(mut hold) = subscribed else {
            return false;
        };
        let over = hold.wait_for(|stage| matches!(stage, Hold::Over { .. })).await;
        over.is_ok_and(|stage| *stage == Hold::Over { again: true })
    }

    /// Forgets a container's last hold. A task that waits for the end of this hold ends, as its process did.
    pub fn forget(&self, id: &str) {
        self.0.lock().remove(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hold_is_noted_until_that_is_forgotten() {
        let folder = tempfile::tempdir().unwrap();
        note(folder.path()).unwrap();
        assert!(is_noted(folder.path()));
        for _ in 0..2 {
            forget_note(folder.path()).unwrap();
            assert!(!is_noted(folder.path()));
        }
    }

    #[tokio::test]
    async fn a_task_waits_from_its_process_end_until_the_hold_is_over() {
        let holds = Holds::default();
        // Nobody holds it: its end is its end.
        assert!(!holds.wait("c1").await);
        let mut hold = holds.begin("c1");
        assert!(holds.is_held("c1"));
        let release = async {
            hold.wait_for(|stage| *stage == Hold::Held).await.unwrap();
            drop(hold);
            assert!(holds.is_awaited("c1"));
            holds.end("c1", true);
        };
        let (again, ()) = tokio::join!(holds.wait("c1"), release);
        assert!(again && !holds.is_held("c1") && !holds.is_awaited("c1"));
        // A start that failed is tried again.
        assert!(holds.wait("c1").await);
        holds.forget("c1");
        assert!(!holds.wait("c1").await);
    }

    #[tokio::test]
    async fn a_process_that_was_not_asked_to_end_is_not_started_again_after_its_end() {
        let holds = Holds::default();
        let mut hold = holds.begin("c1");
        let cancel = async {
            // It ended by itself before anybody could ask it.
            hold.wait_for(|stage| *stage == Hold::Held).await.unwrap();
            holds.forget("c1");
        };
        let (again, ()) = tokio::join!(holds.wait("c1"), cancel);
        assert!(!again && !holds.is_held("c1"));
        assert!(!holds.wait("c1").await);
    }
}

//! The last assignment of a copy's files, recorded on the card: managers restored to an earlier state may not know it.

use super::Driver;
use fsutil::threads::run_blocking;
use model::{CopyState, VolumeAssignment};

impl Driver {
    /// The volume's generation in the last assignment, and whether this copy was up to date; `None` if unknown.
    pub(super) async fn last_assigned(&mut self) -> Option<(u64, bool)> {
        if self.assigned.is_none() {
            let copy = self.copy.clone();
            let read = run_blocking(move || {
                copy.take_back();
                copy.last_assigned()
            });
            self.assigned = read.await.ok();
        }
        self.assigned.flatten()
    }

    /// Records that only this copy is up to date from this generation on, before anything is written that the others lack. The next
    /// assignment says so too, but a power cut may come first.
    pub(super) async fn note_lead(&self, generation: u64) {
        // Not in `self.assigned`: the assignment in force still has the earlier generation, and would be saved over this one.
        let copy = self.copy.clone();
        let noted = run_blocking(move || copy.save_assigned((generation, true))).await;
        if let Ok(Err(error)) = noted {
            tracing::warn!(volume = self.known.name, %error, "recording that a copy is ahead of the others failed");
        }
    }

    pub(super) async fn save_assigned(&mut self, want: &VolumeAssignment) {
        let new = (want.generation, want.state == CopyState::InStep);
        if self.assigned != Some(Some(new)) {
            let copy = self.copy.clone();
            let saved = run_blocking(move || copy.save_assigned(new)).await;
            self.assigned = matches!(saved, Ok(Ok(()))).then_some(Some(new)).or(self.assigned);
        }
    }
}

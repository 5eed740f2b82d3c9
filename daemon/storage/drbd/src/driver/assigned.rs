//! The last assignment that a copy's files belong to, noted on the card: managers that went on with an earlier state may not know it.

use super::Driver;
use fsutil::threads::run_blocking;
use model::{CopyState, VolumeAssignment};

impl Driver {
    /// The volume's generation in the last assignment, and whether this copy had everything; none if that is not known.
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

    /// Notes that this copy alone has everything from this generation on, before anything is written that others lack. The next list says it too,
    /// but managers and this board may lose their power before.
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

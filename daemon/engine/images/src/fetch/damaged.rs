//! Tracks the sources of a layer's archive, and switches to another source if it arrives corrupt.

use super::Fetch;
use crate::content;
use crate::neighbours::{Giver, Neighbour, Origin, Verdict};
use exec::Error;
use std::sync::Arc;

impl Fetch<'_> {
    /// Starts receiving content at an offset. Starting at 0 discards the bytes already here.
    pub(super) async fn begin(
        &self,
        digest: &str,
        giver: Giver<Arc<dyn Neighbour>>,
        have: u64,
        from: u64,
    ) -> Result<(), Error> {
        if from < have {
            content::discard(self.client, digest).await?;
        }
        self.sources.origin(digest, |origin| origin.note(giver, from));
        Ok(())
    }

    /// Discards corrupt content, and logs its source if known. `was_whole`: the last source had all of it.
    ///
    /// # Errors
    /// [`Error::Fatal`] if the registry repeatedly sends corrupt data; other errors if containerd is unavailable.
    pub(super) async fn reject(&self, digest: &str, was_whole: bool) -> Result<(), Error> {
        content::discard(self.client, digest).await?;
        match self.sources.origin(digest, Origin::judge) {
            Verdict::LeaveOut(board) if was_whole => self.sources.damaged(&board, digest),
            Verdict::LeaveOut(board) => {
                tracing::warn!(
                    board = board.name(),
                    digest,
                    "a peer relayed a corrupt layer, possibly as received; trying another source"
                );
                self.sources.leave_out(&board);
            }
            Verdict::Unsure(boards) => {
                let names: Vec<&str> = boards.iter().map(|board| board.name()).collect();
                tracing::warn!(
                    boards = names.join(", "),
                    digest,
                    "a layer assembled from several sources is corrupt, fetching it again from a single source"
                );
            }
            Verdict::GiveUp => {
                return Err(content::corrupt(digest));
            }
        }
        Ok(())
    }
}

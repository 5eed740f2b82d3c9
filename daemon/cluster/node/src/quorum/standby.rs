//! The standby's copy of the store. No manager runs on it: in all else the node is a worker.

use super::{Quorum, files};
use agent::RaftNumbers;
use std::time::Duration;
use store::{OpenError, Store};
use tokio::task::block_in_place;

/// Between two comparisons of the copy with the leader's word. A copy that merely lags has caught up by the second.
const COMPARE_INTERVAL: Duration = Duration::from_secs(10);

impl Quorum {
    /// Begins an empty copy.
    pub(super) async fn begin_copy(&self, raft_id: u64) -> anyhow::Result<()> {
        block_in_place(|| files::remove(&self.node.board.state))?;
        let copy = self.open(raft_id, self.node.address()).await?;
        // Only now: a saved ID without files means a lost copy.
        if let Err(error) = self.membership.update(|saved| saved.standby_id = Some(raft_id)) {
            copy.close().await;
            return Err(error);
        }
        self.serve_copy(copy);
        Ok(())
    }

    /// Opens the copy on the disk. If it is damaged or missing, the leader is asked for a new Raft ID, under which it sends everything again.
    pub(super) async fn open_copy(&self, raft_id: u64) -> anyhow::Result<()> {
        let state = &self.node.board.state;
        if block_in_place(|| store::exists(&files::dir(state)))? {
            match self.open(raft_id, self.node.address()).await {
                Ok(copy) => {
                    self.serve_copy(copy);
                    return Ok(());
                }
                Err(error) if matches!(error.downcast_ref(), Some(OpenError::Corrupt(_))) => {
                    tracing::error!(
                        error = format!("{error:#}"),
                        "removing the standby's damaged copy"
                    );
                    block_in_place(|| files::remove(state))?;
                    let what = "the standby's copy of the store was damaged, and is copied again";
                    block_in_place(|| fsutil::repairs::record(state, what));
                }
                Err(error) => return Err(error),
            }
        }
        self.raft_numbers.send_replace(RaftNumbers {
            open: None,
            lost: Some(raft_id),
        });
        Ok(())
    }

    /// Removes the copy.
    pub(super) async fn remove_copy(&self) -> anyhow::Result<()> {
        tracing::info!("removing the standby's copy of the store");
        self.close().await;
        block_in_place(|| files::remove(&self.node.board.state))?;
        self.membership.update(|saved| saved.standby_id = None)
    }

    fn serve_copy(&self, copy: Store) {
        let raft_id = copy.me().id;
        self.standby.send_replace(Some(copy));
        self.report_raft_number(Some(raft_id));
        tracing::info!(raft_id, "opened the standby's copy of the store");
    }

    /// Returns once the copy has another history than the manager's store: see `controlapi::standby::manager_start`.
    pub(super) async fn copy_diverges(&self) {
        if self.standby.borrow().is_none() {
            return std::future::pending().await;
        }
        let mut differed = false;
        loop {
            tokio::time::sleep(COMPARE_INTERVAL).await;
            let told = {
                let session = self.node.session_state.borrow();
                session.role.filter(|_| session.connected)
            };
            let both = told.zip(self.node.complete_copy());
            let differs =
                both.is_some_and(|(role, view)| role.manager_start != manager::standby::manager_start(&view));
            if differs && differed {
                return;
            }
            differed = differs;
        }
    }

    /// Removes the files of the copy, which then counts as lost.
    pub(super) async fn discard_diverged_copy(&self) {
        let _turn = self.turn().await;
        // A takeover may have had the turn.
        if self.standby.borrow().is_none() {
            return;
        }
        tracing::warn!("the manager's store has another history than this standby's copy: copying it again");
        self.close().await;
        if let Err(error) = block_in_place(|| files::remove(&self.node.board.state)) {
            tracing::warn!(error = format!("{error:#}"), "removing the standby's copy failed");
        }
    }
}

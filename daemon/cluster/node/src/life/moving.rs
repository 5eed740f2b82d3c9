//! Joining a cluster with this board's containers, which keep running as standalone containers of the cluster.
//!
//! ```text
//! a node of the cluster ─→ the leader has adopted all ─→ joining/ is on disk ─→ a member
//!       └ a refusal or a power cut: still outside, with everything; joining again sends it again
//! ```
//! The board's own store has everything until the leader has it. Then the new membership is written beside the old one and takes its
//! place as a whole (`crate::statedir::replacement`): a power cut in the middle is made up for by the next start.

use super::Parts;
use super::outside::invited;
use super::transition::managers;
use crate::command::{Answer, Join, failed};
use crate::joining::{self, containers};
use crate::listening;
use crate::statedir::{SavedMembership, replacement};
use crate::status::LocalNodeState;
use anyhow::Context as _;
use manager::adoption;
use model::errdefs::Error;
use pki::Identity;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::block_in_place;

/// A board that is to go on as a member of the cluster that has adopted what it had.
pub(super) struct Moved {
    /// A second listener for other boards.
    also: Option<Arc<TcpListener>>,
    /// Takes the answer for the user who asked it to join.
    done: Answer,
}

impl Parts {
    /// Lets a cluster adopt this board's containers and networks. On failure the board is unchanged, and the user gets the error.
    pub(super) async fn join_with_containers(&self, join: Join, done: Answer) -> Option<Moved> {
        match Box::pin(self.be_adopted(&join)).await {
            Ok(()) => Some(Moved {
                also: join.also,
                done,
            }),
            Err(error) => {
                let _ = done.send(Err(error));
                None
            }
        }
    }

    async fn be_adopted(&self, join: &Join) -> Result<(), Error> {
        let (credential, addresses) = invited(join).await?;
        let joiner = self.joiner();
        let _turn = self.quorum.turn().await;
        let not_open = || Error::Unavailable("This board's store is being opened: try again".to_owned());
        let withheld = self.quorum.withhold().ok_or_else(not_open)?;
        let manager = withheld.manager().ok_or_else(not_open)?;
        let brought = manager.joining_board();
        let brought = brought.map_err(|refusal| Error::Unavailable(refusal.to_string()))?;
        let offer = adoption::messages(&brought).map_err(|error| failed(error.into()))?;
        let joined = joining::join(&joiner, &credential, join.availability, &addresses).await;
        let joined = joined.map_err(failed)?;
        let inputs = containers::hand_over(&joiner, &joined, &self.node.trust, &offer, &addresses).await;
        inputs.map_err(failed)?;
        if !brought.is_still(&manager.store().view()) {
            return Err(Error::Unavailable(
                "this board's containers or networks changed while it was joining: try again".to_owned(),
            ));
        }
        let saved = SavedMembership {
            member: true,
            managers: managers(&joined),
            listens_also_at: listening::address(join.also.as_ref()),
            ..SavedMembership::default()
        };
        let written = block_in_place(|| replacement::write(&self.node.board.state, &saved, &joined.identity));
        written.map_err(failed)?;
        // Close the old store, which is never read again.
        withheld.close().await;
        Ok(())
    }

    /// Takes on the new membership. The board's tasks are not driven meanwhile, and its store is closed.
    ///
    /// # Errors
    /// If the disk can't be used: the next start goes on with it.
    pub(super) async fn take_on(&self, moved: Moved) -> anyhow::Result<()> {
        let state = &self.node.board.state;
        block_in_place(|| replacement::settle(state))?;
        self.membership.reload()?;
        let identity = block_in_place(|| Identity::load(state, None))?;
        self.session.reset();
        self.credentials.set_lock(None);
        self.credentials
            .show(identity.context("the new certificate is missing")?)
            .await?;
        self.also.replace(moved.also);
        self.status.enter(LocalNodeState::Active);
        tracing::info!(
            node = self.node.id(),
            "joined a cluster with this board's containers and networks"
        );
        let _ = moved.done.send(Ok(()));
        Ok(())
    }
}

//! A board's steps when volumes move: to another board, to another disk, or into a replicated volume.
//!
//! ```text
//!  old board:  measure ─────── send ─────── stop ─────── send ────────┬─ settle
//!  new board:              copy in use               copy at rest ────┘
//! ```
//! The leader commits or undoes the move before the boards settle it. A restore ends with the same step.

mod receive;
mod send;
mod settle;
#[cfg(test)]
mod tests;

use crate::volume_users::{Held, Users};
use crate::{ClusterAccess, Room, VolumeAccess};
use async_trait::async_trait;
use bytes::Bytes;
use containers::Cluster as _;
use fsutil::threads::ThreadPool;
use model::NodeId;
use receive::Staged;
use server::Error;
use server::backend::Stream;
use server::peers::{Target, calls};
use std::time::Duration;

/// The most volumes that are sent or received at once.
const THREADS: usize = 4;
/// The timeout for getting one of those threads.
const THREAD_TIMEOUT: Duration = Duration::from_secs(10);

/// The boards between which volumes move.
#[async_trait]
pub(crate) trait Boards: Send + Sync {
    /// This board's ID, which changes when the board joins another cluster.
    fn own_id(&self) -> NodeId;

    /// Calls [`Transfers::send_changes`] on another board.
    async fn changes(&self, board: &NodeId, volume: &str, has: Bytes) -> Result<Stream<Bytes>, Error>;
}

#[async_trait]
impl Boards for ClusterAccess {
    fn own_id(&self) -> NodeId {
        self.node.id().into()
    }

    async fn changes(&self, board: &NodeId, volume: &str, has: Bytes) -> Result<Stream<Bytes>, Error> {
        let members = self.members().await?;
        let node = members.iter().find(|node| node.id == *board);
        let node = node.ok_or_else(|| Error::not_found(format!("node {board}")))?;

        let peers = self.peers();
        peers
            .call(Target::Node(node), calls::volume_changes(volume, has))
            .await
    }
}

/// Sends, receives and settles a board's volumes.
pub struct Transfers {
    /// This board's name, for messages.
    hostname: String,
    boards: Box<dyn Boards>,
    volumes: VolumeAccess,
    users: Users,
    room: Room,
    /// Copies have their own threads, so that a board that stalls holds up nothing else.
    threads: ThreadPool,
}

impl Transfers {
    pub(crate) fn new(
        hostname: String,
        boards: Box<dyn Boards>,
        volumes: VolumeAccess,
        users: Users,
        room: Room,
    ) -> Self {
        Self {
            hostname,
            boards,
            volumes,
            users,
            room,
            threads: ThreadPool::new("volume transfers", THREADS),
        }
    }
}

/// What the steps of one operation keep in memory until the operation is settled.
#[derive(Default)]
pub(crate) struct Unsettled {
    /// Copies that are not in place yet.
    staged: Vec<Staged>,
    /// Containers that were stopped.
    pub held: Vec<Held>,
}

impl Unsettled {
    pub fn is_empty(&self) -> bool {
        self.staged.is_empty() && self.held.is_empty()
    }
}

//! The store's errors, by what the caller can do.

use model::{DiskFault, NodeId};

/// The store could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The disk can't be read or written. Its content may be intact, and is kept.
    #[error("opening the store on disk: {0}")]
    Disk(DiskFault),
    /// A later release of Bramble wrote it. It stays as it is.
    #[error(
        "the store on disk has format {0}, which was written by a later release of Bramble. Install that release again, or a newer one"
    )]
    Newer(u8),
    /// Raft did not start.
    #[error("starting the store: {0}")]
    Raft(String),
    /// The content is corrupt, or sealed with another key. This manager must rejoin.
    #[error("the store on disk is damaged or sealed with another key: {0}")]
    Corrupt(String),
    /// The store is already open; a store that was just closed may still be.
    #[error("the store on disk is already open")]
    Busy,
    /// An invalid setting.
    #[error("invalid store settings: {0}")]
    Settings(String),
}

/// A transaction was not committed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommitError {
    /// The store has moved on: decide again on the newest view.
    #[error(transparent)]
    Conflict(#[from] state::Conflict),
    /// Another manager leads.
    #[error("this manager is not the leader")]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// No majority answered in time. The transaction may or may not take effect later.
    #[error("no majority of managers answered: the quorum is lost")]
    NoQuorum,
    /// More than an entry may hold.
    #[error("a transaction of {0} bytes is too large")]
    TooLarge(usize),
    /// The store is closed.
    #[error("the store is closed")]
    Stopped,
}

/// There is no linearizable view.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// Another manager leads: ask it.
    #[error("this manager is not the leader")]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// No majority answered in time.
    #[error("no majority of managers answered: the quorum is lost")]
    NoQuorum,
    /// The store is closed.
    #[error("the store is closed")]
    Stopped,
}

/// The quorum was not changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// It would leave the cluster without a quorum.
    #[error("this would lose the quorum: {0}")]
    WouldLoseQuorum(String),
    /// Another manager leads.
    #[error("this manager is not the leader")]
    NotLeader,
    /// No majority answered in time; a retry may succeed.
    #[error("changing the Raft membership failed: {0}")]
    Failed(String),
}

/// A message from another manager was not handled.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandleError {
    /// The message is malformed.
    #[error("malformed Raft message: {0}")]
    Malformed(String),
    /// A piece of a snapshot that could not be written here.
    #[error("writing a snapshot: {0}")]
    Disk(DiskFault),
    /// The store is closed or broken.
    #[error("the store is closed")]
    Stopped,
}

/// A message did not reach another manager, or its answer did not come.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The manager is unreachable, or rejected the message.
    #[error("{0}")]
    Unreachable(String),
    /// The request timed out.
    #[error("the request timed out")]
    Timeout,
}

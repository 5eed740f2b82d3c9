//! The managers' replicated store, by Raft.
//!
//! It has [`Store::view`] (and [`Store::read`], which is linearizable), [`Store::commit`], [`Store::watch`], and changes of membership. No
//! type of the Raft library leaves this crate, which must not know services.
//!
//! ```text
//!  commit ──→ raft ──→ log (disk, sealed, fsync) ──→ majority ──→ apply (state) ──→ watch
//!               └── Transport (given): other managers
//! ```
//! An acknowledged transaction is on the disks of a majority. Everything on disk is sealed with the node's own key. Only entries, votes and
//! snapshots are written, so an idle cluster writes nothing.

mod codec;
mod commit;
mod copy;
mod disk;
mod elections;
mod error;
mod failure;
mod force_new_cluster;
mod heartbeats;
mod leader_contact;
mod link;
mod log;
mod membership;
mod metrics;
mod network;
mod open;
mod options;
mod recent_entries;
mod removed;
mod reply;
mod request;
mod reserve;
mod runtime;
mod seal;
mod snapshot;
mod standby;
mod state_machine;
mod status;
mod store;
mod transport;
mod turns;
mod types;

pub use commit::Committed;
pub use copy::write_copy;
pub use disk::{JOURNAL, NewestFormat, SNAPSHOT_FILES, exists};
pub use error::{CommitError, HandleError, MembershipError, OpenError, TransportError, Unavailable};
pub use force_new_cluster::force_new_cluster;
pub use options::{FAILOVER_TIMEOUT, Options, Timing};
pub use runtime::set_runtime;
pub use seal::Seal;
pub use standby::STANDBY_IDS;
pub use status::{MemberInfo, RaftStatus};
pub use store::{Store, UnansweredCommits};
pub use transport::{Transport, Verb};
pub use types::Member;

#[cfg(test)]
mod tests;

//! A node's agent: its tasks, and its session with the leader.
//!
//! ```text
//!  leader ── session ── worker ── task (one driver each) ── exec::Controller
//!                          │
//!                       storage (disk)
//! ```
//! The [`Worker`] holds the tasks and their newest statuses. Tasks run on without a session. They are also on disk, so a board starts them
//! again after a power cut before any manager answers.
//!
//! This crate must not know containerd, packet filters or Raft: it acts by [`exec::Engine`] and reaches managers by [`Uplink`].

mod clock_sync;
mod connection;
mod interrupted_tasks;
mod logs;
mod network_maps;
mod network_state;
mod node_info;
mod order;
mod predecessors;
mod reachability;
mod retries;
mod session;
mod session_state;
mod storage;
mod suspension;
mod task;
mod worker;
mod worker_state;

pub use clock_sync::{ClockAdvice, ClockOrigin, ClockSync};
pub use connection::{Ended, Uplink, run};
pub use node_info::{LoopCounter, NodeInfo, RaftNumbers};
pub use session_state::SessionState;
pub use storage::StorageError;
pub use worker::{Config, Worker};

#[cfg(test)]
mod tests;

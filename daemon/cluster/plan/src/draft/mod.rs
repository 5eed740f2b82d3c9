//! A leader's plan while it is being made: the store's moment with what nodes have reported since, what each planner changes, and why. At the
//! end it is cut into transactions.
//!
//! ```text
//!  View, Reports ──→ Draft ──(planners change it, writers checks that each keeps to its fields)──→ Plan ── parts ──→ transactions
//!                    ↑   │
//!                  PlanCache: the objects, their indexes, and the subjects that are due
//! ```
//! This module must not know async, clocks, sockets or logs, nor what is decided.

mod address_index;
mod agenda;
mod cache;
mod objects;
mod parts;
mod reason;
mod reports;
mod slot_key;
mod task_index;
pub mod time;
mod writers;

pub use address_index::Holders;
pub use agenda::Subject;
pub use cache::PlanCache;
pub use objects::{Draft, HostState, MAX_NEW_TASKS, running_services, takes_tasks};
pub use parts::{Limits, Part, parts};
pub use reason::{Cause, Reason};
pub use reports::{NodeReport, NodeVolumes, Reports, StepReport, UNREACHABLE_LIMIT};
pub use slot_key::SlotKey;
pub use writers::Planner;

use model::Timestamp;
use state::Transaction;

/// The changes to make, with their reasons.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// To be committed, in [`parts`]; empty if all is as it should be.
    pub changes: Transaction,
    /// The time to plan again though nothing has happened; never, if absent.
    pub wake_at: Option<Timestamp>,
    /// The reasons, in order: one for each decision.
    pub because: Vec<Reason>,
    /// The plan's cost: how often its rules have read a task from a list.
    pub tasks_read: u64,
}

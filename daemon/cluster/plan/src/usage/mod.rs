//! The memory that tasks and apps are expected to need, and the room that boards have for them.
//!
//! ```text
//! boards measure ──▶ UsageReports (the leader's memory) ──▶ usual ──▶ Service::usual_memory (the store)
//!                          └────────────▶ sizes ◀───────────────────────────┘
//!                                           └──▶ Load ──▶ placement, relief, `bramble top`
//! ```
//! A board without plausible figures has no [`Load`]. Rules then count tasks and reservations, as Swarm does.

mod load;
mod overview;
mod reports;
mod sizes;
#[cfg(test)]
mod tests;
pub(crate) mod usual;

pub(crate) use load::load_in_draft;
pub use load::{Load, board_load};
pub use overview::{cluster_usage, volume_bytes};
pub use reports::UsageReports;
pub(crate) use sizes::stored_app_memory;
pub use sizes::{DEFAULT_MEMORY, app_memory, known_memory, service_memory, task_memory};

const MIB: u64 = 1 << 20;
/// A larger figure of memory is absurd. Sums over all tasks of a store stay far below the limit of `i64`.
const MAX_MEMORY: u64 = 1 << 43;

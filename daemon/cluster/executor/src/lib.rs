//! Executes the steps of operations. `plan` names each operation's current step, and decides what follows from its outcome.
//!
//! ```text
//!  Leader ── Runner ── the step, again until it has an outcome ──→ Steps ── Board
//!     ↑                                                              │
//!     └────────────── is this backup step still current? ────────────┘
//! ```
//! This crate must not know what a step does, or how it travels.

mod backup_slot;
mod retries;
mod runner;
mod steps;
mod withdrawal;

pub use backup_slot::BackupSlot;
pub use runner::{Leader, Reporter, Runner};
pub use steps::{Board, StepContext, Steps};

#[cfg(test)]
mod tests;

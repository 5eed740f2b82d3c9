//! The effects of operations. `plan` names the current step of each, and `executor` runs it.
//!
//! ```text
//!  runner: the executor's leader ─┬─ on_leader, backups
//!                                 └─→ steps: the executor's board ── receive, send, followers, import, system, backups
//! ```

mod followers;
mod import;
mod on_leader;
mod receive;
pub mod runner;
mod send;
mod steps;
mod system;

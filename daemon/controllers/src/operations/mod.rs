//! The effects of operations. `plan` names the current step of each, and `executor` runs it.
//!
//! ```text
//!  runner: the executor's leader ─┬─ on_leader, backups
//!                                 └─→ steps ── effects: the executor's board ── followers, import, system,
//!                                                                               transfers, backups
//! ```

mod board_settings;
mod effects;
mod followers;
mod import;
mod on_leader;
pub(crate) mod remote;
pub mod runner;
mod steps;
mod system;
mod system_move;

pub(crate) use effects::Effects;
pub use steps::BoardSteps;
pub use system_move::SystemMove;

//! What boards and the leader report: conditions, alerts, history and usage.

pub mod alert;
pub mod board;
pub(crate) mod checkup;
pub(crate) mod condition;
pub(crate) mod history;
pub(crate) mod last_known;
pub(crate) mod notice;
pub mod ups;
pub mod usage;
pub mod usage_history;

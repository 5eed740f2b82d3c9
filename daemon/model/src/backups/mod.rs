//! Backups: places, snapshots, retention, and the backups that guard updates.

pub(crate) mod app_update;
pub mod backup_key;
pub(crate) mod backup_place;
pub(crate) mod held_snapshots;
pub(crate) mod keep;
pub(crate) mod size_baselines;
pub(crate) mod snapshot;

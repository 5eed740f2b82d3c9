//! Backups: places, snapshots, retention, and the backups that guard updates.

pub(crate) mod app_update;
pub mod backup_key;
pub(crate) mod backup_place;
pub(crate) mod keep;
pub(crate) mod rotten;
pub(crate) mod share_location;
pub(crate) mod snapshot;

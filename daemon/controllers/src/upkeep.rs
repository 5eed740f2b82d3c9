//! Loops that a board runs without a request. Each waits for the inputs that the daemon's list of loops gives it.

pub mod app_stores;
pub mod board_settings;
pub mod clock;
pub mod cluster_events;
pub mod conditions;
pub mod data_disks;
pub mod engine_faults;
pub mod hangs;
pub mod held_containers;
pub mod held_volumes;
pub mod image_checks;
pub mod image_names;
pub mod images_of_copies;
pub mod leftover_volumes;
pub mod memory_pressure;
pub mod moved_volumes;
pub mod name_servers;
pub mod records;
pub mod releases;
pub mod remote;
pub mod reset_devices;
pub mod room;
pub mod route_names;
pub mod shares;
pub mod sign_in;
pub mod time_zone;
pub mod usage_history;

pub use crate::alerts::{addresses as alert_addresses, leader as alerts, leaderless as leaderless_alerts};
pub use crate::operations::runner as operations;

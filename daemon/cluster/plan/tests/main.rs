//! Lives of clusters without boards: plans are made and committed as ever, and the boards are simulated.
//!
//! All files are one program: for each of their own, what they share would be compiled and optimized once more.

#![allow(clippy::unwrap_used, reason = "a test may stop where it finds nonsense")]

mod app_updates;
mod architectures;
mod backups;
mod board_settings;
mod boards;
mod cluster_restores;
mod cost;
mod data_disks;
mod disasters;
mod empty_volumes;
mod ending_leader;
mod fairness;
mod networks;
mod operations;
mod owner;
mod placement;
mod quorum;
mod rehearsals;
mod relief;
mod restarts;
mod restores;
mod saved_folders;
mod saved_shares;
mod scenarios;
mod shares;
mod simulated;
mod simulation;
mod system_updates;
mod turns;
mod updates;
mod volumes;
mod ways_back;
mod whole_apps;

//! Whole clusters in one process, by behaviour.

mod cluster;
mod disk;
mod elections;
mod force_new_cluster;
mod formats;
mod journal;
mod membership;
mod replication;
mod snapshots;

pub use cluster::{TestCluster, TestSeal, create_service, wait_for_service};
pub use replication::create_large;

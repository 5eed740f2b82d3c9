//! Installs an image on all boards of the cluster. `rollout` checks the bundle and the cluster, and `operation` hands the update to the managers.
//! While a board or the bundle is of 97078229, which has no such operation, `by_client` performs the steps through the Engine API.

mod boards;
mod by_client;
mod cluster_info;
mod manifest;
mod operation;
mod releases;
mod rollout;
mod send;
mod source;

pub use boards::{BoardProgress, boards_of};
pub use releases::{latest_release, release_policy};
pub use rollout::{Follower, Options, Plan, Rollout};
pub use source::Source;

//! Installs an image on all boards of the cluster. `rollout` checks the bundle and the cluster, and `operation` hands the update to the managers.
//! Releases before protocol 3 have no such operation, so `by_client` performs the steps through the Engine API: for a member that is too old
//! for its cluster, and for a single board that skips releases.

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

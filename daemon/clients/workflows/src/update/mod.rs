//! Installs an image on all boards of the cluster, one at a time. `step` decides the next step, and `rollout` performs it through the Engine API.

mod cluster_info;
mod manifest;
mod rollout;
mod send;
mod source;
mod step;

pub use rollout::{BoardProgress, Follower, Plan, Rollout};
pub use source::Source;

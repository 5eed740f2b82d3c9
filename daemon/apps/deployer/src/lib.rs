//! The deployments that a board makes itself, with the crate `apps`.
//!
//! | module | work |
//! |---|---|
//! | `uploads` | plans and deploys the compose files that clients send to the API |
//! | [`commits`], [`repositories`] | the leader follows apps' Git repositories |
//! | [`newer_files`] | the leader compares installed apps with the catalog |
//!
//! Every deployment goes through the Engine API, so the leader reviews it like any other.

pub mod commits;
pub mod newer_files;
pub mod repositories;
mod uploads;

pub use uploads::Uploads;

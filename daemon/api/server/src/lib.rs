//! The Docker Engine API over HTTP.
//!
//! Handlers parse a request, ask a [`Backend`] or [`containers::Containers`], and render the answer. Types of `model` have the API's JSON, so
//! most answers are only serialized. This crate must not know the store, Raft or containerd.
//!
//! ```text
//!  socket → version prefix → role (roles) → this board ──→ handler → Backend, Containers
//!                              └─ the leader, or a container's node (peers::proxy)
//! ```

pub mod backend;
mod boards;
mod builds;
mod find;
mod host_access;
pub mod http;
mod in_process;
mod membership;
mod own_client;
pub mod peers;
mod refusal;
mod registry_auth;
pub mod roles;
mod routes;
mod state;
mod unconfirmed_images;

pub use backend::Backend;
pub use builds::Builds;
pub use containers::volume_option;
pub use in_process::Engine;
pub use model::errdefs::Error;
pub use own_client::is_own_client;
pub use peers::Place;
pub use registry_auth::registry_auth;
pub use routes::backups::BACKUP_WORK;
pub use routes::images::images_of;
pub use routes::operations::OPERATIONS;
pub use routes::version::{API_VERSION, MIN_API_VERSION};
pub use routes::{answer, for_client, refusal, router, router_with};
pub use state::containers_of;

#[cfg(test)]
mod tests;

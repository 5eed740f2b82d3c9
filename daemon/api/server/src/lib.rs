//! The Docker Engine API over HTTP.
//!
//! Handlers parse a request, ask a [`Backend`] or [`containers::Containers`], and render the answer. Types of `model` have the API's JSON, so
//! most answers are only serialized. This crate must not know the store, Raft or containerd.
//!
//! ```text
//!  socket → version prefix → role (roles) → this board ──→ handler → Backend, Containers
//!                              └─ the leader, or a container's node (peers::proxy)
//! ```
//!
//! | module | |
//! |---|---|
//! | `routes` | the router and the handlers, by kind of object |
//! | [`roles`] | the role that a route requires |
//! | [`peers`] | requests to other nodes: typed calls, proxying and failover |
//! | [`backend`], `builds` | the traits that the rest of the daemon implements |
//! | `boards` | this board and the others, for [`containers`] |
//! | [`Deployer`] | the reader of compose files, which another crate implements |
//! | `previous_release` | what a board does in place of a leader of the previous release |
//! | `state`, `find`, `headers`, `unconfirmed_images` | state and helpers that handlers share |

pub mod backend;
mod boards;
mod builds;
mod deployer;
mod find;
mod headers;
pub mod peers;
mod previous_release;
pub mod roles;
mod routes;
mod state;
mod unconfirmed_images;

pub use backend::Backend;
pub use builds::Builds;
pub use deployer::Deployer;
pub use headers::registry_auth;
pub use model::errdefs::Error;
pub use peers::Place;
pub use routes::images::images_of;
pub use routes::{answer, for_client, refusal, router, router_with};

#[cfg(test)]
mod tests;

//! The common parts of the Engine API's routes: the [`Backend`] that they ask, the roles of clients, and requests that the leader or another
//! board answers.

pub mod backend;
mod boards;
pub mod builds;
pub mod creations;
pub mod earlier_release;
pub mod engine_client;
pub mod find;
pub mod forward;
pub mod forwarded;
mod host_access;
pub mod leader;
pub mod membership;
mod own_client;
mod refusal;
mod registry_auth;
pub mod roles;
pub mod state;
pub mod unconfirmed_images;

pub use backend::{Backend, Place};
pub use model::errdefs::Error;
pub use own_client::is_own_client;
pub use registry_auth::registry_auth;

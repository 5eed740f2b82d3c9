//! The Docker Engine API over HTTP.
//!
//! Handlers parse a request, ask a [`Backend`] or [`containers::Containers`], and render the answer. Types of `model` have the API's JSON, so
//! most answers are only serialized. This crate must not know the store, Raft or containerd.
//!
//! ```text
//!  socket → version prefix → role (roles) → this board ──→ handler → Backend, Containers
//!                              └─ the leader (forward), or a container's board (container::proxy)
//! ```

mod backups;
mod compressed;
mod container;
mod container_sizes;
pub mod events;
mod fallback;
mod hardware;
mod images;
mod in_process;
mod info;
mod on_node;
mod operations;
mod plugins;
mod portainer_agent;
mod registry;
mod routes;
mod system;
mod updates;
mod usage;
mod version;
mod volumes;

pub use apiserver::builds::Builds;
pub use apiserver::state::containers_of;
pub use apiserver::{Backend, Error, Place, backend, roles};
pub use backups::BACKUP_WORK;
pub use container::standalone_path;
pub use containers::volume_option;
pub use images::{RemovedImages, follow_removed_images, images_of};
pub use in_process::Engine;
pub use operations::{CHANGES, LOCAL_VOLUMES, OPERATIONS, STEPS};
pub use routes::{answer, for_client, refusal, router, router_with};
pub use version::{API_VERSION, MIN_API_VERSION};
pub use volumes::REPLICATED_VOLUMES;

use apiserver::{
    builds, creations, earlier_release, engine_client, forward, forwarded, leader, membership, registry_auth,
    state,
};

#[cfg(test)]
mod tests;

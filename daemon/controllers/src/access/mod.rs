//! What the controllers and the API's adapter both use: the store, the leader, other boards, and this board's volumes and conditions.

mod cluster_store;
pub(crate) mod conditions;
mod data_disks;
pub(crate) mod images_client;
mod images_server;
mod leader;
mod needed_images;
mod peers;
mod references;
mod remote;
mod replicated_volumes;
pub mod updates;
mod volumes;

pub use images_server::ImagesService;
pub use leader::{NOT_A_MANAGER, NoManager};

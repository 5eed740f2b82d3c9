//! Boards share their images and the images' names (`Images` in the rpc crate's proto file).

mod boards;
mod client;
pub mod names;
mod needed;
mod server;

pub use self::server::ImagesService;
pub use boards::boards_that_are_up;
pub(crate) use client::ClusterImages;
pub(crate) use needed::needed_images;

//! Images, their names, and registries.

pub mod distribution;
pub(crate) mod image_name;
pub(crate) mod local_image;
pub(crate) mod push;
pub(crate) mod reference;

//! Safe access to files that images, containers and users wrote: paths that stay inside a root or a volume, the merged layers of a container
//! that does not run, archives that are decompressed and read with a bound, files that are set aside for a while, the table of mounts, free space,
//! the folders of data disks, the system's programs, and threads for blocking work.
//!
//! This crate must not know containers, volumes or images.

pub mod aside;
pub mod compressed;
pub mod data_disks;
pub mod mounts;
pub mod program;
pub mod root;
pub mod rootfs;
pub mod space;
pub mod subpath;
pub mod tar_limit;
pub mod threads;

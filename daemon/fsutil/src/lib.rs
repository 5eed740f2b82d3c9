//! Safe access to files that images, containers and users wrote: paths that stay inside a root or a volume, the files of a volume for users, the merged layers of a container
//! that does not run, archives that are decompressed, read with a bound and unpacked, files that are set aside for a while, the table of mounts, free space,
//! the disks below a folder, the folders of data disks, the ledger of repairs, the system's programs, early writeback, and threads for blocking work.
//!
//! This crate must not know containers, volumes or images.

pub mod aside;
pub mod backing;
pub mod capabilities;
pub mod compressed;
pub mod data_disks;
pub mod file_tree;
pub mod mounts;
pub mod program;
pub mod repairs;
pub mod root;
pub mod rootfs;
pub mod space;
pub mod subpath;
pub mod tar_limit;
pub mod threads;
pub mod unpack;
pub mod writeback;

/// The size of a buffer for bulk data, in bytes. From 128 KiB on, the daemon's allocator maps new pages for each buffer.
pub const PIECE: usize = 112 << 10;

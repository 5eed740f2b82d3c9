//! Backups in restic's format: repositories, and what is saved to them and restored from them.
//!
//! ```text
//!  job ── repository ─┬─ moment ─┬─ save ── source (files that are read) ── selection
//!                     │          ├─ watch, open_files (what has changed since a pass)
//!                     │          └─ changed_blocks (which parts of a file) ── syscalls (all unsafe code)
//!                     ├─ snapshots (listing) ── order (in which they were made), retention (which are old)
//!                     ├─ check, prune ─┬─ damage (files that snapshots have lost)
//!                     │                ├─ append_only (servers that refuse to delete)
//!                     │                └─ index (repairs) ── packs (their format) ── cipher
//!                     ├─ lock: restic's locks, which all of these take
//!                     ├─ key_file: the sealed master key of a new repository
//!                     ├─ restore ── target (paths that stay inside a folder), metadata (owners, modes, times)
//!                     ├─ blobs (reads them for restores and checks) ── trees (their parser)
//!                     └─ storage ─┬─ cache: the metadata that this job and earlier jobs have read
//!                                 ├─ folder: the repository's files on a disk of this board ── server (for other boards)
//!                                 ├─ rest: on another board, or on a server of restic's protocol
//!                                 ├─ s3: in a bucket
//!                                 └─ sftp ── ssh: on a server that people log in to
//!  priority: a job's share of the processors and disks
//!  copy ── source, target, metadata: a folder that another board gets as it is, without a repository
//! ```
//! `rustic_core` has the formats, opens repositories, and prunes. This crate must not know volumes, containers or the cluster.

#![deny(missing_docs)]

mod append_only;
mod blobs;
mod cache;
mod changed_blocks;
mod check;
mod cipher;
pub mod copy;
mod damage;
mod empty_tree;
mod error;
pub mod folder;
mod index;
pub mod job;
mod key_file;
mod kind;
mod lock;
mod metadata;
mod moment;
mod open_files;
mod packs;
mod parallel;
pub mod place;
mod priority;
mod problems;
mod progress;
mod prune;
mod quarantine;
mod relocate;
mod repository;
mod requests;
mod rest;
mod restore;
mod retention;
mod s3;
mod save;
mod selection;
pub mod server;
mod sftp;
mod snapshots;
mod source;
mod ssh;
mod storage;
mod syscalls;
mod target;
mod trees;
mod tries;
mod unfinished;
mod watch;

pub use check::{Checked, Depth};
pub use error::Error;
pub use moment::Moment;
pub use open_files::is_open_for_writing;
pub use progress::Report;
pub use prune::Forgotten;
pub use repository::{Opened, create, open};
pub use restore::{
    Content, Measured, OpenSpare, Restored, Reuse, Shortage, Staged, StagedRestore, StagingState,
};
pub use retention::Retention;
pub use save::{Rot, RotSearch, Saved, Saving};

#[cfg(test)]
mod loop_disk;
#[cfg(test)]
mod tests;

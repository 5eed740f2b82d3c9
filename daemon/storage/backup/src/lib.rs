//! Backups in restic's format: repositories, and what is saved to them and restored from them.
//!
//! ```text
//!  job ── repository ─┬─ save ── source (files that are read)
//!                     ├─ snapshots (listing) ── order (in which they were made)
//!                     ├─ check, prune ─┬─ damage (files that snapshots have lost)
//!                     │                └─ index (repairs) ── packs (their format) ── cipher
//!                     ├─ lock: restic's locks, which all of these take
//!                     ├─ restore ── target (paths that stay inside a folder), metadata (owners, modes, times)
//!                     └─ storage ─┬─ folder: the repository's files on a disk of this board ── server (for other boards)
//!                                 ├─ rest: on another board, or on a server of restic's protocol
//!                                 ├─ s3: in a bucket
//!                                 └─ sftp ── ssh: on a server that people log in to
//!  copy ── source, target, metadata: a folder that another board gets as it is, without a repository
//! ```
//! `rustic_core` does the work between: encryption, deduplication, compression. This crate must not know volumes, containers or the
//! cluster.

#![deny(missing_docs)]

mod check;
mod cipher;
pub mod copy;
mod damage;
mod empty_tree;
mod error;
pub mod folder;
mod index;
pub mod job;
mod kind;
mod lock;
mod metadata;
mod packs;
pub mod place;
mod problems;
mod progress;
mod prune;
mod repository;
mod requests;
mod rest;
mod restore;
mod s3;
mod save;
pub mod server;
mod sftp;
mod snapshots;
mod source;
mod ssh;
mod storage;
mod target;
mod tries;
mod unfinished;

pub use check::{Checked, Depth};
pub use error::Error;
pub use progress::Report;
pub use prune::Forgotten;
pub use repository::{Opened, create, open};
pub use restore::{Content, Restored};
pub use save::{Saved, Saving};
pub use snapshots::Snapshot;

#[cfg(test)]
mod tests;

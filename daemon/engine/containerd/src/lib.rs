//! The connection to containerd, which stores images and runs containers: finds or starts it, and calls it in Bramble's own namespace.
//!
//! ```text
//!  runtime, images ── client (its services) ─┬─ lease (keeps content and snapshots from its garbage collector)
//!                                            ├─ snapshot (unpacked layers, root file systems)
//!                                            ├─ ingest (the files of content, also while it is written)
//!                                            ├─ choice (the machine's containerd or our own)
//!                                            ├─ engine (connecting to it, starting our own)
//!                                            └─ service (its process and its root) ── crashes, databases, root
//! ```
//! Errors that pass by themselves, such as a containerd that is being restarted, are temporary. This crate must not know images or tasks.

mod choice;
mod client;
mod crashes;
pub mod databases;
mod engine;
pub mod ingest;
pub mod lease;
mod root;
mod service;
pub mod snapshot;
mod tasks;
#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use client::{
    CARD_IS_FULL, Client, SNAPSHOTTER, dial, explained, ignore_exists, ignore_not_found, status_error,
};
pub use engine::{Config, connect};
pub use service::Service;
pub use tasks::{SHIM_OPTIONS, shim_options};

#[cfg(test)]
mod tests;

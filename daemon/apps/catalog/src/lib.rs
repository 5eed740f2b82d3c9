//! A board's copies of app stores.
//!
//! ```text
//!  download ──→ archive ──→ import ──→ a copy on the card ──→ queries
//!      └─ signed              ├─ casaos
//!                             └─ sanitize
//! ```
//!
//! An archive is read while it arrives, and never stored or unpacked. A copy is one file with the apps, their icons and an index, named by its
//! digest. Nothing of a copy stays in memory between requests. This crate must not know the cluster's store, or how apps are installed.

mod archive;
mod casaos;
mod copies;
mod copy_writer;
mod download;
mod fetches;
mod import;
mod index;
mod pipe;
mod queries;
mod sanitize;
mod signed;
#[cfg(test)]
mod tests;

pub use copies::Copies;
pub use fetches::{Fetch, Fetches};
pub use queries::Catalog;

/// This daemon's release.
const RELEASE: &str = env!("CARGO_PKG_VERSION");

fn too_large(limit: impl std::fmt::Display) -> std::io::Error {
    std::io::Error::other(format!("the archive is too large: the limit is {limit}"))
}

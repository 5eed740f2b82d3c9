//! Apps whose files come from a catalog, a store or a Git repository: their upstream.

mod base;
mod merge;
mod newest;
mod tags;
#[cfg(test)]
mod tests;

pub use base::{Base, revision_of};
pub(crate) use base::{Original, record_edits, recover};
pub use merge::{Conflict, Edits, Merged, merge};
pub use newest::{Newest, newer_revision, newest};
pub(crate) use tags::downgrade;

//! The cluster's tables: what every manager holds in memory.
//!
//! A [`View`] is one moment of the store. It is made of persistent maps, so a copy costs nothing and readers never wait. It only changes by
//! [`View::apply`] of a [`Transaction`], which holds whole objects and the versions that they were made from. This crate must not know
//! clocks, Raft, or why something changes.
#![deny(missing_docs)]

mod apply;
mod difference;
mod format;
mod kinds;
mod places;
mod settings;
mod size;
mod stream;
mod transaction;
mod view;

pub use apply::Conflict;
pub use difference::changed;
pub use format::Format;
pub use kinds::{Key, Kind, Object, Table};
pub use size::{MAX_TRANSACTION, size, size_up_to};
pub use stream::{read_view, write_view};
pub use transaction::{Change, Transaction};
pub use view::View;

#[cfg(test)]
mod tests;

//! Copying a folder to another board, again and again: after the first time only what has changed is sent. Files are read as for a backup,
//! and written as from one.
//!
//! ```text
//!  known: what the other side has ──→ send ── frames ──→ receive ──→ known, for the next time
//! ```
//! While programs write, a copy is no consistent one. Once they have ended, copies are made until one changes nothing.

mod frames;
mod known;
mod receive;
mod send;

pub use known::Known;
pub use receive::{Received, receive};
pub use send::send;

use std::hash::{DefaultHasher, Hash, Hasher as _};

/// Names something within one copy. Only the side that makes it compares it.
fn hash(value: &(impl Hash + ?Sized)) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod hostile_tests;
#[cfg(test)]
mod tests;

//! What a source sees.

use std::net::SocketAddr;

/// The state and the addresses of one source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// The source's URL, without credentials and options.
    pub source: String,
    /// Whether `addresses` is current.
    pub state: State,
    /// Sorted, unique, and at most [`crate::MAX_ENTRIES`], this board's own included. While the source is away, the last that it gave.
    pub addresses: Vec<SocketAddr>,
    /// A printable sentence for each of the first entries that are invalid or don't resolve.
    pub bad_entries: Vec<String>,
}

/// The state of a source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// The first attempt to read the source has not ended.
    Unread,
    /// The source was read. A store also lists this board.
    Up,
    /// The source can't be used, for this printable reason.
    Away(String),
}

impl Listing {
    /// A listing without entries.
    pub(crate) fn empty(source: String, state: State) -> Self {
        Self {
            source,
            state,
            addresses: Vec::new(),
            bad_entries: Vec::new(),
        }
    }
}

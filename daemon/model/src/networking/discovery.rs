//! What a board's discovery sources see.

use serde::{Deserialize, Serialize};
use std::net::SocketAddr;

/// One source of the card's key `discovery`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct DiscoverySource {
    /// The source's URL, without credentials and options.
    pub source: String,
    /// `unread`, `up` or `unavailable`.
    pub state: String,
    /// Why the source is unavailable.
    pub error: Option<String>,
    /// The addresses; of an unavailable source, the last that it gave.
    pub entries: Vec<DiscoveryEntry>,
    /// A sentence for each of the first entries that are skipped.
    pub bad_entries: Vec<String>,
}

/// An address that a source gave.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct DiscoveryEntry {
    /// The address to try.
    pub address: SocketAddr,
    /// Who answered there, such as `home-2, manager`; none without an answer.
    pub answer: Option<String>,
}

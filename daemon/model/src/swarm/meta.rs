//! The version and the times of every object.

use crate::Timestamp;
use serde::{Deserialize, Serialize};

/// Go's zero time, which stands for no time: clients of Docker's API expect one in any case.
pub const NO_TIME: &str = "0001-01-01T00:00:00Z";

/// A time as Docker's API shows it.
pub fn time_or_none(at: Option<Timestamp>) -> String {
    at.map_or_else(|| NO_TIME.to_owned(), |at| at.to_string())
}

/// An object's version: the store's index at its last change. An update names the version it was made
/// from; if the object has moved on since, it is refused ("update out of sequence").
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Version {
    /// The index of the store's transaction that wrote the object last. Zero is absent, as in Docker's JSON.
    #[serde(skip_serializing_if = "is_zero")]
    pub index: u64,
}

#[allow(clippy::trivially_copy_pass_by_ref)] // serde calls it so.
fn is_zero(index: &u64) -> bool {
    *index == 0
}

/// Version and times, flattened into each object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Meta {
    /// The object's version; written by `state` when a transaction is applied.
    pub version: Version,
    /// The object's creation time.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub created_at: Timestamp,
    /// The time of its last change.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub updated_at: Timestamp,
}

impl Meta {
    /// The meta of an object made at `now`, before its first transaction.
    pub fn new(now: Timestamp) -> Self {
        Self {
            version: Version::default(),
            created_at: now,
            updated_at: now,
        }
    }

    /// True if an object's spec is still what it was at `version`. `since`: the version since which it is as it is, if that is known.
    pub(crate) fn has_spec_of(&self, version: Version, since: Option<Version>) -> bool {
        (since.unwrap_or(self.version)..=self.version).contains(&version)
    }
}

impl Default for Meta {
    fn default() -> Self {
        Self::new(Timestamp::UNIX_EPOCH)
    }
}

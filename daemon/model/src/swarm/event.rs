//! Events, as `docker events` shows them.

use crate::{Labels, Timestamp};

/// Something that happened on a board or in the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// Of a board: `container`, `image`, `network` or `volume`. Of the cluster: `service`, `node`, `secret`, `config` or `network`.
    pub kind: &'static str,
    /// The action: `start`, `exec_create: sh`, `update`.
    pub action: String,
    /// To what.
    pub id: String,
    /// The name, labels and image of that, and what belongs to the action.
    pub attributes: Labels,
    /// The time at which it happened.
    pub at: Timestamp,
    /// True if only its own board tells of it: what happens to services' tasks and to images.
    pub only_here: bool,
}

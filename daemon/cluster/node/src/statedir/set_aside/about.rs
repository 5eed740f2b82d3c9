//! The time, the reason and the node of a membership that was set aside.

use model::Timestamp;
use serde::{Deserialize, Serialize};

/// The reason for setting a membership aside.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The card is a clone of a running board's card.
    Copy,
    /// The managers removed the node.
    Removed,
    /// Another membership was restored in its place.
    Replaced,
    /// Its certificate or its `node.json` was missing or damaged.
    Unusable,
    /// This board's single-node cluster was unused, and the other boards have another cluster.
    Merged,
    /// It came from a backup, and no board has that node identity now.
    Backup,
    /// A reason that only newer releases know.
    #[default]
    #[serde(other)]
    Other,
}

impl Reason {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Copy => "copy",
            Self::Removed => "removed",
            Self::Replaced => "replaced",
            Self::Unusable => "unusable",
            Self::Merged => "merged",
            Self::Backup => "backup",
            Self::Other => "other",
        }
    }

    /// An explanation for the user.
    pub fn text(self) -> &'static str {
        match self {
            Self::Copy => "this card was a clone of the card in another running board",
            Self::Removed => "the managers had removed this node (docker node rm)",
            Self::Replaced => "another one was brought back in its place",
            Self::Unusable => "its certificate or its node.json was missing or damaged",
            Self::Merged => {
                "an unused single-node cluster of this board, which has since joined the other boards' cluster"
            }
            Self::Backup => "it came from a backup of the cluster",
            Self::Other => "a newer release set it aside",
        }
    }

    /// True if the board's own key goes with the membership, because another board has it.
    pub(super) fn takes_key(self) -> bool {
        matches!(self, Self::Copy | Self::Replaced)
    }
}

/// `about.json`
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SetAsideInfo {
    /// The time.
    pub at: Timestamp,
    /// The reason.
    pub reason: Reason,
    /// The cluster's name; empty if it was joined by hand.
    pub cluster: String,
    /// The node that the board was.
    pub node: String,
    /// True if the board then stays outside any cluster until a user asks otherwise.
    pub stays_out: bool,
}

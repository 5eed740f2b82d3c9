//! The moves that relieve crowded boards, or give an idle board its share.

use crate::{MoveApp, OperationSpec};
use model::{NodeId, size_in_words};
use serde::{Deserialize, Serialize};

/// The crowded boards, and the moves that the leader proposes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BalanceProposal {
    /// The boards whose apps need more memory than there is.
    pub crowded: Vec<CrowdedBoard>,
    /// The moves in order: a move may make the room for a later move.
    pub moves: Vec<ProposedMove>,
    /// True while an operation moves volumes. Nothing is proposed until it has ended.
    pub is_moving: bool,
}

impl BalanceProposal {
    /// The moves that wait for the owner: those with data, up to the first move that the leader makes by itself.
    pub fn awaiting_owner(&self) -> &[ProposedMove] {
        let count = self.moves.iter().take_while(|one| one.has_data).count();
        &self.moves[..count.min(Balance::MAX_MOVES)]
    }
}

/// A board whose apps need more memory than there is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct CrowdedBoard {
    /// The node's ID.
    #[serde(rename = "ID")]
    pub id: NodeId,
    /// The host name.
    pub name: String,
    /// The bytes of memory that the board has for apps.
    pub capacity: u64,
    /// The bytes that the apps need at their peaks.
    pub needed: u64,
    /// The bytes that the apps hold now.
    pub used: u64,
}

impl CrowdedBoard {
    /// The shortage in words, without the board's name.
    pub fn shortage(&self) -> String {
        let (needed, capacity) = (size_in_words(self.needed), size_in_words(self.capacity));
        format!("its apps need up to {needed} of memory, and it has {capacity} for them")
    }
}

/// The move of an app, or of one of its tasks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ProposedMove {
    /// The app's name.
    pub app: String,
    /// The host name of the old board.
    pub from: String,
    /// The old board's node.
    #[serde(rename = "FromID")]
    pub from_id: NodeId,
    /// The host name of the new board.
    pub to: String,
    /// The new board's node.
    #[serde(rename = "ToID")]
    pub to_id: NodeId,
    /// The bytes of memory that move.
    pub memory: u64,
    /// True if volumes move too. The leader makes the other moves by itself.
    pub has_data: bool,
}

impl ProposedMove {
    /// The spec of a move with data.
    pub fn spec(&self) -> MoveApp {
        MoveApp::to_board(&self.app, self.to_id.clone())
    }
}

impl std::fmt::Display for ProposedMove {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{} from {} to {}", self.app, self.from, self.to)
    }
}

/// The moves of several apps, one after another. A failure ends the operation, and earlier moves stay done.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Balance {
    /// The moves, in order.
    pub moves: Vec<MoveApp>,
}

impl Balance {
    /// The most moves of one operation.
    pub const MAX_MOVES: usize = 12;

    /// The operation for these moves. A single move needs no operation around it.
    pub fn operation(moves: Vec<MoveApp>) -> OperationSpec {
        match <[MoveApp; 1]>::try_from(moves) {
            Ok([only]) => OperationSpec::MoveApp(only),
            Err(moves) => OperationSpec::Balance(Self { moves }),
        }
    }
}

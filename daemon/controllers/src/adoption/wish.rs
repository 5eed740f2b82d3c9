//! Whether a board asks to be adopted.

use manager::single_node;
use model::{ConditionKind, Timestamp};
use node::{LocalNodeState, Node};

/// A board that its cluster refuses asks only after so many seconds, as a first attempt to join may fail by chance.
const REFUSED_SECONDS: i64 = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wish {
    Asks,
    /// It may still come to ask.
    Waits,
    /// It is in use, or its owner wants it in no cluster.
    Never,
}

/// What the wish depends on.
#[derive(Clone, Copy, Debug)]
pub(super) enum Situation {
    /// The owner has decided by a command: the board has left, is locked, or was joined by hand.
    Decided,
    /// Its card names no cluster.
    Untouched,
    /// It looks for its card's cluster, which has refused it for so many seconds.
    Searching {
        refused_seconds: i64,
    },
    Worker,
    Manager {
        nodes: usize,
        leads: bool,
        is_unused: bool,
    },
}

impl Situation {
    pub(super) fn of(node: &Node) -> Self {
        let (state, saved) = (*node.state.borrow(), node.membership.borrow().clone());
        match state {
            _ if saved.left => Self::Decided,
            // A mere look at its networks or operations gives a board a store of its own.
            _ if saved.standalone => Self::of_manager(node, true),
            _ if saved.member && !saved.is_manager() => Self::Worker,
            LocalNodeState::Inactive if !node.config.forms() => Self::Untouched,
            LocalNodeState::Inactive => Self::Searching { refused_seconds: 0 },
            LocalNodeState::Pending => Self::Searching {
                refused_seconds: refused_seconds(node),
            },
            LocalNodeState::Active if saved.by_card() => Self::of_manager(node, false),
            LocalNodeState::Active | LocalNodeState::Locked | LocalNodeState::Standalone => Self::Decided,
        }
    }

    fn of_manager(node: &Node, is_standalone: bool) -> Self {
        let Some(store) = node.store() else {
            return Self::Searching { refused_seconds: 0 };
        };
        let (leads, view) = (store.status().borrow().is_leader, store.view());
        Self::Manager {
            nodes: view.nodes().count(),
            leads,
            is_unused: if is_standalone {
                single_node::is_empty(&view)
            } else {
                single_node::is_unused(&view)
            },
        }
    }

    pub(super) fn wish(self) -> Wish {
        match self {
            Self::Untouched
            | Self::Searching {
                refused_seconds: REFUSED_SECONDS..,
            }
            | Self::Manager {
                nodes: 1,
                leads: true,
                is_unused: true,
            } => Wish::Asks,
            // Until the board leads, its view may lack the last commits before a restart.
            Self::Searching { .. }
            | Self::Manager { nodes: 0, .. }
            | Self::Manager {
                nodes: 1,
                leads: false,
                ..
            } => Wish::Waits,
            Self::Decided | Self::Worker | Self::Manager { .. } => Wish::Never,
        }
    }
}

fn refused_seconds(node: &Node) -> i64 {
    let conditions = node.conditions.list().into_iter();
    let refusals = conditions.filter(|one| one.kind == ConditionKind::Joining && one.is_warning());
    let since = refusals.filter_map(|one| one.since).min();
    since.map_or(0, |since| Timestamp::now().duration_since(since).as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_board_that_nobody_uses_asks() {
        let manager = |nodes, leads, is_unused| Situation::Manager {
            nodes,
            leads,
            is_unused,
        };
        for (situation, wish) in [
            (Situation::Untouched, Wish::Asks),
            (Situation::Searching { refused_seconds: 19 }, Wish::Waits),
            (Situation::Searching { refused_seconds: 20 }, Wish::Asks),
            (manager(1, true, true), Wish::Asks),
            (manager(1, false, true), Wish::Waits),
            (manager(0, true, false), Wish::Waits),
            (manager(1, true, false), Wish::Never),
            (manager(2, false, false), Wish::Never),
            (Situation::Worker, Wish::Never),
            (Situation::Decided, Wish::Never),
        ] {
            assert_eq!(situation.wish(), wish, "{situation:?}");
        }
    }
}

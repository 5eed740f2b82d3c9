//! The state of the node, as `docker info` shows it.

use crate::statedir::SavedMembership;
use appliance::conditions::{BoardConditions, Source};
use model::Condition;
use tokio::sync::watch;

/// The state of the node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LocalNodeState {
    /// In no cluster.
    #[default]
    Inactive,
    /// In no cluster, with a store of its own for its containers and networks: a Docker host.
    Standalone,
    /// On its way into one.
    Pending,
    /// A member.
    Active,
    /// A member whose keys are sealed until a person unlocks it.
    Locked,
}

impl LocalNodeState {
    /// True if the board's tasks run and its agent talks to a manager, which may be its own.
    pub fn has_tasks(self) -> bool {
        matches!(self, Self::Active | Self::Standalone)
    }

    /// The state of a node that does nothing yet. `forms`: its card names a cluster.
    pub fn at_start(saved: &SavedMembership, forms: bool) -> Self {
        if saved.member && saved.standalone {
            Self::Standalone
        } else if saved.member {
            Self::Active
        } else if forms && !saved.left {
            Self::Pending
        } else {
            Self::Inactive
        }
    }
}

/// The node's state, and what keeps it from the one that it should have. Changed by the node's life only.
pub(crate) struct Status {
    state: watch::Sender<LocalNodeState>,
    conditions: BoardConditions,
}

impl Status {
    pub fn new(state: LocalNodeState, conditions: BoardConditions) -> Self {
        Self {
            state: watch::Sender::new(state),
            conditions,
        }
    }

    pub fn state(&self) -> watch::Receiver<LocalNodeState> {
        self.state.subscribe()
    }

    /// Enters a state.
    pub fn enter(&self, state: LocalNodeState) {
        self.state.send_replace(state);
    }

    /// Says what keeps the node from its state; true if the message is new.
    pub fn explain(&self, obstacle: Option<Condition>) -> bool {
        let known = self.conditions.first_of(Source::Life);
        let is_new = known.as_ref().map(Condition::text) != obstacle.as_ref().map(Condition::text);
        self.conditions.set(Source::Life, obstacle);
        is_new
    }
}

//! Stores that a manager has set aside while staying in its cluster. They are kept for diagnosis and are never restored: the other
//! managers have moved on, and an old store would contradict them.

use std::path::Path;

/// A store that was damaged, or whose file was missing.
pub const DAMAGED: &str = "raft.damaged";
/// A store that was older than the manager's votes.
pub const SET_BACK: &str = "raft.set-back";
/// A store from before another manager forced a new cluster.
pub const SUPERSEDED: &str = "raft.superseded";

/// A store that was set aside.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoreAside {
    /// The name of its folder in the state folder.
    pub name: &'static str,
    /// An explanation for the user.
    pub text: &'static str,
}

const ALL: [StoreAside; 3] = [
    StoreAside {
        name: DAMAGED,
        text: "a manager's store that was damaged. The other managers had all of its data; if this was the only manager, restore a \
             backup (bramble restore --cluster)",
    },
    StoreAside {
        name: SET_BACK,
        text: "the store from an older clone of this card. The other managers had all of its data, and newer changes",
    },
    StoreAside {
        name: SUPERSEDED,
        text: "a manager's store from before another manager forced a new cluster (docker swarm init --force-new-cluster). The \
             cluster continued from that manager's data; anything missing may be in a backup (bramble backup ls)",
    },
];

/// The set-aside stores that exist.
pub fn stores(state: &Path) -> Vec<StoreAside> {
    let is_there = |store: &StoreAside| state.join(store.name).exists();
    ALL.into_iter().filter(is_there).collect()
}

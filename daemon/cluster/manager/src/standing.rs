//! What certificates can't tell of their nodes: which nodes were removed, and which are managers now.

use rpc::proto::Standing;
use state::View;
use std::cmp::Reverse;

/// Removed nodes that workers are told of, and save.
pub const MAX_REMOVED: usize = 1000;

/// The standing of nodes by a store.
pub fn standing(view: &View) -> Standing {
    let mut removed: Vec<_> = view
        .cluster_keys()
        .into_iter()
        .flat_map(|keys| &keys.barred)
        .collect();
    removed.sort_by_key(|(_, until)| Reverse(**until));
    let removed = removed.into_iter().take(MAX_REMOVED);
    let managers = view.nodes().filter(|node| node.has_manager_rights());
    Standing {
        removed: removed.map(|(id, _)| id.to_string()).collect(),
        managers: managers.map(|node| node.id.to_string()).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Cluster, Timestamp};
    use state::Transaction;

    #[test]
    fn workers_are_told_of_the_nodes_that_were_removed_last() {
        let mut cluster = Cluster::default();
        let barred = &mut cluster.keys.get_or_insert_default().barred;
        for second in (0..).take(MAX_REMOVED + 1) {
            barred.insert(
                format!("n{second}").into(),
                Timestamp::from_second(second).unwrap(),
            );
        }
        let mut first = Transaction::new();
        first.create(cluster);
        let removed = standing(&View::default().apply(1, &first).unwrap()).removed;
        assert_eq!(removed.len(), MAX_REMOVED);
        assert!(!removed.contains(&"n0".to_owned()));
    }
}

//! Changes of the store when one manager goes on alone (`docker swarm init --force-new-cluster`), or a standby takes over.

use controlapi::{standby, takeover};
use model::{Availability, NodeId, NodeRole, Timestamp};
use state::{Transaction, View};
use std::net::SocketAddr;
use store::Member;

/// This manager with a number that nobody had, and the transaction that lets go of all other managers: their boards stay in the
/// cluster, and one that comes back becomes a worker. None if the view knows no cluster, or not this node.
pub fn force_new_cluster(
    view: &View,
    me: &NodeId,
    address: SocketAddr,
    now: Timestamp,
) -> Option<(Member, Transaction)> {
    let mut cluster = (**view.cluster()?).clone();
    let is_standby = view.node(me)?.membership.standby;
    let given_up = standby::only_manager(view).filter(|_| is_standby);
    let keys = cluster.keys.as_mut()?;
    let used = view.nodes().filter_map(|node| node.membership.raft_id).max();
    let id = keys.next_raft_id.max(used.map_or(0, |used| used + 1));
    keys.next_raft_id = id + 1;
    keys.generation += 1;
    let mut transaction = Transaction::new();
    transaction.update(cluster);
    for node in view.nodes() {
        let mut changed = (**node).clone();
        changed.membership.end_standby();
        if node.id == *me {
            if is_standby {
                changed.spec.availability = Availability::Active;
            }
            changed.spec.role = NodeRole::Manager;
            changed.membership.role = NodeRole::Manager;
            changed.membership.raft_id = Some(id);
            changed.membership.address = Some(address);
        } else {
            changed.spec.role = NodeRole::Worker;
            changed.membership.role = NodeRole::Worker;
            changed.membership.raft_id = None;
        }
        if changed != **node {
            transaction.update(changed);
        }
    }
    for volume in view.volumes() {
        transaction.update(match given_up {
            Some(manager) => takeover::without_writer(volume.fork(), &manager.id, now),
            None => volume.fork(),
        });
    }
    // This copy of the store may be out of date, and a backup has no layers. Boards offer the names of the images that they still have.
    for name in view.image_names() {
        transaction.remove((**name).clone());
    }
    let member = Member {
        id,
        node: me.clone(),
        address: address.to_string(),
    };
    Some((member, transaction))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Cluster, ClusterKeys, Node, ReplicatedVolume};

    #[test]
    fn the_others_are_let_go_and_the_number_is_new() {
        let mut first = Transaction::new();
        let keys = ClusterKeys {
            next_raft_id: 3,
            ..ClusterKeys::default()
        };
        first.create(Cluster {
            id: "c".into(),
            keys: Some(keys),
            ..Cluster::default()
        });
        for (id, raft_id) in [("a", Some(1)), ("b", Some(2)), ("w", None)] {
            let mut node = Node {
                id: id.into(),
                ..Node::default()
            };
            let role = raft_id.map_or(NodeRole::Worker, |_| NodeRole::Manager);
            (node.spec.role, node.membership.role) = (role, role);
            node.membership.raft_id = raft_id;
            first.create(node);
        }
        first.create(ReplicatedVolume {
            id: "v".into(),
            generation: 4,
            ..ReplicatedVolume::default()
        });
        first.create(model::ImageName::default());
        let view = View::default().apply(1, &first).unwrap();
        let address = "10.0.0.2:2377".parse().unwrap();
        let (member, transaction) =
            force_new_cluster(&view, &"b".into(), address, Timestamp::UNIX_EPOCH).unwrap();
        assert_eq!(member.id, 3);
        let after = view.apply(2, &transaction).unwrap();
        let managers: Vec<_> = after
            .nodes()
            .filter(|node| node.spec.role == NodeRole::Manager)
            .map(|node| (node.id.as_str(), node.membership.raft_id))
            .collect();
        assert_eq!(managers, [("b", Some(3))]);
        let lost = after.node(&"a".into()).unwrap();
        assert_eq!(
            (lost.membership.role, lost.membership.raft_id),
            (NodeRole::Worker, None)
        );
        let keys = after.cluster().unwrap().keys.as_ref().unwrap();
        assert_eq!((keys.next_raft_id, keys.generation), (4, 1));
        let volume = after.volume(&"v".into()).unwrap();
        assert!(volume.forked == Some(4) && volume.generation > 5);
        assert_eq!(after.image_names().count(), 0);
        assert!(force_new_cluster(&View::default(), &"b".into(), address, Timestamp::UNIX_EPOCH).is_none());
        assert!(force_new_cluster(&view, &"stranger".into(), address, Timestamp::UNIX_EPOCH).is_none());
    }
}

//! Replicated volumes: assignments of copies to a node, and its reports.

use bytes::Bytes;
use model::{
    CopyState, GoneVolume, Hidden, NodeId, ReplicatedVolume, VolumeAssignment, VolumePeer, VolumeReport,
    volume_port,
};
use plan::NodeVolumes;
use rpc::proto;
use state::View;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// So many characters of a node's id tell it apart from others. DRBD takes secrets of 64 characters.
const ID: usize = 12;

/// The copies that a node is to keep.
pub(super) fn assignments(view: &View, node: &NodeId) -> Vec<VolumeAssignment> {
    let assigned = view.volumes().filter_map(|volume| {
        let own = volume.copy_on(node)?;
        let peer = volume.copies.iter().find(|copy| copy.node != *node);
        Some(VolumeAssignment {
            id: volume.id.clone(),
            name: volume.spec.name.clone(),
            size: volume.spec.size,
            number: volume.number,
            secret: secret(volume),
            epoch: volume.epoch,
            generation: volume.generation,
            forked: volume.forked,
            earlier_forks: volume.earlier_forks.clone(),
            writer: volume.writer.as_ref() == Some(node),
            state: own.state,
            incarnation: own.incarnation,
            is_new: volume.is_new,
            accepted: volume.accepted,
            disk: (volume.move_disk.clone()).filter(|_| volume.move_to.as_ref() == Some(node)),
            peer: peer.map(|copy| VolumePeer {
                node: copy.node.clone(),
                address: SocketAddr::new(address(view, &copy.node), volume_port(volume.number)),
                state: copy.state,
                incarnation: copy.incarnation,
            }),
        })
    });
    assigned.collect()
}

/// The shared secret of the two boards that currently hold these copies. DRBD accepts any peer that knows it, from any address: a
/// former holder must not pass for the current one, nor an earlier copy's files for new ones.
fn secret(volume: &ReplicatedVolume) -> Hidden<String> {
    let mut nodes: Vec<&str> = volume.copies.iter().map(|copy| copy.node.as_str()).collect();
    nodes.sort_unstable();
    let nodes: String = nodes.iter().flat_map(|node| node.chars().take(ID)).collect();
    let incarnations = volume.copies.iter().map(|copy| copy.incarnation);
    let incarnations = incarnations.fold(0, u64::wrapping_add);
    Hidden::new(format!("{}{incarnations:x}{nodes}", volume.secret.reveal()))
}

/// The address of a node's board, or the unspecified address if unknown: without a peer, a writer would assume that it has the only copy.
fn address(view: &View, node: &NodeId) -> IpAddr {
    let known = view.node(node).and_then(|node| node.membership.address);
    known.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |address| address.ip())
}

/// Volumes of which the node no longer holds a copy: they were removed, or moved to other nodes. Volumes without a complete copy
/// elsewhere are omitted, as this node's files may be the best: a board that left and rejoined is a new node, but still has the old
/// node's copies.
pub(super) fn gone(view: &View, node: &NodeId) -> Vec<GoneVolume> {
    let removed = view
        .cluster_keys()
        .into_iter()
        .flat_map(|keys| &keys.removed_volumes);
    let removed = removed.map(|id| GoneVolume {
        id: id.clone(),
        ..GoneVolume::default()
    });
    let board = |node: &NodeId| {
        let board = view.node(node).map(|node| node.membership.board.as_str());
        board.filter(|board| !board.is_empty())
    };
    let own = board(node);
    let is_whole = |volume: &ReplicatedVolume| {
        let mut copies = volume.copies.iter();
        copies.any(|copy| copy.state == CopyState::InStep && (own.is_none() || board(&copy.node) != own))
    };
    let elsewhere = view
        .volumes()
        .filter(|volume| volume.copy_on(node).is_none() && is_whole(volume));
    removed
        .chain(elsewhere.map(|volume| GoneVolume::elsewhere(volume)))
        .collect()
}

/// The message to the node.
pub(super) fn message(assigned: &[VolumeAssignment], gone: &[GoneVolume], confirmed: bool) -> proto::Volumes {
    // A node removes the files of all volumes in `gone` without further checks.
    let (forked, gone): (Vec<_>, Vec<_>) = gone.iter().partition(|volume| !volume.forks.is_empty());
    proto::Volumes {
        volumes: assigned.iter().map(rpc::encode).collect(),
        confirmed,
        gone: gone.iter().map(|volume| volume.id.to_string()).collect(),
        gone_after_fork: forked.into_iter().map(rpc::encode).collect(),
    }
}

/// Parses a node's reports, skipping unreadable ones.
pub(super) fn parse(told: proto::VolumeReports) -> NodeVolumes {
    let parse = |bytes: Bytes| match serde_json::from_slice::<VolumeReport>(&bytes) {
        Ok(report) => Some((report.id.clone(), report)),
        Err(error) => {
            tracing::warn!(%error, "ignored an unreadable volume report");
            None
        }
    };
    NodeVolumes {
        room: told.room,
        copies: told.reports.into_iter().filter_map(parse).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Cluster, ClusterKeys, Node, VolumeCopy};
    use state::Transaction;

    fn volume(name: &str, nodes: &[&str]) -> ReplicatedVolume {
        let copy = |node: &&str| VolumeCopy {
            node: (*node).into(),
            state: CopyState::InStep,
            ..VolumeCopy::default()
        };
        let mut volume = ReplicatedVolume {
            id: name.into(),
            number: 7,
            copies: nodes.iter().map(copy).collect(),
            writer: Some("a".into()),
            ..ReplicatedVolume::default()
        };
        volume.spec.name = name.to_owned();
        volume
    }

    #[test]
    fn a_node_gets_its_own_copies_and_the_addresses_of_the_others() {
        let mut all = Transaction::new();
        let mut node = Node {
            id: "b".into(),
            ..Node::default()
        };
        node.membership.address = Some("10.0.0.2:2377".parse().unwrap());
        all.create(node);
        all.create(volume("db", &["a", "b"]))
            .create(volume("web", &["b"]));
        let view = View::default().apply(1, &all).unwrap();
        let [db] = &*assignments(&view, &"a".into()) else {
            panic!("one copy is there")
        };
        let peer = db.peer.as_ref().unwrap();
        assert_eq!((db.name.as_str(), db.writer), ("db", true));
        assert_eq!(
            (peer.node.as_str(), peer.address.to_string()),
            ("b", "10.0.0.2:61007".to_owned())
        );
        let of_b = assignments(&view, &"b".into());
        assert_eq!(of_b.len(), 2);
        assert!(!of_b[0].writer && of_b[1].peer.is_none());
        // Nobody knows where it is, but it is there.
        assert!(of_b[0].peer.as_ref().unwrap().address.ip().is_unspecified());
        assert_eq!(assignments(&view, &"c".into()), []);
    }

    #[test]
    fn a_node_hears_which_volumes_are_gone() {
        let mut all = Transaction::new();
        let keys = ClusterKeys {
            removed_volumes: vec!["old".into()],
            ..ClusterKeys::default()
        };
        all.create(Cluster {
            keys: Some(keys),
            ..Cluster::default()
        });
        all.create(volume("db", &["a", "b"]))
            .create(volume("web", &["b"]));
        let view = View::default().apply(1, &all).unwrap();
        let ids = |view: &View, node: &str| {
            let gone = gone(view, &node.into());
            gone.iter()
                .map(|volume| volume.id.to_string())
                .collect::<Vec<_>>()
        };
        assert_eq!(ids(&view, "a"), ["old", "web"]);
        assert_eq!(ids(&view, "b"), ["old"]);
        // What the node has of it may be the best that is left.
        let mut outdated = (**view.volume(&"web".into()).unwrap()).clone();
        outdated.copies[0].state = CopyState::Outdated;
        let view = view.apply(2, Transaction::new().update(outdated)).unwrap();
        assert_eq!(ids(&view, "a"), ["old"]);
    }

    #[test]
    fn a_board_that_joined_again_keeps_what_it_had_as_another_node() {
        let node = |id: &str, board: &str| {
            let mut node = Node {
                id: id.into(),
                ..Node::default()
            };
            node.membership.board = board.to_owned();
            node
        };
        let mut all = Transaction::new();
        all.create(node("before", "board-1"))
            .create(node("now", "board-1"))
            .create(node("other", "board-2"));
        all.create(volume("db", &["before"]))
            .create(volume("web", &["before", "other"]));
        let view = View::default().apply(1, &all).unwrap();
        let gone = gone(&view, &"now".into());
        let ids: Vec<&str> = gone.iter().map(|volume| volume.id.as_str()).collect();
        assert_eq!(ids, ["web"]);
    }

    #[test]
    fn copies_that_lost_managers_may_have_made_are_listed_separately() {
        let mut all = Transaction::new();
        all.create(volume("db", &["b"]).fork())
            .create(volume("web", &["b"]));
        let view = View::default().apply(1, &all).unwrap();
        let message = message(&[], &gone(&view, &"a".into()), true);
        assert_eq!(message.gone, ["web"]);
        let forked: GoneVolume = serde_json::from_slice(&message.gone_after_fork[0]).unwrap();
        assert_eq!((forked.id.as_str(), forked.forks.len()), ("db", 1));
    }

    #[test]
    fn two_boards_share_a_secret_that_no_other_pair_has() {
        let ids = ["a", "b", "c"].map(|letter| letter.repeat(25));
        let with = |nodes: [usize; 2], incarnation| {
            let mut volume = volume("db", &nodes.map(|at| ids[at].as_str()));
            volume.secret = Hidden::new("s".repeat(25));
            volume.copies[1].incarnation = incarnation;
            secret(&volume).reveal().clone()
        };
        let of = |nodes| with(nodes, 0);
        assert_eq!(of([0, 1]), of([1, 0]));
        assert_ne!(of([0, 1]), of([0, 2]));
        assert_ne!(of([0, 1]), with([0, 1], 7));
        assert!(with([0, 1], 1 << 43).len() <= 64);
    }

    #[test]
    fn a_report_that_can_not_be_read_hides_no_other() {
        let told = parse(proto::VolumeReports {
            reports: vec![
                Bytes::from_static(b"{"),
                Bytes::from_static(br#"{"ID":"v","Epoch":3,"Open":true}"#),
            ],
            room: 5,
        });
        assert_eq!((told.room, told.copies.len()), (5, 1));
        assert!(told.copies.values().all(|report| report.open));
    }
}

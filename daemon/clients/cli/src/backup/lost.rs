//! Lost replicated volumes: finds them, and the boards that may have newer data than the backups. Pure.

use model::{Node, NodeId, NodeState, ReplicatedVolume};
use std::collections::BTreeSet;
use workflows::volume::Known;

/// Warns of boards that may have newer data than the backups: managers cannot tell a lost board from one that is switched off.
pub(super) fn newer_files(lost: &[&ReplicatedVolume], nodes: &[Node]) -> String {
    let copies = lost.iter().flat_map(|volume| &volume.copies);
    let holders = copies
        .filter(|copy| !copy.has_nothing(None))
        .filter_map(|copy| nodes.iter().find(|node| node.id == copy.node));
    let is_silent = |node: &&Node| {
        // If another node has this name, the board has a new card.
        let meant = Node::named(nodes, &node.description.hostname);
        node.status.state == NodeState::Down && meant.is_some_and(|meant| meant.id == node.id)
    };
    let silent = holders.filter(is_silent);
    let silent: BTreeSet<&str> = silent.map(|node| node.description.hostname.as_str()).collect();
    let silent: Vec<&str> = silent.into_iter().collect();
    let mut text = String::new();
    if !silent.is_empty() {
        text += &format!(
            "Offline boards may have newer files: {}. If one of them can be switched on or repaired, do that \
             instead. After the restore, its files are only kept on that board, for you to copy by hand.\n",
            silent.join(", ")
        );
    }
    if lost.iter().any(|volume| volume.forked.is_some()) {
        text += "The managers resumed from an earlier state. Other boards may have kept newer files: docker info \
             on those boards lists them.\n";
    }
    text
}

/// The state of a node; none if it is not in the cluster.
pub(super) fn state(nodes: &[Node], id: &NodeId) -> Option<NodeState> {
    let node = nodes.iter().find(|node| node.id == *id);
    node.map(|node| node.status.state)
}

/// True if the managers have just started, and a board with a replica may still connect.
pub(super) fn is_undecided(all: &[Known], nodes: &[Node]) -> bool {
    let mut copies = all.iter().flat_map(|one| &one.volume.copies);
    copies.any(|copy| state(nodes, &copy.node) == Some(NodeState::Unknown))
}

/// The volumes whose data is only on boards that are down or removed.
pub(super) fn lost<'a>(all: &'a [Known], nodes: &[Node]) -> Vec<&'a ReplicatedVolume> {
    let is_gone = |id: &NodeId| state(nodes, id).is_none_or(|state| state == NodeState::Down);
    let is_lost = |known: &&Known| {
        let report = |id: &NodeId| {
            let mut reports = known.reports.iter();
            reports.find(|(node, _)| node == id).map(|(_, report)| report)
        };
        known.volume.is_lost(is_gone, report)
    };
    all.iter().filter(is_lost).map(|known| &known.volume).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{CopyState, VolumeCopy};
    use model::{VolumeReport, restoring_name};

    #[test]
    fn only_volumes_without_a_board_are_lost() {
        let node = |id: &str, state| {
            let mut node = Node {
                id: id.into(),
                ..Node::default()
            };
            node.status.state = state;
            node
        };
        let nodes = [
            node("down", NodeState::Down),
            node("new", NodeState::Ready),
            node("silent", NodeState::Unknown),
        ];
        let id = |name: &str| format!("{name:0<25}");
        let restoring = |name: &str| restoring_name(&id(name).into());
        let known = |name: &str, boards: [&str; 2]| {
            let copies = boards.map(|board| VolumeCopy {
                node: board.into(),
                state: CopyState::InStep,
                ..VolumeCopy::default()
            });
            let mut volume = ReplicatedVolume {
                id: id(name).into(),
                copies: copies.into(),
                epoch: 1,
                ..ReplicatedVolume::default()
            };
            volume.spec.name = name.to_owned();
            // The board that became the manager of the backup has a new card.
            let report = VolumeReport {
                incomplete: true,
                ..VolumeReport::default()
            };
            let reports = vec![("new".into(), report)];
            Known { volume, reports }
        };
        let all = [
            known("db", ["down", "removed"]),
            known("web", ["down", "new"]),
            known("files", ["down", "silent"]),
            known(&restoring("db"), ["down", "silent"]),
            known(&restoring("web"), ["down", "down"]),
            known(&restoring("files"), ["down", "silent"]),
            known("restoring-photos", ["down", "silent"]),
        ];
        let lost = lost(&all, &nodes);
        let names: Vec<&str> = lost.iter().map(|volume| volume.spec.name.as_str()).collect();
        assert_eq!(names, ["db", "web", &restoring("web")]);
        assert!(is_undecided(&all, &nodes), "the silent board may have files");
        assert!(!is_undecided(&all[..2], &nodes));
    }

    #[test]
    fn a_person_is_told_where_newer_files_may_be() {
        let node = |id: &str, name: &str, state| {
            let mut node = Node {
                id: id.into(),
                ..Node::default()
            };
            node.description.hostname = name.to_owned();
            node.status.state = state;
            node
        };
        let nodes = [
            node("off", "home-1", NodeState::Down),
            node("old-card", "home-2", NodeState::Down),
            node("new-card", "home-2", NodeState::Ready),
        ];
        let volume = |boards: &[&str], forked| {
            let copies = boards.iter().map(|board| VolumeCopy {
                node: (*board).into(),
                state: CopyState::InStep,
                ..VolumeCopy::default()
            });
            let mut volume = ReplicatedVolume {
                copies: copies.collect(),
                forked,
                ..ReplicatedVolume::default()
            };
            volume.spec.name = boards.join("+");
            volume
        };
        let told = |volume: &ReplicatedVolume| newer_files(&[volume], &nodes);
        let text = told(&volume(&["off", "old-card"], None));
        assert!(text.contains("newer files: home-1. If"), "{text}");
        assert_eq!(told(&volume(&["old-card", "removed"], None)), "");
        assert!(told(&volume(&[], Some(3))).contains("docker info"));
    }
}

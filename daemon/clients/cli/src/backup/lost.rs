//! Lost replicated volumes: finds them, the boards that may have newer data than the backups, and where to restore them. Pure.

use model::{CopyState, Node, NodeId, NodeState, ReplicatedVolume, Service, VolumeCopy, restored_for};
use serde_json::{Value, json};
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

/// Names of the volumes that a board can open now.
pub(super) fn can_be_opened<'a>(all: &'a [Known], nodes: &[Node]) -> BTreeSet<&'a str> {
    let is_there = |copy: &VolumeCopy| {
        copy.state == CopyState::InStep && state(nodes, &copy.node) == Some(NodeState::Ready)
    };
    let volumes = all.iter().map(|one| &one.volume);
    let volumes = volumes.filter(|volume| volume.copies.iter().any(is_there));
    volumes.map(|volume| volume.spec.name.as_str()).collect()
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

/// Names of unusable volumes left by an earlier attempt: they are lost too, or the volumes that they were to replace are no longer lost.
pub(super) fn useless<'a>(all: &'a [Known], lost: &[&ReplicatedVolume]) -> Vec<&'a str> {
    let is_lost = |id: &str| lost.iter().any(|volume| volume.id.as_str() == id);
    let left = all.iter().filter(|one| {
        restored_for(&one.volume.spec.name)
            .is_some_and(|before| !is_lost(before) || is_lost(one.volume.id.as_str()))
    });
    left.map(|one| one.volume.spec.name.as_str()).collect()
}

/// The container that keeps the new volume open. It is placed on a board that can run all services that use the lost volume, with their
/// other volumes.
pub(super) fn container(new: &str, lost: &str, services: &[Service], there: &BTreeSet<&str>) -> Value {
    let (mut names, mut users) = (BTreeSet::from([lost]), Vec::new());
    let mut rest: Vec<&Service> = services.iter().collect();
    loop {
        let uses_one = |service: &&Service| {
            let mut volumes = service.spec.task_template.volumes();
            volumes.any(|name| names.contains(name))
        };
        let (found, others): (Vec<_>, Vec<_>) = rest.into_iter().partition(uses_one);
        if found.is_empty() {
            break;
        }
        for service in &found {
            names.extend(service.spec.task_template.volumes());
        }
        users.extend(found.into_iter().map(|service| &service.spec.task_template));
        rest = others;
    }
    let placements = users.iter().filter_map(|task| task.placement.as_ref());
    let constraints = placements.flat_map(|placement| placement.constraints.iter().flatten());
    let constraints: BTreeSet<String> = constraints.map(|one| format!("constraint:{one}")).collect();
    let mut images = users
        .iter()
        .filter_map(|task| task.container_spec.as_ref()?.image.as_deref());
    let mounted = names.into_iter().filter(|name| there.contains(name));
    let mounts = std::iter::once(new).chain(mounted).map(|name| {
        json!({
            "Type": "volume", "Source": name, "Target": format!("/volumes/{name}"), "VolumeOptions": { "NoCopy": true },
        })
    });
    json!({
        "Image": images.next(),
        "Env": constraints,
        "HostConfig": { "NetworkMode": "none", "Mounts": mounts.collect::<Vec<_>>() },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ContainerSpec, Mount, Placement, VolumeReport, restoring_name};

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
        assert_eq!(useless(&all, &lost), [restoring("web"), restoring("files")]);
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

        let all = [&["off"][..], &["old-card", "new-card"]].map(|boards| Known {
            volume: volume(boards, None),
            reports: Vec::new(),
        });
        assert_eq!(can_be_opened(&all, &nodes), BTreeSet::from(["old-card+new-card"]));
    }

    #[test]
    fn a_volume_is_restored_where_all_that_uses_it_can_run() {
        let service = |volumes: &[&str], constraint: &str| {
            let mounts = volumes.iter().map(|name| Mount {
                kind: Some("volume".to_owned()),
                source: Some((*name).to_owned()),
                ..Mount::default()
            });
            let mut service = Service::default();
            service.spec.task_template.container_spec = Some(ContainerSpec {
                image: Some(format!("image-of-{}", volumes[0])),
                mounts: Some(mounts.collect()),
                ..ContainerSpec::default()
            });
            service.spec.task_template.placement = Some(Placement {
                constraints: Some(vec![constraint.to_owned()]),
                ..Placement::default()
            });
            service
        };
        let services = [
            service(&["files", "web"], "node.labels.disk==ssd"),
            service(&["db", "files", "cache"], "node.labels.room==attic"),
            service(&["other"], "node.labels.room==cellar"),
        ];
        let there = BTreeSet::from(["web", "other"]);
        let made = container("new", "db", &services, &there);
        assert_eq!(made["Image"], "image-of-db");
        let constraints = [
            "constraint:node.labels.disk==ssd",
            "constraint:node.labels.room==attic",
        ];
        assert_eq!(made["Env"], json!(constraints));
        let mounts = made["HostConfig"]["Mounts"].as_array().unwrap().iter();
        let mounted: Vec<&Value> = mounts.map(|mount| &mount["Source"]).collect();
        assert_eq!(mounted, ["new", "web"]);
        assert!(container("new", "unused", &services, &there)["Image"].is_null());
    }
}

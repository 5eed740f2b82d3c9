//! The state of each copy of a volume, by what its boards report.

use super::{mounts, placement, put, report};
use crate::draft::{Draft, Subject, takes_tasks};
use model::{CopyState, NodeId, ReplicatedVolume, Service, VolumeCopy, VolumeReport};
use std::sync::Arc;

pub(crate) fn apply(draft: &mut Draft<'_>) {
    let volumes: Vec<Arc<ReplicatedVolume>> = draft.volumes().cloned().collect();
    if volumes.is_empty() {
        return;
    }
    let services = draft.services();
    for old in volumes {
        // Tasks that follow a volume, or wait for its other copy, depend on room on other boards and on the time.
        if old.move_to.is_some() || old.copies.iter().any(|copy| draft.is_drained(&copy.node)) {
            draft.retry(Subject::Volumes);
        }
        let mut volume = (*old).clone();
        fell_behind(draft, &mut volume);
        caught_up(draft, &mut volume);
        volume.copies.retain(|copy| draft.node(&copy.node).is_some());
        let users = services.iter().filter(|service| mounts(service, &volume));
        let users: Vec<Arc<Service>> = users.cloned().collect();
        placement::apply(draft, &mut volume, &users);
        // Whoever has no copy any more has nothing to close.
        let has_copy = |node: &NodeId| volume.copy_on(node).is_some();
        let (writer, closing) = (
            volume.writer.clone().filter(has_copy),
            volume.closing.clone().filter(has_copy),
        );
        (volume.writer, volume.closing) = (writer, closing);
        put(draft, &old, volume);
    }
}

/// Marks a copy as outdated whose card has failed, while the other one has everything: nobody may open it, nor give the other one up for
/// it. Either board says so: the one with that card may have no way to the leader, or be off a moment later. A writer that can't open its
/// copy counts as well, if its tasks can go where the other one is. They don't go back to a board that could not open it either: the
/// file system itself may have errors, which both copies have.
fn fell_behind(draft: &Draft<'_>, volume: &mut ReplicatedVolume) {
    let last_report = |copy: &VolumeCopy| report(draft, volume, &copy.node);
    let new_report =
        |copy: &VolumeCopy| last_report(copy).filter(|report| report.generation == volume.generation);
    let may_open = |copy: &VolumeCopy| {
        is_ready(draft, copy) && last_report(copy).is_none_or(|report| !report.failed_to_open)
    };
    let is_behind = |copy: &VolumeCopy, other: &VolumeCopy| {
        let is_closed = |report: &VolumeReport| !report.open && report.error.is_some();
        let is_writer = volume.writer.as_ref() == Some(&copy.node);
        new_report(copy)
            .is_some_and(|report| report.behind || is_writer && is_closed(report) && may_open(other))
            || new_report(other).is_some_and(|report| report.peer_failed)
    };
    let in_step = volume
        .copies
        .iter()
        .filter(|copy| copy.state == CopyState::InStep);
    let in_step: Vec<&VolumeCopy> = in_step.collect();
    let &[one, other] = &*in_step else {
        return;
    };
    let node = match (is_behind(one, other), is_behind(other, one)) {
        (true, false) => one.node.clone(),
        (false, true) => other.node.clone(),
        _ => return,
    };
    for copy in volume.copies.iter_mut().filter(|copy| copy.node == node) {
        copy.fall_behind(draft.now);
    }
}

fn is_ready(draft: &Draft<'_>, copy: &VolumeCopy) -> bool {
    draft.node(&copy.node).is_some_and(|node| takes_tasks(node))
}

/// Marks a copy as in step once the board of the other one, which has everything, has seen that it is. A report of an older generation
/// may be from before the connection was lost.
fn caught_up(draft: &Draft<'_>, volume: &mut ReplicatedVolume) {
    let is_reported = |copy: &VolumeCopy| {
        copy.state == CopyState::InStep
            && report(draft, volume, &copy.node)
                .is_some_and(|report| report.peer_in_step && report.generation == volume.generation)
    };
    // With two copies, the other one is the one that it is connected to.
    let is_caught_up = volume.copies.len() == 2 && volume.copies.iter().any(is_reported);
    if is_caught_up && !volume.copies.iter().any(|copy| is_useless(draft, volume, copy)) {
        volume.copies.iter_mut().for_each(VolumeCopy::catch_up);
    }
}

/// True if an outdated copy has everything, perhaps, but its board was to open it and can't: its tasks are to leave first.
fn is_useless(draft: &Draft<'_>, volume: &ReplicatedVolume, copy: &VolumeCopy) -> bool {
    copy.state == CopyState::Outdated
        && volume.writer.as_ref() == Some(&copy.node)
        && report(draft, volume, &copy.node).is_some_and(|report| !report.open && report.error.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{NodeReport, NodeVolumes, Reports};
    use model::{Node, NodeState, Timestamp};
    use rand::SeedableRng as _;
    use state::{Transaction, View};

    #[test]
    fn a_copy_whose_card_failed_is_outdated_while_the_other_one_is_whole() {
        let copy = |node: &str| VolumeCopy {
            node: node.into(),
            state: CopyState::InStep,
            ..VolumeCopy::default()
        };
        let outdated = |told: &[(&str, u64, bool)]| {
            let report = |(node, generation, own): &(&str, u64, bool)| {
                let report = VolumeReport {
                    generation: *generation,
                    behind: *own,
                    peer_failed: !own,
                    ..VolumeReport::default()
                };
                let copies = [("v".into(), report)].into();
                (NodeId::from(*node), NodeVolumes { room: 0, copies })
            };
            let reports = Reports {
                volumes: told.iter().map(report).collect(),
                ..Reports::default()
            };
            let mut volume = ReplicatedVolume {
                id: "v".into(),
                copies: vec![copy("a"), copy("b")],
                generation: 3,
                ..ReplicatedVolume::default()
            };
            let (view, mut rng) = (View::default(), rand::rngs::StdRng::seed_from_u64(1));
            let draft = Draft::new(&view, &reports, Timestamp::UNIX_EPOCH, &mut rng);
            fell_behind(&draft, &mut volume);
            let copies = volume.copies.iter();
            let outdated = copies.filter(|copy| copy.state == CopyState::Outdated);
            outdated.map(|copy| copy.node.to_string()).collect::<String>()
        };
        assert_eq!(outdated(&[("a", 3, true)]), "a");
        // Its peer tells it, too.
        assert_eq!(outdated(&[("b", 3, false)]), "a");
        assert_eq!(outdated(&[("a", 3, true), ("b", 3, false)]), "a");
        // From before another change.
        assert_eq!(outdated(&[("a", 2, true)]), "");
        // One of them has to count.
        assert_eq!(outdated(&[("a", 3, true), ("b", 3, true)]), "");
    }

    #[test]
    fn tasks_do_not_go_back_to_a_board_that_could_not_open_their_volume() {
        let leaves = |other_failed: bool| {
            let copy = |node: &str| VolumeCopy {
                node: node.into(),
                state: CopyState::InStep,
                ..VolumeCopy::default()
            };
            let mut volume = ReplicatedVolume {
                id: "v".into(),
                copies: vec![copy("a"), copy("b")],
                writer: Some("a".into()),
                ..ReplicatedVolume::default()
            };
            let reported = |node: &str, error: Option<&str>, failed_to_open| {
                let report = VolumeReport {
                    error: error.map(str::to_owned),
                    failed_to_open,
                    ..VolumeReport::default()
                };
                let copies = [("v".into(), report)].into();
                (NodeId::from(node), NodeVolumes { room: 0, copies })
            };
            let ready = NodeReport {
                state: NodeState::Ready,
                ..NodeReport::default()
            };
            let own = reported("a", Some("its file system has errors"), true);
            let reports = Reports {
                nodes: [("b", ready)].into_iter().collect(),
                volumes: [own, reported("b", None, other_failed)].into(),
                ..Reports::default()
            };
            let node = Node {
                id: "b".into(),
                ..Node::default()
            };
            let view = View::default().apply(1, Transaction::new().create(node)).unwrap();
            let mut rng = rand::rngs::StdRng::seed_from_u64(1);
            let draft = Draft::new(&view, &reports, Timestamp::UNIX_EPOCH, &mut rng);
            fell_behind(&draft, &mut volume);
            !volume.is_in_step_on(&"a".into())
        };
        assert!(leaves(false));
        assert!(!leaves(true));
    }

    #[test]
    fn a_copy_that_its_board_can_not_open_does_not_catch_up_before_its_tasks_have_left() {
        let caught_up = |error: Option<&str>, writer: &str| {
            let copy = |node: &str, state| VolumeCopy {
                node: node.into(),
                state,
                ..VolumeCopy::default()
            };
            let mut volume = ReplicatedVolume {
                id: "v".into(),
                copies: vec![copy("a", CopyState::Outdated), copy("b", CopyState::InStep)],
                writer: Some(writer.into()),
                ..ReplicatedVolume::default()
            };
            let reported = |node: &str, report: VolumeReport| {
                let copies = [("v".into(), report)].into();
                (NodeId::from(node), NodeVolumes { room: 0, copies })
            };
            let own = VolumeReport {
                error: error.map(str::to_owned),
                ..VolumeReport::default()
            };
            let other = VolumeReport {
                peer_in_step: true,
                ..VolumeReport::default()
            };
            let reports = Reports {
                volumes: [reported("a", own), reported("b", other)].into(),
                ..Reports::default()
            };
            let (view, mut rng) = (View::default(), rand::rngs::StdRng::seed_from_u64(1));
            let draft = Draft::new(&view, &reports, Timestamp::UNIX_EPOCH, &mut rng);
            super::caught_up(&draft, &mut volume);
            volume.is_in_step_on(&"a".into())
        };
        assert!(!caught_up(Some("a local volume is in the way"), "a"));
        assert!(caught_up(Some("a local volume is in the way"), "b"));
        assert!(caught_up(None, "a"));
    }
}

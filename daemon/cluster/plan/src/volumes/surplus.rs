//! Copies that boards are not to keep, and when they can go.

use super::{is_gone, last_writer, report, users};
use crate::draft::Draft;
use jiff::SignedDuration;
use model::{NodeId, NodeState, ReplicatedVolume, VolumeCopy};

/// A board that is down or drained keeps its copies for so long.
pub(super) const ABSENCE_LIMIT: SignedDuration = SignedDuration::from_mins(30);

/// True if the board is not to keep its copies; `at_once`: also if it was drained a moment ago.
pub(super) fn leaves(draft: &mut Draft<'_>, id: &NodeId, at_once: bool) -> bool {
    let Some(node) = draft.node(id) else { return true };
    let since = match (node.status.state, draft.drained_since(id)) {
        (NodeState::Down, _) => draft.reports.nodes.get(id).map(|report| report.since),
        (_, None) => return false,
        (_, Some(_)) if at_once => return true,
        (_, since) => since,
    };
    match since.and_then(|since| draft.deadline(since, ABSENCE_LIMIT)) {
        Some(until) => {
            draft.wake(until);
            false
        }
        None => true,
    }
}

/// True if a board that is there could not mend its copy for long.
pub(super) fn has_failed(draft: &mut Draft<'_>, volume: &ReplicatedVolume, copy: &VolumeCopy) -> bool {
    let fails = report(draft, volume, &copy.node).is_some_and(|report| report.error.is_some());
    match copy
        .since
        .or(copy.placed)
        .filter(|_| fails)
        .map(|since| draft.deadline(since, ABSENCE_LIMIT))
    {
        Some(Some(until)) => {
            draft.wake(until);
            false
        }
        Some(None) => true,
        None => false,
    }
}

/// True if a task has the volume open, or none wants it. Only then is a copy given up that is in step: the other one may turn out to be of no
/// use.
pub(super) fn is_settled(draft: &Draft<'_>, volume: &ReplicatedVolume) -> bool {
    match &volume.writer {
        Some(writer) => {
            report(draft, volume, writer).is_some_and(|report| report.open && report.epoch == volume.epoch)
        }
        None => !users(draft, volume).any(|task| task.is_wanted()),
    }
}

/// True if a new copy can be made from this one.
pub(super) fn is_source(draft: &Draft<'_>, volume: &ReplicatedVolume, copy: &VolumeCopy) -> bool {
    volume.is_in_step_on(&copy.node)
        // After a long power cut, the last writer's copy would be given up as soon as the other board is back.
        && last_writer::wait(draft, volume).is_none_or(|wait| wait.copy != copy.node)
        // Else the only good copy might be given up for it. What its board has not reported yet is not known: the managers may be new, or have gone
        // on with an earlier state.
        && report(draft, volume, &copy.node)
            .is_some_and(|report| report.generation == volume.generation && !report.behind)
        && draft
            .node(&copy.node)
            .is_some_and(|node| node.status.state == NodeState::Ready)
}

/// The first of these copies that can go: another one is in step on a board that is there, and this one is not in use. Outdated
/// ones first.
pub(super) fn dispensable(
    draft: &Draft<'_>,
    volume: &ReplicatedVolume,
    nodes: Vec<NodeId>,
) -> Option<NodeId> {
    let in_use = |node: &NodeId| {
        let mut holders = volume.writer.iter().chain(&volume.closing);
        holders.any(|holder| holder == node) && !is_gone(draft, node)
    };
    let may_go = |node: &NodeId| {
        let mut others = volume.copies.iter().filter(|copy| copy.node != *node);
        volume.copy_on(node).is_some() && others.any(|other| is_source(draft, volume, other)) && !in_use(node)
    };
    let candidates = nodes.into_iter().filter(may_go);
    candidates.min_by_key(|node| (volume.is_in_step_on(node), node.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draft::time::after;
    use crate::{NodeVolumes, Reports};
    use model::{Timestamp, VolumeReport};
    use rand::SeedableRng as _;
    use state::View;

    #[test]
    fn a_new_copy_that_its_board_can_not_make_is_given_up_in_the_end() {
        let gives_up = |minutes, error: Option<&str>| {
            let copy = VolumeCopy {
                node: "a".into(),
                placed: Some(Timestamp::UNIX_EPOCH),
                ..VolumeCopy::default()
            };
            let volume = ReplicatedVolume {
                id: "v".into(),
                ..ReplicatedVolume::default()
            };
            let report = VolumeReport {
                error: error.map(str::to_owned),
                ..VolumeReport::default()
            };
            let copies = [("v".into(), report)].into();
            let reports = Reports {
                volumes: [("a".into(), NodeVolumes { room: 0, copies })].into(),
                ..Reports::default()
            };
            let now = after(Timestamp::UNIX_EPOCH, SignedDuration::from_mins(minutes));
            let (view, mut rng) = (View::default(), rand::rngs::StdRng::seed_from_u64(1));
            let mut draft = Draft::new(&view, &reports, now, &mut rng);
            has_failed(&mut draft, &volume, &copy)
        };
        assert!(!gives_up(29, Some("its card takes no files")));
        assert!(gives_up(31, Some("its card takes no files")));
        assert!(!gives_up(31, None));
    }
}

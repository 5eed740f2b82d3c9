//! Conditions of replicated volumes.

use crate::ClusterView;
use crate::volumes::{missing_copy, move_obstacle};
use model::{
    Condition, ConditionKind, CopyState, NodeId, ReplicatedVolume, Severity, Subject, Timestamp, VolumeCopy,
    VolumeReport, is_being_filled,
};
use rand::Rng;

pub(super) fn conditions(cluster: &ClusterView, rng: &mut impl Rng) -> Vec<Condition> {
    let mut all = Vec::new();
    for volume in cluster
        .view
        .volumes()
        .filter(|volume| !is_being_filled(&volume.spec.name))
    {
        let mut found = Vec::from_iter(unavailable(cluster, volume).or_else(|| degraded(cluster, volume)));
        found.extend(
            volume
                .copies
                .iter()
                .filter_map(|copy| of_report(cluster, volume, &copy.node)),
        );
        if let Some(obstacle) = move_obstacle(&cluster.view, &cluster.reports, volume, cluster.now, rng) {
            let blocked = Condition::new(
                ConditionKind::MoveBlocked,
                format!("its move is blocked: {obstacle}"),
            );
            found.push(blocked.advise("fix the cause, or move the volume to another board"));
        }
        let subject = Subject::volume(&volume.spec.name);
        all.extend(found.into_iter().map(|one| one.about(subject.clone())));
    }
    all
}

fn report<'a>(
    cluster: &'a ClusterView,
    volume: &ReplicatedVolume,
    node: &NodeId,
) -> Option<&'a VolumeReport> {
    cluster.reports.volumes.get(node)?.copies.get(&volume.id)
}

fn is_usable(cluster: &ClusterView, copy: &VolumeCopy) -> bool {
    copy.state == CopyState::InStep && !cluster.is_gone(&copy.node)
}

fn down_since(cluster: &ClusterView, node: &NodeId) -> Option<Timestamp> {
    let report = cluster.reports.nodes.get(node);
    report
        .filter(|_| cluster.is_gone(node))
        .map(|report| report.since)
}

/// A volume that was in use, and has no complete copy on a board that is up.
fn unavailable(cluster: &ClusterView, volume: &ReplicatedVolume) -> Option<Condition> {
    if volume.epoch == 0 || volume.copies.iter().any(|copy| is_usable(cluster, copy)) {
        return None;
    }
    let complete = || {
        volume
            .copies
            .iter()
            .filter(|copy| copy.state == CopyState::InStep)
    };
    let boards: Vec<String> = complete().map(|copy| cluster.board_name(&copy.node)).collect();
    let outdated = volume
        .copies
        .iter()
        .find(|copy| !cluster.is_gone(&copy.node) && !copy.has_nothing(report(cluster, volume, &copy.node)));
    let way_on = match outdated.map(|copy| cluster.board_name(&copy.node)) {
        Some(board) => format!(
            "\"bramble volume accept-outdated {} --board {board}\" continues with that board's older files",
            volume.spec.name
        ),
        None => "\"bramble restore --lost\" restores the last backup".to_owned(),
    };
    let advice = match boards.is_empty() {
        true => way_on,
        false => format!(
            "switch {} on. If that is not possible, {way_on}",
            boards.join(" or ")
        ),
    };
    let since = complete()
        .filter_map(|copy| down_since(cluster, &copy.node))
        .max();
    let condition = Condition::new(
        ConditionKind::VolumeUnavailable,
        "no running board has a complete copy",
    );
    Some(condition.since(since).advise(advice))
}

/// A volume with fewer complete copies than it is to have.
fn degraded(cluster: &ClusterView, volume: &ReplicatedVolume) -> Option<Condition> {
    let usable = volume
        .copies
        .iter()
        .filter(|copy| is_usable(cluster, copy))
        .count();
    let wanted = volume.spec.copies;
    if usable >= usize::from(wanted) {
        return None;
    }
    let degraded = |why: String| {
        Condition::new(
            ConditionKind::VolumeDegraded,
            format!("{usable} of {wanted} copies are usable: {why}"),
        )
    };
    let Some(copy) = volume.copies.iter().find(|copy| !is_usable(cluster, copy)) else {
        let why = missing_copy(&cluster.view, &cluster.reports, volume)?;
        return Some(
            degraded(why).advise("add a board that can hold a copy, or free space on an existing board"),
        );
    };
    let board = cluster.board_name(&copy.node);
    if cluster.is_gone(&copy.node) {
        let condition =
            degraded(format!("{board} is down")).since(copy.since.or(down_since(cluster, &copy.node)));
        return Some(condition.advise(format!(
            "switch {board} on, or wait until a third board gets the copy"
        )));
    }
    let condition = match copy.since {
        Some(since) => degraded(format!("the copy on {board} is behind")).since(since),
        // A new copy is expected to be empty at first.
        None => degraded(format!("the copy on {board} is still synchronizing"))
            .since(copy.placed)
            .with_severity(Severity::Hint),
    };
    Some(condition.advise(format!(
        "\"docker volume inspect {}\" shows the progress",
        volume.spec.name
    )))
}

fn of_report(cluster: &ClusterView, volume: &ReplicatedVolume, node: &NodeId) -> Option<Condition> {
    let report = report(cluster, volume, node).filter(|_| !cluster.is_gone(node))?;
    if let Some(error) = &report.error {
        let message = format!("on {}: {error}", cluster.board_name(node));
        return Some(Condition::new(ConditionKind::VolumeError, message));
    }
    report.full.then(|| {
        let advice = format!(
            "remove files, or enlarge the volume: \"docker volume create --driver replicated --opt size=SIZE {}\"",
            volume.spec.name
        );
        Condition::new(ConditionKind::VolumeFull, "the volume is full").advise(advice)
    })
}

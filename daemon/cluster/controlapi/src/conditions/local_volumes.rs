//! Conditions of local volumes and folders, and of the services that wait for them.

use super::wrong_data::HeldData;
use crate::ClusterView;
use model::{
    Condition, ConditionKind, Contents, LocalCopy, LocalVolume, Mismatch, Service, Severity, Subject,
    SubjectKind, first_names, notice,
};
use plan::{DataWait, data_waits};
use rand::Rng;

/// Services that wait for data: its board is lost, or the data can't move to a board that may run them.
pub(super) fn waits(cluster: &ClusterView, rng: &mut impl Rng) -> Vec<Condition> {
    let condition = |wait: DataWait| {
        let service = cluster
            .view
            .services()
            .find(|service| service.spec.name == wait.service);
        let id = service.map_or("", |service| service.id.as_str());
        let condition = Condition::new(ConditionKind::WaitsForData, notice!["it waits: ", wait.message]);
        let condition = condition
            .about(Subject::new(SubjectKind::Service, wait.service, id))
            .since(wait.since);
        match wait.advice {
            Some(advice) => condition.advise(advice),
            // The wait ends by itself.
            None => condition.passing(),
        }
    };
    let waits = data_waits(&cluster.view, &cluster.reports, cluster.now, rng);
    waits.into_iter().map(condition).collect()
}

/// Conflicting and superseded copies, and copies that lack the expected data.
pub(super) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let mut all = Vec::new();
    for volume in cluster.view.local_volumes() {
        // A volume is on two boards while it moves, and until the boards have reported the move.
        let is_arriving = volume.copies.iter().any(|copy| copy.arrived_at.is_some());
        if is_arriving
            || cluster
                .view
                .operations()
                .any(|operation| operation.locks(&volume.name))
        {
            continue;
        }
        let superseded = volume
            .copies
            .iter()
            .filter_map(|copy| superseded(cluster, volume, copy));
        let wrong = volume
            .copies
            .iter()
            .filter_map(|copy| wrong_data(cluster, volume, copy));
        let found = wrong.chain(twins(cluster, volume)).chain(superseded);
        all.extend(found.map(|one| one.about(Subject::volume(&volume.name))));
    }
    all
}

fn has_files(copy: &LocalCopy) -> bool {
    matches!(copy.contents, Contents::Files | Contents::Device)
}

/// True of a service that is meant to have a volume of its own on each board.
fn runs_on_several_boards(service: &Service) -> bool {
    service.spec.is_global() || service.spec.replicas().is_some_and(|replicas| replicas > 1)
}

/// True of a copy whose files no board can reach now.
fn is_lost(cluster: &ClusterView, copy: &LocalCopy) -> bool {
    copy.is_unavailable() || cluster.is_gone(&copy.node)
}

/// A copy's board as commands name it. A new board may have the name of a lost one, so the node's ID tells those apart.
fn board_of<'v>(volume: &LocalVolume, copy: &'v LocalCopy) -> &'v str {
    let is_namesake = |other: &LocalCopy| other.node != copy.node && other.board == copy.board;
    match volume.copies.iter().any(is_namesake) {
        true => copy.node.as_str(),
        false => &copy.board,
    }
}

/// The same for messages.
fn board_in_words(volume: &LocalVolume, copy: &LocalCopy) -> String {
    match board_of(volume, copy) {
        board if board == copy.board => board.to_owned(),
        node => format!("{} (node {node})", copy.board),
    }
}

fn wrong_data(cluster: &ClusterView, volume: &LocalVolume, copy: &LocalCopy) -> Option<Condition> {
    // A board with another card holds the volume's name too.
    let is_missing = copy.contents == Contents::Missing && copy.mark.is_some();
    let mismatch = copy.mismatch.or(is_missing.then_some(Mismatch::Absent));
    let held = HeldData {
        name: &volume.name,
        node: &cluster.view.node(&copy.node)?.id,
        board: board_of(volume, copy),
        mismatch: mismatch?,
        has_other_card: copy.mismatch.is_none(),
    };
    Some(held.condition(cluster))
}

fn twins(cluster: &ClusterView, volume: &LocalVolume) -> Option<Condition> {
    let (name, primary) = (&volume.name, volume.primary().filter(|_| !volume.is_folder())?);
    let is_twin = |copy: &&LocalCopy| {
        copy.node != primary.node
            && !copy.is_superseded
            && has_files(copy)
            && cluster.view.node(&copy.node).is_some()
            && !(copy.board == primary.board && cluster.is_gone(&copy.node))
    };
    let twins: Vec<&LocalCopy> = volume.copies.iter().filter(is_twin).collect();
    let board = board_of(volume, twins.first()?);
    let services = cluster.view.services();
    let users: Vec<_> = services
        .filter(|service| service.spec.task_template.mounts_volume(name))
        .collect();
    // Services without volume affinity choose no copy.
    let is_unbound = !users.is_empty() && volume.chosen_copy().is_none();
    if is_unbound || users.iter().any(|service| runs_on_several_boards(service)) {
        return None;
    }
    let boards: Vec<String> = twins.iter().map(|copy| board_in_words(volume, copy)).collect();
    let (own, others) = (board_in_words(volume, primary), first_names(&boards));
    let switch = format!("\"bramble volume use {name} {board}\" switches the volume to them");
    let (message, advice) = match is_lost(cluster, primary) {
        true => (
            format!(
                "the volume's files on {own} can't be reached, but {others} has files under the same name"
            ),
            format!("keep these files, as they may be the only ones: {switch}"),
        ),
        false => (
            format!("the volume is on {own}, but a different volume with the same name exists on {others}"),
            format!("\"docker volume rm {board}/{name}\" removes the files on {board}, {switch}"),
        ),
    };
    let since = twins
        .iter()
        .filter_map(|copy| copy.created_at)
        .min()
        .max(primary.created_at);
    let condition = Condition::new(ConditionKind::VolumeTwins, message)
        .since(since)
        .advise(advice);
    Some(match users.is_empty() {
        true => condition.with_severity(Severity::Hint),
        false => condition,
    })
}

/// A copy that the cluster abandoned while its board was away, once the board is back.
fn superseded(cluster: &ClusterView, volume: &LocalVolume, copy: &LocalCopy) -> Option<Condition> {
    if !copy.is_superseded || !has_files(copy) || cluster.is_gone(&copy.node) {
        return None;
    }
    let (name, board, keeper) = (&volume.name, board_of(volume, copy), board_in_words(volume, copy));
    let message = match volume.primary() {
        Some(primary) => format!(
            "{keeper} keeps files that were superseded by those on {}",
            board_in_words(volume, primary)
        ),
        None => format!("{keeper} keeps old files of the volume that the cluster no longer uses"),
    };
    let go_back = format!("\"bramble volume use {name} {board}\" switches back to them");
    let condition = Condition::new(ConditionKind::VolumeSuperseded, message);
    Some(match volume.is_folder() {
        // Bramble never removes a folder of a board, and does not learn when a user has.
        true => condition.with_severity(Severity::Hint).advise(go_back),
        false if volume.primary().is_some_and(|primary| is_lost(cluster, primary)) => {
            condition.advise(go_back)
        }
        false => condition.advise(format!(
            "\"docker volume rm {board}/{name}\" removes them, {go_back}"
        )),
    })
}

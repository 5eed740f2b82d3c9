//! Room for copies of volumes, as boards have reported it.

use model::errdefs::Error;
use model::{Availability, MAX_VOLUME_SIZE, Node, NodeState, ReplicatedVolume, ReplicatedVolumeSpec};
use plan::Reports;
use state::View;

/// Refuses a size that a volume can't have on any board.
fn check_size(size: u64) -> Result<(), Error> {
    match size > MAX_VOLUME_SIZE {
        true => Err(Error::invalid(format!(
            "invalid size {} for a replicated volume: the maximum is 1t",
            in_words(size)
        ))),
        false => Ok(()),
    }
}

/// Refuses a volume that no board can hold. One that has not reported its room yet may have enough.
pub(super) fn for_new(view: &View, reports: &Reports, spec: &ReplicatedVolumeSpec) -> Result<(), Error> {
    check_size(spec.size)?;
    let boards: Vec<&Node> = view
        .nodes()
        .map(|node| &**node)
        .filter(|node| node.description.replicates_volumes())
        .collect();
    if boards.is_empty() {
        return Err(Error::precondition(
            "no board can hold replicated volumes: they require the kernel module drbd and the package drbd-utils, both included \
             in Bramble's image",
        ));
    }
    let rooms = boards.iter().map(|node| {
        let reported = reports.volumes.get(&node.id);
        (reported.map_or(u64::MAX, |reported| reported.room), *node)
    });
    match rooms.max_by_key(|(room, _)| *room) {
        Some((room, node)) if room < spec.size => Err(Error::precondition(format!(
            "no board has room for {}: the largest available space is {} on {}",
            in_words(spec.size),
            in_words(room),
            node.description.hostname
        ))),
        _ => Ok(()),
    }
}

/// Refuses a size that a board with a copy has no room for.
pub(super) fn for_growth(
    view: &View,
    reports: &Reports,
    volume: &ReplicatedVolume,
    size: u64,
) -> Result<(), Error> {
    let more = size.saturating_sub(volume.spec.size);
    // An earlier release may have accepted a larger size, and such a volume must still allow other changes.
    if more > 0 {
        check_size(size)?;
    }
    for copy in &volume.copies {
        let reported = reports
            .volumes
            .get(&copy.node)
            .filter(|reported| reported.room < more);
        if let (Some(reported), Some(node)) = (reported, view.node(&copy.node)) {
            return Err(Error::precondition(format!(
                "board {} has no room for another {} of volume {}: only {} is available",
                node.description.hostname,
                in_words(more),
                volume.spec.name,
                in_words(reported.room)
            )));
        }
    }
    Ok(())
}

/// The reason why a volume has fewer copies than it is to have; none if it has them all, or is about to get them.
pub fn missing_copy(view: &View, reports: &Reports, volume: &ReplicatedVolume) -> Option<String> {
    if volume.copies.len() >= usize::from(volume.spec.copies) {
        return None;
    }
    let board = match volume.copies.is_empty() {
        true => "board",
        false => "other board",
    };
    let nodes = view.nodes().map(|node| &**node);
    let mut boards: Vec<&Node> = nodes.filter(|node| volume.copy_on(&node.id).is_none()).collect();
    if boards.is_empty() {
        return Some(format!("the cluster has no {board}"));
    }
    boards.retain(|node| node.description.replicates_volumes());
    if boards.is_empty() {
        return Some(format!("no {board} can hold replicated volumes"));
    }
    boards.retain(|node| {
        let report = reports.nodes.get(&node.id);
        node.spec.availability == Availability::Active
            && report.is_some_and(|report| report.state == NodeState::Ready)
    });
    if boards.is_empty() {
        return Some(format!("no {board} that can hold a copy is up and accepts tasks"));
    }
    let unfit = |node: &Node| {
        reports
            .nodes
            .get(&node.id)
            .and_then(|report| report.unfit.as_ref())
    };
    let ailing = boards.iter().find_map(|node| Some((*node, unfit(node)?)));
    boards.retain(|node| unfit(node).is_none());
    if let Some((node, unfit)) = ailing.filter(|_| boards.is_empty()) {
        return Some(format!(
            "{} is unhealthy ({})",
            node.description.hostname, unfit.text
        ));
    }
    let rooms = boards
        .iter()
        .filter_map(|node| Some((reports.volumes.get(&node.id)?.room, node)));
    let (room, node) = rooms.max_by_key(|(room, _)| *room)?;
    (room < volume.spec.size).then(|| {
        format!(
            "no {board} has room for {}: the largest available space is {} on {}",
            in_words(volume.spec.size),
            in_words(room),
            node.description.hostname
        )
    })
}

/// Formats a size such as `1.5 GiB` or `512 MiB`, rounded down so that it never overstates the space.
pub(super) fn in_words(bytes: u64) -> String {
    let mebibytes = bytes >> 20;
    match mebibytes {
        0..1024 => format!("{mebibytes} MiB"),
        _ => format!("{}.{} GiB", mebibytes >> 10, (mebibytes % 1024) * 10 / 1024),
    }
}

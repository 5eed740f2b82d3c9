//! The steps that save volumes, and the wait for a board that is away.

use super::{apps, home, is_saved, is_trusted, unattempted};
use crate::draft::Draft;
use crate::operations::{Next, Outcome, add_note, lock_holder, present};
use jiff::SignedDuration;
use model::settings::backup::REPOSITORY;
use model::{
    Action, Backup, BackupStatus, BackupStep, Node, NodeId, NodeState, Operation, Phase, Protocol, Save,
    SavedApp, Step, Timestamp,
};
use state::Format;
use std::collections::BTreeSet;

/// A board that went down is waited for so long: it may be restarting.
const AWAY: SignedDuration = SignedDuration::from_mins(2);
/// The steps that one backup repeats because a board was away.
const MAX_RETRIES: u32 = 3;

/// The boards of a step that saves volumes, each with its share.
pub(super) fn shares(step: &Step) -> Vec<(&NodeId, &Save)> {
    match (&step.action, &step.node) {
        (Action::Backup(BackupStep::Save(share)), Some(node)) => vec![(node, share)],
        (Action::Backup(BackupStep::SaveTogether(all)), _) => {
            all.iter().map(|(node, share)| (node, share)).collect()
        }
        _ => Vec::new(),
    }
}

/// Checks that all boards of a step are still there.
pub(super) fn check_boards(draft: &Draft<'_>, step: &Step) -> Result<(), String> {
    shares(step)
        .iter()
        .try_for_each(|(node, _)| present(draft, node).map(drop))
}

/// True if the board may have some of the volumes. The store does not track anonymous volumes, so any board may have an unknown one.
fn may_have(draft: &Draft<'_>, spec: &Backup, node: &NodeId) -> bool {
    let has = |name: &String| match (draft.volume_named(name), draft.local_volume(name)) {
        (Some(replicated), _) => replicated.writer.as_ref() == Some(node),
        (None, Some(local)) => local.copy_on(node).is_some(),
        (None, None) => true,
    };
    spec.volumes.is_empty() || spec.volumes.iter().any(has)
}

/// True if the backup needs the board for volumes that the store knows, or for the repository.
fn is_needed(draft: &Draft<'_>, spec: &Backup, node: &Node) -> bool {
    let is_wanted = |name: &String| spec.volumes.is_empty() || spec.volumes.contains(name);
    let repository = draft.backup_setting(spec.place, REPOSITORY).unwrap_or_default();
    let place = repository.split_once(":/");
    let own = super::volumes_saved_by(&node.id, draft.local_volumes(), draft.volumes());
    place.is_some_and(|(board, _)| board == node.description.hostname)
        || is_trusted(draft, node) && own.iter().any(is_wanted)
}

/// The end of the wait for a needed board that has just gone down.
fn awaited_until(draft: &Draft<'_>, spec: &Backup) -> Option<Timestamp> {
    let down = draft.nodes().filter(|node| node.status.state == NodeState::Down);
    let ends = down.filter_map(|node| {
        Some((
            node,
            draft.deadline(draft.reports.nodes.get(&node.id)?.since, AWAY)?,
        ))
    });
    ends.filter(|(node, _)| is_needed(draft, spec, node))
        .map(|(_, end)| end)
        .max()
}

/// True if a step has failed while a board is away. The step then counts as not taken.
pub(super) fn is_to_be_repeated(
    draft: &Draft<'_>,
    operation: &mut Operation,
    spec: &Backup,
    step: &Step,
    outcome: &Outcome,
) -> bool {
    let has_failed = outcome
        .as_ref()
        .map_or(true, |output| !output.backup.failures.is_empty());
    let (phase, status) = (
        operation.status.phase,
        operation.status.backup.get_or_insert_default(),
    );
    if !has_failed
        || phase == Phase::Pruning
        || status.retries >= MAX_RETRIES
        || awaited_until(draft, spec).is_none()
    {
        return false;
    }
    status.retries += 1;
    match &step.node {
        Some(_) => drop(status.asked.pop()),
        None => {
            let saved = shares(step).into_iter().flat_map(|(_, share)| &share.apps);
            for app in saved {
                status.together.remove(&app.name);
            }
        }
    }
    true
}

/// The next step that saves volumes; none once all boards were asked.
pub(super) fn next(draft: &mut Draft<'_>, operation: &mut Operation, spec: &Backup) -> Option<Next> {
    let wait = match operation.status.step.is_some() || operation.status.phase != Phase::Saving {
        true => Next::Phase(Phase::Saving, None),
        false => Next::Wait,
    };
    if let Some(end) = awaited_until(draft, spec) {
        draft.wake(end);
        return Some(wait);
    }
    let groups = apps::groups(draft, spec);
    if let Some(step) = together(draft, operation, spec, &groups) {
        return Some(Next::Phase(Phase::Saving, Some(step)));
    }
    let status = operation.status.backup.get_or_insert_default();
    let mut boards: Vec<_> = draft.nodes().filter(|node| can_save(draft, node)).collect();
    boards.sort_by_key(|node| &node.description.hostname);
    let mut boards = boards.into_iter().map(|node| &node.id);
    let times_asked = |node: &NodeId| status.asked.iter().filter(|asked| *asked == node).count();
    let first = boards
        .clone()
        .find(|node| times_asked(node) == 0 && may_have(draft, spec, node));
    let (node, volumes) = match first {
        Some(node) => (node, spec.volumes.clone()),
        // A volume may have moved to a board that was asked already.
        None => {
            let missed = unattempted(draft, spec, status);
            if lock_holder(draft, &missed).is_some() {
                return Some(wait);
            }
            let on = |node: &NodeId| {
                Vec::from_iter(
                    missed
                        .iter()
                        .filter(|name| home(draft, name).as_ref() == Some(node))
                        .cloned(),
                )
            };
            let node = boards.find(|node| times_asked(node) < 2 && !on(node).is_empty())?;
            (node, on(node))
        }
    };
    let mut share = share(draft, status, spec, node, groups.concat());
    share.volumes = volumes;
    share.apps.retain(|app| apps::boards(draft, app).contains(node));
    for app in &mut share.apps {
        // The step of all its boards has failed, or a volume has moved since.
        let is_split = status.together.contains(&app.name)
            || status.asked.contains(node) && app.volumes.iter().any(|name| status.attempted.contains(name));
        app.is_partial |= is_split && apps::homes(draft, spec, app).contains(node);
    }
    status.asked.push(node.clone());
    Some(Next::Phase(
        Phase::Saving,
        Some(Step::on(node, Action::Backup(BackupStep::Save(share)))),
    ))
}

fn can_save(draft: &Draft<'_>, node: &Node) -> bool {
    node.status.state != NodeState::Down && is_trusted(draft, node)
}

fn share(
    draft: &Draft<'_>,
    status: &BackupStatus,
    spec: &Backup,
    node: &NodeId,
    apps: Vec<SavedApp>,
) -> Save {
    let twins = draft.local_volumes().filter(|volume| {
        is_saved(volume)
            && volume.copy_on(node).is_some()
            && volume.primary().is_some_and(|primary| primary.node != *node)
    });
    Save {
        volumes: spec.volumes.clone(),
        twins: twins.map(|volume| volume.name.clone()).collect(),
        live: spec.live,
        apps,
        done: status.done.get(node).cloned().unwrap_or_default(),
    }
}

/// The step for the next group of apps whose volumes are on several boards.
fn together(
    draft: &Draft<'_>,
    operation: &mut Operation,
    spec: &Backup,
    groups: &[Vec<SavedApp>],
) -> Option<Step> {
    for group in groups {
        let status = operation.status.backup.get_or_insert_default();
        let boards: BTreeSet<NodeId> = group
            .iter()
            .flat_map(|app| apps::homes(draft, spec, app))
            .collect();
        let boards: Vec<&Node> = boards
            .iter()
            .filter_map(|node| draft.node(node))
            .map(AsRef::as_ref)
            .filter(|node| can_save(draft, node))
            .collect();
        if boards.len() < 2
            || !status.asked.is_empty()
            || group.iter().any(|app| status.together.contains(&app.name))
        {
            continue;
        }
        let older = boards
            .iter()
            .find(|node| node.protocol() < Protocol::V3)
            .map(|node| draft.node_name(&node.id));
        if let Some(board) = older.or_else(|| draft.manager_before(Format::Apps)) {
            for SavedApp { name, .. } in group {
                let note = format!(
                    "the volumes of {name} are saved board by board, not at one moment: {board} runs an older release"
                );
                add_note(&mut operation.status, note);
            }
            continue;
        }
        status.together.extend(group.iter().map(|app| app.name.clone()));
        let shares = boards.iter().map(|node| {
            (
                node.id.clone(),
                share(draft, status, spec, &node.id, group.clone()),
            )
        });
        return Some(Step::on_leader(Action::Backup(BackupStep::SaveTogether(
            shares.collect(),
        ))));
    }
    None
}

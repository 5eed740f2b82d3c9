//! The steps that save volumes.

use super::{apps, home, is_saved, is_trusted, unattempted, unsaved, volumes_saved_by};
use crate::draft::Draft;
use crate::operations::{Next, absence, add_note, claims};
use management::{
    Action, Backup, BackupStatus, BackupStep, Operation, OperationSpec, OperationStatus, Phase, Reading,
    Save, SavedApp, Step,
};
use model::{BackupPlace, Node, NodeId, NodeState};
use state::Format;
use std::collections::BTreeSet;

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

/// The volumes whose files a step reads.
pub(in crate::operations) fn volumes_read_by(draft: &Draft<'_>, step: &Step) -> Vec<String> {
    let mut names = BTreeSet::new();
    for (node, share) in shares(step) {
        names.extend(
            share
                .apps
                .iter()
                .flat_map(|app| &app.volumes)
                .chain(&share.volumes)
                .cloned(),
        );
        if share.volumes.is_empty() && step.node.is_some() {
            names.extend(volumes_saved_by(node, draft.local_volumes(), draft.volumes()));
        }
    }
    names.into_iter().collect()
}

/// True if the board may have some of the volumes. The store does not track anonymous volumes, so any board may have an unknown one.
fn may_have(draft: &Draft<'_>, spec: &Backup, node: &NodeId) -> bool {
    let has = |name: &String| match (draft.volume_named(name), draft.local_volume(name)) {
        (Some(replicated), _) => replicated.writer.as_ref() == Some(node),
        (None, _) if draft.share(name).is_some() => false,
        (None, Some(local)) => local.copy_on(node).is_some(),
        (None, None) => true,
    };
    spec.volumes.is_empty() || spec.volumes.iter().any(has)
}

/// The boards that have a copy of one of these volumes. A replicated volume may be opened on either of its boards.
pub(in crate::operations) fn boards_with(draft: &Draft<'_>, volumes: &[String]) -> Vec<NodeId> {
    let has = |node: &NodeId, name: &String| match draft.volume_named(name) {
        Some(replicated) => replicated.copy_on(node).is_some(),
        None => draft
            .local_volume(name)
            .is_some_and(|local| local.copy_on(node).is_some()),
    };
    let all = draft.nodes().map(|node| node.id.clone());
    all.filter(|node| volumes.iter().any(|name| has(node, name)))
        .collect()
}

/// The boards that a backup needs for their volumes, or for the repository.
pub(in crate::operations) fn needed_boards(draft: &Draft<'_>, spec: &Backup) -> Vec<NodeId> {
    let is_wanted = |name: &String| spec.volumes.is_empty() || spec.volumes.contains(name);
    let trusted = draft.nodes().filter(|node| is_trusted(draft, node));
    trusted
        .map(|node| node.id.clone())
        .filter(|node| {
            volumes_saved_by(node, draft.local_volumes(), draft.volumes())
                .iter()
                .chain(&super::scope::on_board(draft, node).folders)
                .any(is_wanted)
                || spec.volumes.is_empty() && unsaved::has_data(draft, node)
        })
        .chain(absence::repository_board(draft, spec.place))
        .collect()
}

/// Takes the current step back if it saves volumes, as if it had not been chosen.
pub(in crate::operations) fn retract(status: &mut OperationStatus) {
    let Some(step) = status.step.take_if(|step| !shares(step).is_empty()) else {
        return;
    };
    let backup = status.backup.get_or_insert_default();
    if step.node.is_some() {
        backup.asked.pop();
        return;
    }
    for app in shares(&step).into_iter().flat_map(|(_, share)| &share.apps) {
        backup.together.remove(&app.name);
    }
}

/// The next step that saves volumes; none once all boards were asked.
pub(super) fn next(draft: &mut Draft<'_>, operation: &mut Operation, spec: &Backup) -> Option<Next> {
    let wait = match operation.status.step.is_some() || operation.status.phase != Phase::Saving {
        true => Next::Phase(Phase::Saving, None),
        false => Next::Wait,
    };
    let needed = needed_boards(draft, spec);
    if absence::awaited(draft, operation, &needed).is_some() {
        return Some(wait);
    }
    let groups = groups(draft, operation, spec);
    if let Some(step) = together(draft, operation, spec, &groups) {
        return Some(Next::Phase(Phase::Saving, Some(step)));
    }
    let status = operation.status.backup.get_or_insert_default();
    let mut boards: Vec<_> = draft.nodes().filter(|node| can_save(draft, node)).collect();
    boards.sort_by_key(|node| &node.description.hostname);
    let mut boards = boards.into_iter().map(|node| &node.id);
    let times_asked = |node: &NodeId| status.asked.iter().filter(|asked| *asked == node).count();
    let has_anonymous = |node: &NodeId| {
        groups
            .iter()
            .flatten()
            .any(|app| apps::anonymous_homes(draft, app).contains(node))
    };
    let first = boards
        .clone()
        .find(|node| times_asked(node) == 0 && (may_have(draft, spec, node) || has_anonymous(node)));
    let (node, volumes) = match first {
        Some(node) => (node, spec.volumes.clone()),
        // A volume may have moved to a board that was asked already.
        None => {
            let missed = unattempted(draft, spec, status);
            // An update has the volumes' files, for which the holder of the lock may be waiting.
            if operation.spec.updated_service().is_none() && claims::check_volumes(draft, &missed).is_err() {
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
        app.is_partial |= is_split(draft, status, spec, (app, node));
        app.with_anonymous &= !status.asked.contains(node);
    }
    status.asked.push(node.clone());
    Some(Next::Phase(
        Phase::Saving,
        Some(Step::on(node, Action::Backup(BackupStep::Save(share)))),
    ))
}

/// The groups that a backup has. An update has claimed only the boards of its named volumes.
fn groups(draft: &Draft<'_>, operation: &Operation, spec: &Backup) -> Vec<Vec<SavedApp>> {
    let mut groups = apps::groups(draft, spec);
    for app in groups.iter_mut().flatten() {
        app.with_anonymous = matches!(operation.spec, OperationSpec::Backup(_));
    }
    groups
}

/// True if a board saves a part of an app apart from the rest: the step of all its boards has failed, or a volume has moved since.
fn is_split(
    draft: &Draft<'_>,
    status: &BackupStatus,
    spec: &Backup,
    (app, node): (&SavedApp, &NodeId),
) -> bool {
    let homes = apps::homes(draft, spec, app);
    if status.together.contains(&app.name) {
        return homes.contains(node) || apps::anonymous_homes(draft, app).contains(node);
    }
    let has_moved =
        status.asked.contains(node) || homes.len() > 1 && draft.manager_before(Format::Apps).is_none();
    has_moved && is_attempted(status, app) && homes.contains(node)
}

fn is_attempted(status: &BackupStatus, app: &SavedApp) -> bool {
    app.volumes.iter().any(|name| status.attempted.contains(name))
}

pub(super) fn can_save(draft: &Draft<'_>, node: &Node) -> bool {
    node.status.state != NodeState::Down && is_trusted(draft, node)
}

fn share(
    draft: &Draft<'_>,
    status: &BackupStatus,
    spec: &Backup,
    node: &NodeId,
    apps: Vec<SavedApp>,
) -> Save {
    let scope = super::scope::on_board(draft, node);
    let twins = draft.local_volumes().filter(|volume| {
        // A board's own files under a share's name are not that share's.
        let is_share = draft.share(&volume.name).is_some();
        (is_saved(volume) || scope.folders.contains(&volume.name))
            && volume.copy_on(node).is_some()
            && volume
                .primary()
                .is_some_and(|primary| is_share || primary.node != *node)
    });
    let reading = Reading {
        read_back: spec.nightly,
        accepted: draft.place_status(BackupPlace::First).accepted.0.clone(),
        is_untraced: super::tracing::is_off(draft),
    };
    Save {
        volumes: spec.volumes.clone(),
        twins: twins.map(|volume| volume.name.clone()).collect(),
        live: spec.live,
        apps,
        done: status.done.get(node).cloned().unwrap_or_default(),
        may_be_empty: false,
        scope,
        reading,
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
        let homes: BTreeSet<NodeId> = group
            .iter()
            .flat_map(|app| apps::homes(draft, spec, app))
            .collect();
        let mut boards = homes.clone();
        boards.extend(group.iter().flat_map(|app| apps::anonymous_homes(draft, app)));
        let boards: Vec<&Node> = boards
            .iter()
            .filter_map(|node| draft.node(node))
            .map(AsRef::as_ref)
            .filter(|node| can_save(draft, node))
            .collect();
        if boards.len() < 2
            || boards
                .iter()
                .any(|node| !homes.contains(&node.id) && status.asked.contains(&node.id))
            || group.iter().any(|app| is_attempted(status, app))
            || group.iter().any(|app| status.together.contains(&app.name))
        {
            continue;
        }
        if let Some(board) = draft.manager_before(Format::Apps) {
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
            let share = Save {
                may_be_empty: !homes.contains(&node.id),
                ..share(draft, status, spec, &node.id, group.clone())
            };
            (node.id.clone(), share)
        });
        return Some(Step::on_leader(Action::Backup(BackupStep::SaveTogether(
            shares.collect(),
        ))));
    }
    None
}

//! The steps that save included shares.
//!
//! A share is no part of its app's moment: one board saves it in a step of its own, after all volumes, and pauses nobody. So a server that
//! is away spoils no other snapshot, and no restore of an app or a cluster finds the share among the data that it replaces.

use super::{add_failure, steps};
use crate::apps::scope;
use crate::draft::Draft;
use crate::operations::{Next, add_note};
use management::{Action, Backup, BackupScope, BackupStep, Operation, OperationSpec, Phase, Save, Step};
use model::settings::backup::REPOSITORY;
use model::{BackupPlace, Exclusions, Node, NodeId, Protocol, ShareLocation};

/// The share that a step saves.
pub(super) fn saved_by(step: &Step) -> Option<&String> {
    match &step.action {
        Action::Backup(BackupStep::Save(save)) => save.scope.share.as_ref(),
        _ => None,
    }
}

/// The step for the next share; none once all were attempted. The backup before an update has no shares.
pub(super) fn next(draft: &Draft<'_>, operation: &mut Operation, spec: &Backup) -> Option<Next> {
    if !matches!(operation.spec, OperationSpec::Backup(_)) {
        return None;
    }

    for name in scope::shares(draft) {
        let status = operation.status.backup.get_or_insert_default();
        if status.attempted.contains(&name) || !(spec.volumes.is_empty() || spec.volumes.contains(&name)) {
            continue;
        }

        let is_in_itself = place_within(draft, spec.place, &name).is_some();
        if let Some(node) = board(draft, &name).filter(|_| !is_in_itself) {
            status.asked.push(node.clone());
            return Some(Next::Phase(Phase::Saving, Some(step(draft, &node, name))));
        }

        status.attempted.insert(name.clone());
        if is_in_itself {
            refuse_itself(draft, operation, spec.place, &name);
        } else {
            let text = format!("share {name} was not saved: no trusted board of this release answers");
            add_failure(operation, text);
        }
    }
    None
}

/// A backup beside its files would be lost with them. That fails no backup if the other place gets the share.
fn refuse_itself(draft: &Draft<'_>, operation: &mut Operation, place: BackupPlace, name: &str) {
    let text = format!(
        "share {name} is not saved at the {}, which is on that share",
        place.title()
    );
    let takes_it = |other| draft.backup_secret(other).is_some() && place_within(draft, other, name).is_none();
    if BackupPlace::ALL.into_iter().any(takes_it) {
        return add_note(&mut operation.status, text);
    }

    let advice = format!(
        "add a place elsewhere (bramble backup init --second), or take the share out of the label {}",
        spec::INCLUDE_LABEL
    );
    add_failure(operation, format!("{text}: {advice}"));
}

/// The path of a place's repository among a share's files, if it is there.
fn place_within(draft: &Draft<'_>, place: BackupPlace, name: &str) -> Option<String> {
    let text = draft.backup_setting(place, REPOSITORY)?;
    let location = ShareLocation::parse(&text)?;
    location.path_within(&draft.share(location.share)?.source, &draft.share(name)?.source)
}

/// The board that reads a share. The server is known to admit a board on which a task has the share.
fn board(draft: &Draft<'_>, name: &str) -> Option<NodeId> {
    let has_fault = |node: &Node| {
        let inventory = draft.reports.inventories.get(&node.id);
        inventory.is_some_and(|inventory| inventory.share_faults.contains_key(name))
    };
    let mounts_it = |node: &Node| {
        let mut tasks = draft.tasks_on(&node.id);
        tasks.any(|task| task.is_wanted() && task.spec.mounts_volume(name))
    };

    let able = draft
        .nodes()
        .filter(|node| steps::can_save(draft, node) && node.protocol() >= Protocol::V5);
    let best = able.min_by_key(|node| (has_fault(node), !mounts_it(node), &node.description.hostname));
    best.map(|node| node.id.clone())
}

fn step(draft: &Draft<'_>, node: &NodeId, name: String) -> Step {
    // The other place may be on this share, and its repository is no part of the app's files.
    let places = BackupPlace::ALL.map(|place| place_within(draft, place, &name));
    let places = places
        .iter()
        .flatten()
        .map(|path| if path.is_empty() { "*" } else { path });
    let excluded = Exclusions::from_iter(scope::excluded(draft, &name).patterns().chain(places));

    let save = Save {
        volumes: vec![name.clone()],
        live: true,
        scope: BackupScope {
            excluded: [(name.clone(), excluded)].into(),
            share: Some(name),
            ..BackupScope::default()
        },
        ..Save::default()
    };
    Step::on(node, Action::Backup(BackupStep::Save(save)))
}

//! The undo of an action whose files are set aside. The boards own those files, and list them in their
//! inventories.
//!
//! The undo of a restore is a restore, which stops the programs and has one commit. The boards undo any other
//! action by renames, while the programs run.

use super::{Chooser, RestoreInput, Unplanned, choice, places, second_attempt, to_the_minute};
use crate::Reports;
use management::{
    AppStatus, BackupListing, OperationSpec, Restore, RestoreApp, RestoreNotice, RestoreNoticeKind,
    RestorePlan, UndoWish, Undoable,
};
use model::errdefs::Error;
use model::{
    AppSnapshot, AsideCause, AsideSize, BackupPlace, LocalCopy, NodeId, Notice, OperationId, SET_ASIDE_DAYS,
    SetAside, notice,
};
use state::View;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// An action's files of one volume, on a node.
pub type Part = (NodeId, SetAside);

/// The snapshots that a prune must keep, as undos take their unchanged files from there. A board that is off
/// can't list its undos, so the last restore of each of its volumes counts.
pub fn needed_snapshots<'a>(view: &'a View, reports: &'a Reports) -> BTreeSet<&'a str> {
    let entries = reports
        .inventories
        .values()
        .flat_map(|inventory| &inventory.set_aside);

    let is_silent =
        |copy: &LocalCopy| view.node(&copy.node).is_some() && !reports.inventories.contains_key(&copy.node);
    let unreported = view
        .local_volumes()
        .filter(|volume| volume.copies.iter().any(is_silent))
        .filter_map(|volume| second_attempt::last_attempt(view.operations(), &volume.name));

    let listed = entries.filter_map(SetAside::snapshot);
    listed.chain(unreported.map(|(_, snapshot)| snapshot)).collect()
}

/// Lists the actions, the newest first.
pub fn list(input: &RestoreInput) -> Vec<Undoable> {
    let mut actions: BTreeMap<&OperationId, Vec<Part>> = BTreeMap::new();
    for part in &input.set_aside {
        actions.entry(&part.1.id).or_default().push(part.clone());
    }

    let mut all: Vec<Undoable> = actions
        .values()
        .filter_map(|parts| describe(input, parts))
        .collect();
    all.sort_by_key(|action| Reverse(action.time));
    all
}

/// The parts that a wish names.
///
/// # Errors
/// If the wish names no action, several actions, or a volume that the action lacks.
pub fn parts(input: &RestoreInput, wish: &UndoWish) -> Result<Vec<Part>, Error> {
    let mut parts = input.set_aside.clone();
    parts.retain(|(_, entry)| !wish.id.is_empty() && entry.id.as_str().starts_with(&wish.id));

    let Some((_, first)) = parts.first() else {
        return Err(Error::NotFound(format!(
            "no board that answers has set files aside as {}: see bramble undo",
            wish.id
        )));
    };
    if parts.iter().any(|(_, entry)| entry.id != first.id) {
        return Err(Error::Invalid(format!(
            "{} is ambiguous: several IDs have this prefix",
            wish.id
        )));
    }

    let is_unknown = |name: &&String| parts.iter().all(|(_, entry)| entry.volume != **name);
    if let Some(name) = wish.volumes.iter().find(is_unknown) {
        return Err(Error::NotFound(format!(
            "{} has no files of {name}: see bramble undo",
            wish.id
        )));
    }

    parts.retain(|(_, entry)| wish.volumes.is_empty() || wish.volumes.contains(&entry.volume));
    Ok(parts)
}

/// Checks that the parts can return now.
///
/// # Errors
/// The obstacle, and its remedy.
pub fn check(input: &RestoreInput, parts: &[Part]) -> Result<(), Error> {
    let obstacle = parts.iter().find_map(|part| obstacle(input, part));
    obstacle.map_or(Ok(()), |obstacle| Err(Error::Conflict(obstacle.text)))
}

fn obstacle(input: &RestoreInput, (node, entry): &Part) -> Option<Notice> {
    let name = &entry.volume;
    let volume = Notice::volume(name);

    if let Some(operation) = input.operations.iter().find(|operation| operation.locks(name)) {
        return Some(notice![
            "The undo has to wait until \"",
            operation.notice(),
            "\" has ended."
        ]);
    }
    if input.replicated_volume(name).is_some() {
        return Some(volume.and(" is a replicated volume now, so no undo is possible."));
    }

    let local = input.local_volume(name);
    match entry.cause {
        AsideCause::Other => Some("Only a later release can undo this.".into()),
        AsideCause::Removal { .. } => {
            let mut copies = local.into_iter().flat_map(|local| &local.copies);
            let is_in_the_way = |copy: &LocalCopy| copy.node == *node || copy.has_data();
            copies.any(is_in_the_way).then(|| {
                volume.and(" exists again. First remove its app together with its data, which sets that data aside too.")
            })
        }
        _ => {
            let local = local.filter(|local| !local.copy_on(node).is_some_and(LocalCopy::has_data))?;
            let board = &local.primary()?.board;
            Some(volume.and(format!(" is on {board} now. For an undo, move it back first.")))
        }
    }
}

fn volumes_of(parts: &[Part]) -> Vec<String> {
    let mut names: Vec<String> = parts.iter().map(|(_, entry)| entry.volume.clone()).collect();
    names.sort();
    names.dedup();
    names
}

fn describe(input: &RestoreInput, parts: &[Part]) -> Option<Undoable> {
    let (_, first) = parts.first()?;
    let volumes = volumes_of(parts);
    let named = || Notice::volumes(&volumes);

    let (title, effect) = match &first.cause {
        AsideCause::Restore { .. } => (
            notice!["restore of ", named()],
            notice![
                "The files in ",
                named(),
                format!(
                    " go back to {}, just before that restore. The apps stop for a moment, and today's files \
                     are set aside for {SET_ASIDE_DAYS} days.",
                    to_the_minute(first.time)
                )
            ],
        ),
        AsideCause::Removal { app } => (
            notice!["removal of ", Notice::app(app)],
            notice!["These volumes come back with their files: ", named(), "."],
        ),
        AsideCause::Deletion { path } => (
            notice!["deletion of ", path, " in ", named()],
            "The deleted files come back. Files that have taken their places are set aside.".into(),
        ),
        AsideCause::Replacement { path } => (
            notice!["replacement of ", path, " in ", named()],
            "The replaced files come back, and today's versions are set aside.".into(),
        ),
        AsideCause::Other => (notice!["change of ", named()], Notice::default()),
    };

    let notices = match parts.iter().find_map(|part| obstacle(input, part)) {
        Some(obstacle) => vec![RestoreNotice::new(RestoreNoticeKind::NoUndo, obstacle)],
        None => {
            let effect = RestoreNotice::new(RestoreNoticeKind::SetAside, effect);
            [effect].into_iter().chain(mismatch(input, parts)).collect()
        }
    };

    let add = |sum: AsideSize, (_, entry): &Part| {
        entry.size.map(|size| AsideSize {
            files: sum.files.saturating_add(size.files),
            bytes: sum.bytes.saturating_add(size.bytes),
        })
    };
    Some(Undoable {
        id: first.id.clone(),
        time: first.time,
        title: title.text,
        mentions: title.mentions,
        size: parts.iter().try_fold(AsideSize::default(), add),
        volumes,
        notices,
    })
}

/// The app whose programs mount one of the volumes. An app that writes there comes first.
fn app_of<'a>(input: &'a RestoreInput, volumes: &[String]) -> Option<&'a AppStatus> {
    let mounts = |app: &&AppStatus| {
        let anonymous = app.anonymous_volumes.iter().map(|one| &one.volume);
        let has_members = !app.services.is_empty() || !app.container_services.is_empty();
        has_members
            && app
                .volumes
                .iter()
                .chain(anonymous)
                .any(|one| volumes.contains(&one.name))
    };
    let users = input.apps.iter().filter(mounts);
    users.min_by_key(|app| volumes.iter().all(|name| app.only_reads(name)))
}

/// Names the data of a restored app that its undo leaves as it is, as on a board that is off.
fn mismatch(input: &RestoreInput, parts: &[Part]) -> Option<RestoreNotice> {
    parts.first()?.1.snapshot()?;
    let volumes = volumes_of(parts);

    let own = app_of(input, &volumes)?.volumes.iter();
    let others = own.filter(|one| !one.is_left_out && !one.is_only_read && !volumes.contains(&one.name));
    let others: Vec<String> = others.map(|one| one.name.clone()).collect();
    if others.is_empty() {
        return None;
    }

    let text = notice![
        "The data in ",
        Notice::volumes(&others),
        " stays as it is, and may not match."
    ];
    Some(RestoreNotice::new(RestoreNoticeKind::Mismatch, text))
}

/// Plans the undo of a restore.
pub(super) fn plan(chooser: &Chooser<'_>, wish: &UndoWish) -> Result<RestorePlan, Unplanned> {
    let input = chooser.input;
    let parts = parts(input, wish)?;
    check(input, &parts)?;

    let snapshot_of = |(node, entry): &Part| match &entry.cause {
        AsideCause::Restore { snapshot, source } => Ok(AppSnapshot {
            volume: entry.volume.clone(),
            node: node.clone(),
            snapshot: snapshot.clone(),
            time: entry.time,
            source: (*source != entry.volume).then(|| source.clone()),
            mounted: None,
        }),
        _ => Err(Error::Invalid(format!("{} is no restore", wish.id))),
    };
    let snapshots: Vec<AppSnapshot> = parts.iter().map(snapshot_of).collect::<Result<_, _>>()?;

    let has_all = |listing: &BackupListing| {
        snapshots.iter().try_for_each(|one| {
            let source = one.source.as_ref().unwrap_or(&one.volume);
            let found = choice::by_id(&listing.snapshots, source, &one.snapshot);
            found.map(drop).map_err(|_| {
                Error::NotFound(format!(
                    "the undo needs the restored backup {:.8} of {source} for the files that were unchanged, \
                     and that backup is gone",
                    one.snapshot
                ))
            })
        })
    };
    let place = places::search(chooser, BackupPlace::First, has_all)?.place;

    let undoes = parts.first().map(|(_, entry)| entry.id.clone());
    let volumes = volumes_of(&parts);
    let members = app_of(input, &volumes).map(|app| app.services.iter().chain(&app.container_services));
    let operations = match members.and_then(|mut members| members.next()) {
        Some(service) => vec![OperationSpec::RestoreApp(RestoreApp {
            service: service.clone(),
            volumes,
            snapshots,
            place,
            undoes,
            ..RestoreApp::default()
        })],
        None => {
            let restore = |one| undo_of_volume(one, place, undoes.clone());
            snapshots.into_iter().map(restore).collect()
        }
    };

    let notices = Vec::from_iter(mismatch(input, &parts));
    Ok(RestorePlan {
        place,
        operations,
        is_partial: !notices.is_empty(),
        notices,
        ..RestorePlan::default()
    })
}

/// The undo for a volume that no app mounts.
fn undo_of_volume(one: AppSnapshot, place: BackupPlace, undoes: Option<OperationId>) -> OperationSpec {
    OperationSpec::Restore(Restore {
        snapshot: one.snapshot,
        source: one.source.unwrap_or_else(|| one.volume.clone()),
        volume: one.volume,
        instead_of: Some(one.node.clone()),
        node: one.node,
        replace: true,
        place,
        undoes,
        ..Restore::default()
    })
}

//! The volumes that belong together in a backup: those of an app, and of the apps that share a volume with it.

use super::{home, is_trusted};
use crate::draft::Draft;
use crate::operations::unfinished_restores;
use crate::{apps, local_volumes};
use management::{Backup, SavedApp};
use model::{Contents, NodeId, NodeState, Service, connected_groups};
use std::collections::BTreeSet;
use std::sync::Arc;

/// All apps, in groups that share no volume.
pub(crate) fn all_groups(draft: &Draft<'_>) -> Vec<Vec<SavedApp>> {
    let versions = draft.newest_versions();
    let all = apps::all(draft).into_iter().map(|(name, members)| SavedApp {
        version: versions.get(&name).map(|version| version.number),
        volumes: apps::data::of(draft, &members).saved_volumes(),
        members: members
            .iter()
            .map(|one| {
                (
                    one.id.clone(),
                    (one.spec.name.clone(), one.spec.image().to_owned()),
                )
            })
            .collect(),
        is_partial: false,
        with_anonymous: false,
        name,
    });
    connected_groups(all.collect(), |one, other| {
        one.volumes.iter().any(|name| other.volumes.contains(name))
    })
}

/// The volumes that users mean by these names of volumes or apps, with all that belong to them. An app without named volumes keeps its
/// name, which stands for its anonymous volumes. Only an app's name brings its included shares.
pub(super) fn with_their_apps(draft: &Draft<'_>, names: &[String]) -> Vec<String> {
    let (groups, mut all) = (all_groups(draft), BTreeSet::new());
    for name in names {
        let is_volume = draft.local_volume(name).is_some() || draft.volume_named(name).is_some();
        let members = if is_volume {
            Vec::new()
        } else {
            draft.members_of(name)
        };
        let per_board = on_every_board(draft, &members);
        all.extend(apps::scope::shares_of(draft, &members));
        all.extend(per_board.iter().cloned());

        let is_meant = |app: &SavedApp| {
            if is_volume {
                app.volumes.contains(name)
            } else {
                app.name == *name
            }
        };
        match groups.iter().find(|group| group.iter().any(is_meant)) {
            Some(group) if group.iter().any(|app| !app.volumes.is_empty()) => {
                all.extend(group.iter().flat_map(|app| app.volumes.clone()));
            }
            _ => all.extend(per_board.is_empty().then(|| name.clone())),
        }
    }
    all.into_iter().collect()
}

/// The volumes that an app's global services write to. Each board has files of its own, so these volumes are in no group.
fn on_every_board(draft: &Draft<'_>, members: &[Arc<Service>]) -> Vec<String> {
    let global = members.iter().filter(|member| member.spec.is_global());
    let tasks = global.flat_map(|member| draft.tasks_of(&member.id));
    let mounts = tasks.flat_map(|task| local_volumes::mounts(draft, task));

    let has_files = |name: &str| {
        let volume = draft.local_volume(name);
        volume.is_some_and(|volume| volume.copies.iter().any(|copy| copy.contents == Contents::Files))
    };
    let written = mounts.filter(|mount| mount.is_writable && !mount.is_folder() && has_files(&mount.name));
    written.map(|mount| mount.name).collect()
}

/// True if a backup has the app's own name, for its anonymous volumes.
pub(super) fn is_named(draft: &Draft<'_>, spec: &Backup, app: &SavedApp) -> bool {
    let name = &app.name;
    spec.volumes.contains(name) && draft.local_volume(name).is_none() && draft.volume_named(name).is_none()
}

fn wanted<'a>(spec: &'a Backup, app: &'a SavedApp) -> impl Iterator<Item = &'a String> {
    app.volumes
        .iter()
        .filter(|name| spec.volumes.is_empty() || spec.volumes.contains(name))
}

/// The groups that a backup has.
pub(super) fn groups(draft: &Draft<'_>, spec: &Backup) -> Vec<Vec<SavedApp>> {
    let mut groups = all_groups(draft);
    groups.retain(|group| {
        spec.volumes.is_empty()
            || group
                .iter()
                .any(|app| wanted(spec, app).next().is_some() || is_named(draft, spec, app))
    });
    for group in &mut groups {
        let is_partial = group.iter().any(|app| {
            wanted(spec, app).any(|name| {
                is_out_of_reach(draft, name)
                    || super::scope::obstacle(draft, name).is_some()
                    || unfinished_restores::app_of(draft, name).is_some()
            })
        });
        group.iter_mut().for_each(|app| app.is_partial = is_partial);
    }
    groups
}

/// True of a volume whose board or disk is away. A volume that is lost for good, or on an untrusted worker, would spoil every backup.
fn is_out_of_reach(draft: &Draft<'_>, name: &str) -> bool {
    let board = home(draft, name).and_then(|node| draft.node(&node));
    let is_offline = draft
        .local_volume(name)
        .and_then(|volume| volume.primary())
        .is_some_and(|copy| copy.is_offline);
    board.is_some_and(|node| is_trusted(draft, node) && (is_offline || node.status.state == NodeState::Down))
}

/// The boards that have the volumes which a backup wants of an app.
pub(super) fn homes(draft: &Draft<'_>, spec: &Backup, app: &SavedApp) -> BTreeSet<NodeId> {
    wanted(spec, app).filter_map(|name| home(draft, name)).collect()
}

/// The boards that may have anonymous volumes which a backup wants of an app.
pub(super) fn anonymous_homes(draft: &Draft<'_>, app: &SavedApp) -> BTreeSet<NodeId> {
    match app.with_anonymous {
        true => apps::anonymous::boards(draft, &app.name),
        false => BTreeSet::new(),
    }
}

/// The boards that have volumes of an app, or tasks that may have volumes which the store does not track.
pub(super) fn boards(draft: &Draft<'_>, app: &SavedApp) -> BTreeSet<NodeId> {
    let tasks = app.members.keys().flat_map(|id| draft.tasks_of(id));
    let of_tasks = tasks.filter_map(|task| task.node_id.clone());
    app.volumes
        .iter()
        .filter_map(|name| home(draft, name))
        .chain(of_tasks)
        .collect()
}

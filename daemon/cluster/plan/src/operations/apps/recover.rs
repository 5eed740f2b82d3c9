//! An app continues on another board, with the last backups of its lost volumes. Only a user starts that, as it discards newer writes.

use super::Target;
use crate::apps::{self, data::LocalData, data::is_gone};
use crate::board_constraints::retarget_service;
use crate::draft::{Draft, takes_tasks};
use crate::operations::restores::aftermath;
use crate::operations::{Failure, Next, present, unfinished_restores};
use management::{AppStatus, Operation, OperationSpec, RecoverApp, RecoveryOffer, Restore};
use model::{Notice, VolumeBackup, notice};

pub(super) fn plan(
    draft: &Draft<'_>,
    app: &Target,
    spec: &RecoverApp,
) -> Result<(Notice, Vec<OperationSpec>), String> {
    let (to, name) = (present(draft, &spec.to)?, &app.name);
    let (board, status) = (
        &to.description.hostname,
        apps::status(draft, name, None, &app.members),
    );
    if let Some(volume) = status
        .volumes
        .iter()
        .find(|volume| volume.is_lost && volume.is_replicated)
    {
        return Err(format!(
            "no complete copy of the replicated volume {0} is left: see docker volume inspect {0}, and bramble restore --lost",
            volume.name
        ));
    }
    if status.lost_boards.is_empty() {
        return Err(format!(
            "{name} has lost no board. To take it to {board} with its present data: bramble app move {name} {board}"
        ));
    }
    if !status.containers.is_empty() {
        return Err("standalone containers stay on their board: restore each volume with bramble restore --volume, and create them again".to_owned());
    }
    if !takes_tasks(to) {
        return Err(format!(
            "{board} does not accept tasks (docker node update --availability active {board})"
        ));
    }
    let offer = chosen_offer(draft, app, &status, spec)?;
    let snapshot_of = |volume: &str, backup: &VolumeBackup| {
        let substitute = spec.substitutes.iter().find(|one| one.volume == volume);
        substitute.map_or(&backup.snapshot, |one| &one.snapshot).clone()
    };
    let restore = |volume: &str, backup: &VolumeBackup| Restore {
        snapshot: snapshot_of(volume, backup),
        source: volume.to_owned(),
        volume: volume.to_owned(),
        node: to.id.clone(),
        place: offer.place,
        passed_over: spec
            .passed_over
            .iter()
            .filter(|newer| newer.volume == volume)
            .cloned()
            .collect(),
        ..Restore::default()
    };
    let mut parts = Vec::new();
    for (volume, backup) in &offer.backups {
        let mut local = app.data.local.iter();
        let lost = local
            .find(|local| local.name == *volume)
            .and_then(|local| local.lost_copy(draft));
        parts.push(Restore {
            instead_of: lost.map(|copy| copy.node.clone()),
            ..restore(volume, backup)
        });
    }
    for volume in apps::moment::last(draft, name, offer.place).volumes {
        let is_lost = volume.node.as_ref().is_some_and(|node| is_gone(draft, node));
        if let Some((point, backup)) = volume.mounted.zip(volume.backup).filter(|_| is_lost) {
            parts.push(Restore {
                volume: point.volume_name(),
                mounted: Some(point),
                ..restore(&volume.name, &backup)
            });
        }
    }
    let title = notice!["continue ", Notice::app(name), format!(" on {board}")];
    Ok((title, parts.into_iter().map(OperationSpec::Restore).collect()))
}

/// The offer that the user has agreed to.
fn chosen_offer(
    draft: &Draft<'_>,
    app: &Target,
    status: &AppStatus,
    spec: &RecoverApp,
) -> Result<RecoveryOffer, String> {
    let (mut offers, name) = (status.recovery_offers(), &app.name);
    if !offers.is_empty() {
        offers.retain(|offer| offer.snapshots() == spec.snapshots);
        return offers.pop().ok_or_else(|| {
            format!(
                "the lost volumes of {name}, or their backups, have changed since you were asked: try again"
            )
        });
    }
    let is_unsaved = |local: &&LocalData| {
        local.lost_copy(draft).is_some() && local.last_backup.is_none() && local.second_backup.is_none()
    };
    let board = draft.node_name(&spec.to);
    Err(match app.data.local.iter().find(is_unsaved) {
        Some(LocalData { name: folder, .. }) if folder.starts_with('/') => {
            format!("folder {folder} has no backup. If {board} has its files: bramble volume use {folder} {board}")
        }
        Some(LocalData { name: volume, .. }) => format!(
            "volume {volume} has no backup. To continue without its files: bramble volume start-empty {volume}"
        ),
        None => status.absent_backups().unwrap_or_else(|| {
            format!("no place has backups of all lost volumes of {name}: restore each with bramble restore --volume")
        }),
    })
}

/// The services without volumes follow too.
pub(super) fn commit(
    draft: &mut Draft<'_>,
    operation: &Operation,
    app: &Target,
    spec: &RecoverApp,
) -> Result<Next, Failure> {
    let to = present(draft, &spec.to)?.clone();
    let lost = apps::lost_boards(draft, &app.members, &app.data);
    for service in app.services().filter(|service| !service.spec.is_global()) {
        retarget_service(
            draft,
            &service.id,
            &|board| lost.iter().any(|lost| lost == board),
            Some(&to),
        );
    }
    let parts = super::parts_of(draft, operation);
    let restored: Vec<String> = parts.flat_map(|part| part.spec.volumes().to_vec()).collect();
    unfinished_restores::clear(draft, &restored);
    if !restored.is_empty() {
        aftermath::restart_app(draft, &app.name, None);
    }
    Ok(Next::Finish(Vec::new()))
}

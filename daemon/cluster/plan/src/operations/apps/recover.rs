//! An app continues on another board, with the last backups of its lost volumes. Only a user starts that, as it discards newer writes.

use super::Target;
use crate::apps;
use crate::board_constraints::retarget_service;
use crate::draft::{Draft, takes_tasks};
use crate::operations::{Failure, Next, present, unfinished_restores};
use management::{Operation, OperationSpec, RecoverApp, Restore};

pub(super) fn plan(
    draft: &Draft<'_>,
    app: &Target,
    spec: &RecoverApp,
) -> Result<(String, Vec<OperationSpec>), String> {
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
    let mut parts = Vec::new();
    for local in &app.data.local {
        let Some(copy) = local.lost_copy(draft) else {
            continue;
        };
        let volume = &local.name;
        let backup = local.last_backup.as_ref().ok_or_else(|| match local.is_folder() {
            true => format!("folder {volume} has no backup. If {board} has its files: bramble volume use {volume} {board}"),
            false => format!("volume {volume} has no backup. To continue without its files: bramble volume start-empty {volume}"),
        })?;
        parts.push(OperationSpec::Restore(Restore {
            snapshot: backup.snapshot.clone(),
            source: volume.clone(),
            volume: volume.clone(),
            node: to.id.clone(),
            instead_of: Some(copy.node.clone()),
            ..Restore::default()
        }));
    }
    if status.recovery_snapshots() != spec.snapshots {
        return Err(format!(
            "the lost volumes of {name}, or their backups, have changed since you were asked: try again"
        ));
    }
    Ok((format!("continue {name} on {board}"), parts))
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
    Ok(Next::Finish(Vec::new()))
}

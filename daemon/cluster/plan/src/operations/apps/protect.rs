//! The protection of an app against the loss of a board.

use super::{Target, enter};
use crate::apps::data::complete_copies;
use crate::board_constraints::{self, retarget_service};
use crate::draft::{Draft, takes_tasks};
use crate::operations::{Failure, Next, add_note};
use jiff::SignedDuration;
use management::{Operation, OperationSpec, Phase, ProtectApp, Replicate};
use model::{Contents, Notice, notice};

/// For a second board to be chosen. Its copy may then take any time.
const PLACEMENT_TIMEOUT: SignedDuration = SignedDuration::from_mins(2);

pub(super) fn plan(
    draft: &Draft<'_>,
    app: &Target,
    spec: &ProtectApp,
) -> Result<(Notice, Vec<OperationSpec>), String> {
    let name = &app.name;
    if app.services().count() < app.members.len() {
        return Err(format!(
            "standalone containers stay on their board: run {name} as services (bramble app deploy)"
        ));
    }
    if let Some(other) = spec
        .sizes
        .keys()
        .find(|sized| app.data.local.iter().all(|local| local.name != **sized))
    {
        return Err(format!(
            "{name} has no local volume {other}: see bramble app show {name}"
        ));
    }
    let boards = draft
        .nodes()
        .filter(|node| takes_tasks(node) && node.description.replicates_volumes());
    let has_volumes = !app.data.local.is_empty() || !app.data.replicated.is_empty();
    if has_volumes && boards.count() < 2 {
        return Err("replicated volumes need two active boards with the kernel module drbd, which Bramble's image has".to_owned());
    }
    let parts = app.data.local.iter().map(|local| {
        let copy = local
            .copy
            .as_ref()
            .ok_or_else(|| format!("{} does not exist yet: wait until {name} runs", local.title()))?;
        if local.is_folder() || copy.contents == Contents::Device {
            return Err(format!(
                "the files of {} belong to {}, and can't be replicated: keep them in an ordinary volume",
                local.title(),
                copy.board
            ));
        }
        Ok(OperationSpec::Replicate(Replicate {
            volume: local.name.clone(),
            node: copy.node.clone(),
            size: spec.sizes.get(&local.name).cloned(),
        }))
    });
    Ok((
        notice!["protect ", Notice::app(name)],
        parts.collect::<Result<_, _>>()?,
    ))
}

/// Removes the constraints for one board: second copies go only to boards that the services may run on.
pub(super) fn unbind(draft: &mut Draft<'_>, operation: &mut Operation, app: &Target) {
    for service in app.services().filter(|service| !service.spec.is_global()) {
        if let Some(board) = board_constraints::boards(service).next() {
            add_note(
                &mut operation.status,
                Notice::member(&service.spec.name).and(format!(" is no longer bound to {board}")),
            );
            let unpinned = &mut operation.status.parts.get_or_insert_default().unpinned;
            unpinned.insert(service.id.clone(), board_constraints::pins(service));
            retarget_service(draft, &service.id, &|_| true, None);
        }
    }
}

/// Binds the services to their boards again: a service may need a device there.
pub(in crate::operations) fn undo(draft: &mut Draft<'_>, operation: &mut Operation) {
    let parts = operation.status.parts.as_mut();
    let unpinned = parts
        .map(|parts| std::mem::take(&mut parts.unpinned))
        .unwrap_or_default();
    for (id, pins) in &unpinned {
        board_constraints::pin_service(draft, id, pins);
    }
    if !unpinned.is_empty() {
        add_note(
            &mut operation.status,
            "the services are bound to their boards again".to_owned(),
        );
    }
}

/// Commits once each volume has two complete copies.
pub(super) fn await_copies(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    app: &Target,
) -> Result<Next, Failure> {
    let volumes = &app.data.replicated;
    if let Some(single) = volumes.iter().find(|volume| volume.copies.len() < 2) {
        let failure = format!(
            "no second board can hold {0}: see docker volume inspect {0}",
            single.spec.name
        );
        let since = if operation.status.phase == Phase::Syncing {
            operation.phase_start()
        } else {
            draft.now
        };
        draft.wake(draft.deadline(since, PLACEMENT_TIMEOUT).ok_or(failure)?);
    }
    if volumes.iter().any(|volume| complete_copies(volume).count() < 2) {
        return Ok(enter(operation, Phase::Syncing));
    }
    let mut stored = draft.app(&app.name);
    stored.spec.is_protected = true;
    draft.set_app(stored);
    Ok(Next::Finish(Vec::new()))
}

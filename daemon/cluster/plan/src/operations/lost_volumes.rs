//! The restore of replicated volumes whose copies are all lost.
//!
//! ```text
//!  creating → opening → restoring → closing → queued, for the other volumes → commit: all take their names
//! ```
//! The operation fills its own volume. Each other volume of the app is a part, which stops at `queued`, and
//! is committed by the operation. The lost volumes stay until the commit, so their users wait, and a board
//! that returns in time cancels the whole restore.

use super::replicate::{self, new_volume, volume_id};
use super::{
    Failure, Next, Outcome, absence, add_note, apps, backups, check_managers, passed_over, present, restores,
};
use crate::apps::data::is_gone;
use crate::constraint_enforcer::can_hold;
use crate::draft::{Draft, takes_tasks};
use crate::{scheduler, volumes};
use management::{
    Action, BackupStep, FailureKind, Operation, OperationParts, OperationSpec, OperationState, Phase,
    Restore, RestoreLost, Step,
};
use model::{NodeId, Notice, ReplicatedVolume, ReplicatedVolumeSpec, notice, restoring_name};
use state::Format;
use std::collections::BTreeSet;
use std::sync::Arc;

/// True if no board that may be there has files to go on with.
pub(super) fn is_lost(draft: &Draft<'_>, volume: &ReplicatedVolume) -> bool {
    volume.is_lost(
        |node| is_gone(draft, node),
        |node| volumes::report(draft, volume, node),
    )
}

fn lost(draft: &Draft<'_>, spec: &RestoreLost) -> Result<Arc<ReplicatedVolume>, String> {
    let name = &spec.volume;
    match draft.volume_named(name).filter(|volume| volume.id == spec.lost) {
        None => Err(format!(
            "another client has restored or removed {name} in the meantime"
        )),
        Some(volume) if is_lost(draft, volume) => Ok(volume.clone()),
        Some(_) => Err(format!(
            "volume {name} is not lost: a board with a copy may still be available (docker volume inspect {name})"
        )),
    }
}

/// The board that fills the new volume: if possible, one that can run its users, has their other replicated volumes, and the memory for them.
fn board(draft: &Draft<'_>, spec: &RestoreLost, lost: &ReplicatedVolume) -> Result<NodeId, String> {
    let mut users = draft.services();
    users.retain(|service| service.spec.task_template.mounts_volume(&spec.volume));
    let others: Vec<_> = users
        .iter()
        .flat_map(|user| user.spec.task_template.volumes())
        .filter_map(|name| draft.volume_named(name))
        .collect();
    let room = |node: &NodeId| draft.reports.volumes.get(node).map(|volumes| volumes.room);
    let usable = draft.nodes().filter(|node| {
        takes_tasks(node)
            && node.description.replicates_volumes()
            && backups::is_trusted(draft, node)
            && room(&node.id).is_none_or(|room| room >= lost.spec.size)
    });
    let best = usable.max_by_key(|node| {
        let runs_users = users.iter().all(|user| can_hold(draft, user, node));
        let has_others = others
            .iter()
            .filter(|other| other.is_in_step_on(&node.id))
            .count();
        let has_memory = !scheduler::lacks_memory(draft, &node.id, &users);
        (
            node.id == spec.node,
            runs_users,
            has_others,
            has_memory,
            room(&node.id),
        )
    });
    best.map(|node| node.id.clone()).ok_or_else(|| {
        let size = model::size_in_words(lost.spec.size);
        format!("no trusted board can hold a replicated volume of {size}: it needs that much room, and DRBD, which Bramble's image has")
    })
}

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &RestoreLost) -> Result<Notice, String> {
    let names: Vec<String> = spec.all().map(|one| one.volume.clone()).collect();
    let has_duplicate = BTreeSet::from_iter(&names).len() < names.len();
    if has_duplicate || spec.others.iter().any(|other| !other.others.is_empty()) {
        return Err("a restore of lost volumes needs one flat list, with each volume once".to_owned());
    }

    for one in spec.all() {
        backups::check_set_up(draft, one.place)?;
        backups::check_snapshot_id(&one.snapshot)?;
        check_managers(draft, Format::Apps)?;
        let node = board(draft, one, &*lost(draft, one)?)?;
        present(draft, &node)?;
    }

    let noun = if spec.others.is_empty() {
        "volume"
    } else {
        "volumes"
    };
    let volumes = Notice::volumes(&names).with_noun(&format!("the replicated {noun}"));
    Ok(notice!["restore ", volumes])
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &RestoreLost,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let (old, name) = (lost(draft, spec)?, restoring_name(&volume_id(operation)));
    if operation.status.phase == Phase::Pending {
        operation.spec = OperationSpec::RestoreLost(RestoreLost {
            node: board(draft, spec, &old)?,
            ..spec.clone()
        });
        let create = Action::CreateReplicated(
            volume_id(operation),
            ReplicatedVolumeSpec {
                name,
                ..old.spec.clone()
            },
        );
        return Ok(Next::Phase(Phase::Creating, Some(Step::on_leader(create))));
    }

    // The parts wait for their boards by themselves, and the commit checks all boards.
    if operation.status.phase == Phase::Queued && !is_part_of_group(draft, operation) {
        return fill_others(draft, operation, spec);
    }

    absence::check_not_lost(draft, &spec.node)?;
    Ok(match (operation.status.phase, outcome.transpose()?) {
        (Phase::Opening, _) if replicate::open(draft, operation, &spec.node)? => {
            let restore = Restore {
                snapshot: spec.snapshot.clone(),
                source: spec.volume.clone(),
                volume: name,
                node: spec.node.clone(),
                replace: true,
                partial: true,
                place: spec.place,
                ..Restore::default()
            };
            let step = Action::Backup(BackupStep::Restore {
                restore,
                staged: false,
            });
            Next::Phase(Phase::Restoring, Some(Step::on(&spec.node, step)))
        }
        (Phase::Closing, _) => close(draft, operation, spec)?,
        (Phase::Queued, _) => Next::Wait,
        (_, None) => Next::Wait,
        (Phase::Creating, Some(_)) => Next::Phase(Phase::Opening, None),
        (_, Some(output)) => {
            if !output.backup.failures.is_empty() {
                restores::damage::note_incomplete(draft, operation, &spec.volume);
                restores::damage::hold_users(draft, spec.place, &spec.volume, &spec.snapshot);
            }
            Next::Phase(Phase::Closing, None)
        }
    })
}

/// True of a volume that its app's restore commits. The restore of a cluster lets its parts commit themselves.
fn is_part_of_group(draft: &Draft<'_>, operation: &Operation) -> bool {
    let parent = operation.parent.as_ref().and_then(|id| draft.operation(id));
    parent.is_some_and(|parent| matches!(parent.spec, OperationSpec::RestoreLost(_)))
}

/// Waits until the new volume is closed: its file system is mounted by its name, which the commit changes.
fn close(draft: &mut Draft<'_>, operation: &mut Operation, spec: &RestoreLost) -> Result<Next, Failure> {
    let filled = new_volume(draft, operation)?;
    if filled.writer.is_some() || filled.closing.is_some() {
        return replicate::wait_for_device(draft, operation, &spec.node, "close").map(|()| Next::Wait);
    }

    if spec.others.is_empty() && !is_part_of_group(draft, operation) {
        return commit(draft, operation, Vec::new());
    }
    Ok(Next::Phase(Phase::Queued, None))
}

/// Runs a part for each other volume, and commits once all parts are queued.
fn fill_others(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &RestoreLost,
) -> Result<Next, Failure> {
    // A service may mount several of the volumes, so all prefer the same board.
    let part = |other: &RestoreLost| {
        OperationSpec::RestoreLost(RestoreLost {
            node: spec.node.clone(),
            ..other.clone()
        })
    };
    operation.status.parts.get_or_insert_with(|| {
        Box::new(OperationParts {
            remaining: spec.others.iter().map(part).collect(),
            ..OperationParts::default()
        })
    });
    apps::run_parts(draft, operation)?;

    let parts = apps::parts_of(draft, operation);
    let filled = parts.filter(|part| apps::switch::is_waiting(part) && !part.cancel);
    let filled: Vec<Operation> = filled.map(|part| Operation::clone(part)).collect();
    if filled.len() < spec.others.len() {
        return Ok(Next::Wait);
    }

    let boards = filled.iter().filter_map(|part| match &part.spec {
        OperationSpec::RestoreLost(spec) => Some(spec.node.clone()),
        _ => None,
    });
    let boards: Vec<NodeId> = boards.chain([spec.node.clone()]).collect();
    if absence::awaited(draft, operation, &boards).is_some() {
        return Ok(Next::Wait);
    }
    commit(draft, operation, filled)
}

/// Gives the new volumes of an operation and of its parts the names of the lost volumes.
fn commit(draft: &mut Draft<'_>, operation: &mut Operation, parts: Vec<Operation>) -> Result<Next, Failure> {
    // A failure does not take the draft's changes back, so every check comes before the first change.
    let mut replacements = Vec::new();
    for one in std::iter::once(&*operation).chain(&parts) {
        let OperationSpec::RestoreLost(spec) = &one.spec else {
            continue;
        };
        absence::check_not_lost(draft, &spec.node)?;
        replacements.push((spec.clone(), lost(draft, spec)?, new_volume(draft, one)?));
    }

    for (spec, lost, filled) in &replacements {
        let renamed = ReplicatedVolume {
            spec: lost.spec.clone(),
            last_backup: lost.last_backup.clone(),
            second_backup: lost.second_backup.clone(),
            ..ReplicatedVolume::clone(filled)
        };
        draft.forget_volume(&lost.id);
        volumes::put(draft, filled, renamed);

        passed_over::release(draft, &spec.snapshot);
        passed_over::hold(draft, &spec.passed_over, spec.place);
        if operation.parent.is_none() {
            restores::aftermath::restart_users(draft, &spec.volume);
        }
    }

    for mut part in parts {
        for note in &part.status.notes {
            add_note(&mut operation.status, note.clone());
        }
        if let Some(damage) = &part.status.error {
            Failure::new(FailureKind::MissingData, damage).record(&mut operation.status);
        }

        part.status.state = OperationState::Finishing;
        part.status.waiting = None;
        draft.set_operation(part);
    }
    Ok(Next::Finish(Vec::new()))
}

pub(super) fn undo(operation: &Operation) -> Vec<Step> {
    vec![Step::on_leader(Action::RemoveReplicated(volume_id(operation)))]
}

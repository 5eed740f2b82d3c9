//! The work before a change's new tasks may start: pulling the images, waiting for locks, and saving the data.

use super::release::release;
use super::{committed, members, services_of};
use crate::apps;
use crate::constraint_enforcer::can_hold;
use crate::draft::Draft;
use crate::operations::claims::{self, Conflict, Resource};
use crate::operations::updates::data::{self, Copies};
use crate::operations::updates::saving;
use crate::operations::updates::update::{self, MAX_PULLS, progress};
use crate::operations::{Failure, Next, Outcome, add_note, stops};
use management::{Action, AppChange, Operation, Phase, Step};
use model::NodeId;
use std::collections::BTreeSet;

/// The copies that a held change saves.
pub(in crate::operations::updates) fn to_save(
    draft: &Draft<'_>,
    operation: &Operation,
    change: &AppChange,
) -> Copies {
    if update::skips_backup(operation) {
        return Copies::new();
    }
    let running = services_of(draft, &change.app);
    let mut wanted = committed(draft, change);
    wanted.extend(
        running
            .iter()
            .filter(|one| change.member(&one.id).is_none())
            .cloned(),
    );
    data::of_change(draft, &running, &wanted).copies
}

/// The phases of the hold. A change that joins may need another pull, and then another backup.
pub(super) fn prepare(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    change: &mut AppChange,
    mut outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let wanted = committed(draft, change);
    // The data of an app that is being removed stays that of the previous images.
    if wanted
        .iter()
        .any(|one| stops::is_switched_off(draft, one) && !draft.is_app_stopped(one))
    {
        return Ok(Next::Wait);
    }
    if let Some(Action::Pull(images)) = operation.status.step.as_ref().map(|step| &step.action)
        && wanted
            .iter()
            .any(|one| images.iter().any(|image| image == one.spec.image()))
        && update::awaits_pull(draft, operation, outcome.take())?
    {
        return Ok(Next::Wait);
    }
    let phase = operation.status.phase;
    let is_saving = matches!(phase, Phase::Saving | Phase::Stopping);
    if !is_saving && let Some((image, node)) = next_pull(draft, change) {
        let step = Step::on(&node, Action::Pull(vec![image.clone()]));
        change.pulled.insert((image, node));
        return Ok(Next::Phase(Phase::Pulling, Some(step)));
    }
    if !is_saving && phase != Phase::Queued {
        return Ok(Next::Phase(Phase::Queued, None));
    }
    let copies = to_save(draft, operation, change);
    if is_saving {
        let saved = save(draft, operation, change, &copies, outcome);
        if let Some(next) = saved.map_err(|failure| with_advice(failure, change))? {
            return Ok(next);
        }
    } else if let Err(conflict) = check_locks(draft, operation, change, &copies) {
        add_note(&mut operation.status, conflict.waiting(draft).message);
        return Ok(Next::Wait);
    } else if !copies.is_empty() {
        return Ok(Next::Phase(Phase::Saving, None));
    }
    release(draft, operation, change);
    Ok(Next::Phase(Phase::Watching, None))
}

/// A new image, and a board that has the tasks or the data of the image's service.
fn next_pull(draft: &Draft<'_>, change: &AppChange) -> Option<(String, NodeId)> {
    committed(draft, change).iter().find_map(|service| {
        let image = service.spec.image();
        if draft
            .service(&service.id)
            .is_some_and(|old| old.spec.image() == image)
            || change.pulled.iter().filter(|(pulled, _)| pulled == image).count() >= MAX_PULLS
        {
            return None;
        }
        let tasks = draft.tasks_of(&service.id).filter(|task| task.is_wanted());
        let mut boards: BTreeSet<NodeId> = tasks.filter_map(|task| task.node_id.clone()).collect();
        boards.extend(
            service
                .spec
                .task_template
                .volumes()
                .filter_map(|name| data::home(draft, name)),
        );
        boards.retain(|id| {
            !apps::data::is_gone(draft, id)
                && draft.node(id).is_some_and(|node| can_hold(draft, service, node))
        });
        let mut pulls = boards.into_iter().map(|node| (image.to_owned(), node));
        pulls.find(|pull| !change.pulled.contains(pull))
    })
}

/// A change is never refused for a lock, so it waits for the operations that began before it.
pub(super) fn check_locks(
    draft: &Draft<'_>,
    operation: &Operation,
    change: &AppChange,
    copies: &Copies,
) -> Result<(), Conflict> {
    claims::check(
        draft,
        Some(operation),
        &[Resource::App(change.app.clone()).exclusive()],
    )?;
    claims::check_volumes(draft, &data::names(copies))
}

/// None once the data is saved.
fn save(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    change: &AppChange,
    copies: &Copies,
    outcome: Option<Outcome>,
) -> Result<Option<Next>, Failure> {
    let volumes = data::names(copies);
    if stops::of_update(operation).is_none_or(|stop| stop.volumes == volumes) {
        if let Some(next) = saving::await_pass(draft, operation, copies, outcome)? {
            return Ok(Some(next));
        }
        if next_pull(draft, change).is_none() && check_locks(draft, operation, change, copies).is_ok() {
            // The orchestrator does not know that a renamed service has to stop before its successor starts.
            let is_renamed = change.services.iter().any(|member| {
                member.is_removed
                    && draft
                        .tasks_of(&member.id)
                        .any(|task| stops::writes_any(task, &volumes))
            });
            return saving::after_pass(draft, operation, copies, &members(draft, change), is_renamed);
        }
    }
    operation.status.backup = None;
    let progress = progress(operation);
    (progress.stop, progress.snapshots) = (None, Vec::new());
    Ok(Some(Next::Phase(Phase::Queued, None)))
}

fn with_advice(failure: Failure, change: &AppChange) -> Failure {
    let way = match change.versions.is_empty() {
        true => "add the label bramble.update.backup=none",
        false => "deploy with --no-backup, or add the label bramble.update.backup=none",
    };
    Failure::new(
        failure.kind,
        format!("{failure}. To update without a backup, {way}"),
    )
}

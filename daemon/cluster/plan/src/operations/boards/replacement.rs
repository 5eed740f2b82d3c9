//! The replacement of a dead board. Its volumes come from their backups, and the restore of one volume may fail without holding up the others.

mod survey;

pub(super) use survey::survey;

use super::{Failure, Next, Outcome, Work, departure};
use crate::draft::Draft;
use crate::operations::restores::aftermath;
use crate::operations::{add_note, apps, claims, followers, unfinished_restores};
use management::{BoardStage, Departure, FailureKind, OperationParts, OperationSpec, Phase};
use model::{Node, NodeState, Notice, notice};
use std::collections::BTreeSet;

pub(super) fn check(draft: &Draft<'_>, node: &Node, choices: &Departure) -> Result<(), String> {
    let survey = survey(draft, node, choices);
    survey.check()?;

    match survey
        .given_up
        .iter()
        .find(|name| !choices.given_up.contains(name))
    {
        Some(name) => Err(format!(
            "{} has no backup within reach, and its loss was not agreed to: look at the plan again",
            Notice::data(name).text
        )),
        None => Ok(()),
    }
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    work: &mut Work<'_>,
    choices: &Departure,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let node = work.node.clone();
    if node.status.state == NodeState::Ready {
        let name = work.name();
        return Err(
            format!("{name} answers again. To move what it still has: bramble board retire {name}").into(),
        );
    }
    if outcome.transpose()?.is_some() {
        return Ok(Next::Phase(work.operation.status.phase, None));
    }
    // A new leader does not know at once which boards are up.
    if draft.nodes().any(|node| node.status.state == NodeState::Unknown) {
        return Ok(Next::Wait);
    }

    match work.progress.stage {
        BoardStage::New => {
            check(draft, &node, choices)?;
            work.operation.status.parts = Some(Box::new(OperationParts {
                remaining: survey(draft, &node, choices).parts,
                ..OperationParts::default()
            }));
            Ok(work.begin(BoardStage::Data, Phase::Restoring, None))
        }
        BoardStage::Data => restore(draft, work, choices),
        BoardStage::Services => Ok(departure::start_containers(draft, work)
            .unwrap_or_else(|| work.begin(BoardStage::Quorum, Phase::Demoting, None))),
        _ => departure::await_demotion(draft, work).unwrap_or_else(|| Ok(departure::remove(work))),
    }
}

fn restore(draft: &mut Draft<'_>, work: &mut Work<'_>, choices: &Departure) -> Result<Next, Failure> {
    if work.open_part(draft).is_some() {
        return Ok(Next::Wait);
    }

    let parts = work.operation.status.parts.get_or_insert_default();
    parts.current = None;
    if let Some(part) = parts.remaining.first() {
        if claims::check_volumes(draft, part.volumes()).is_ok() {
            let part = parts.remaining.remove(0);
            apps::begin_part(draft, work.operation, part)?;
        }
        return Ok(Next::Wait);
    }

    let (mut restored, mut failed) = (Vec::new(), Vec::new());
    for part in work.ended_parts(draft) {
        match apps::collect(work.operation, &part) {
            Ok(()) => restored.push(part.spec.clone()),
            Err(failure) => {
                add_note(&mut work.operation.status, failure.message);
                failed.extend_from_slice(part.spec.volumes());
            }
        }
    }
    restart_apps(draft, &restored);
    if !failed.is_empty() {
        let advice = format!(
            " did not come back, so {} stays in the cluster. Restore an earlier backup (bramble restore --volume), or go on without the \
             files (bramble volume start-empty); then repeat this command",
            work.name()
        );
        return Err(Failure::new(
            FailureKind::MissingData,
            notice![Notice::volumes(&failed), advice],
        ));
    }

    // Only now, when all else is back, are files given up.
    let node = work.node.clone();
    let survey = survey(draft, &node, choices);
    for name in &choices.given_up {
        draft.edit_local_volume(name, |_, volume| volume.abandon(|copy| copy.node == node.id));
    }
    departure::rebind(draft, work, &survey);
    Ok(work.begin(BoardStage::Services, Phase::Draining, None))
}

/// An app's programs on other boards may hold state that is newer than the restored data.
fn restart_apps(draft: &mut Draft<'_>, restored: &[OperationSpec]) {
    let volumes: Vec<String> = restored.iter().flat_map(|spec| spec.volumes().to_vec()).collect();
    unfinished_restores::clear(draft, &volumes);

    let users = followers::users(draft, &volumes);
    let apps = users.iter().filter_map(|task| draft.service(&task.service_id));
    for app in apps
        .map(|service| service.app().to_owned())
        .collect::<BTreeSet<_>>()
    {
        aftermath::restart_app(draft, &app, None);
    }
}

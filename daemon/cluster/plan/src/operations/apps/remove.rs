//! The removal of an app.
//!
//! ```text
//!  stopping, until no service waits for its dependants → removing: the leader deletes the app's objects, then each board its volumes
//! ```
//! A removal claims only the volumes that it deletes: `docker stack rm` can't be refused either, so every rule copes with services that are gone.

use crate::draft::Draft;
use crate::operations::{Failure, Next, Outcome, check_release, followers, present, stops};
use management::{Action, Operation, Phase, RemoveApp, Step};
use model::{NodeId, Notice, notice};
use std::collections::BTreeSet;

/// The longest name of an app, in bytes.
const MAX_NAME: usize = 255;

/// Returns the title.
pub(in crate::operations) fn check(draft: &Draft<'_>, spec: &RemoveApp) -> Result<Notice, String> {
    check_release(draft)?;
    if !(1..=MAX_NAME).contains(&spec.app.len()) || spec.app.contains(char::is_control) {
        return Err(format!(
            "the name of an app must have 1 to {MAX_NAME} printable characters"
        ));
    }
    check_unshared(draft, spec)?;
    for node in boards(draft, spec) {
        present(draft, &node).map_err(|why| {
            format!(
                "the volumes of {} can't be deleted: {why}. Try again when the board is back",
                spec.app
            )
        })?;
    }
    Ok(notice!["remove ", Notice::app(&spec.app)])
}

fn check_unshared(draft: &Draft<'_>, spec: &RemoveApp) -> Result<(), String> {
    for name in &spec.volumes {
        if let Some(other) = crate::apps::data::other_users(draft, &spec.app, name).first() {
            return Err(format!(
                "the volume {name} can't be deleted, as {other} uses it too: remove {other} first"
            ));
        }
    }
    Ok(())
}

/// The cluster's boards with a copy of a local volume that is to be deleted.
fn boards(draft: &Draft<'_>, spec: &RemoveApp) -> BTreeSet<NodeId> {
    let volumes = spec.volumes.iter().filter_map(|name| draft.local_volume(name));
    let nodes = volumes
        .flat_map(|volume| &volume.copies)
        .map(|copy| copy.node.clone());
    nodes.filter(|node| draft.node(node).is_some()).collect()
}

/// The step after one that has succeeded. These are no clean-up steps, which a board that was away would run after a new installation.
fn delete_next(draft: &mut Draft<'_>, operation: &Operation, spec: &RemoveApp) -> Next {
    if draft
        .mounting_tasks()
        .any(|task| followers::mounts_any(task, &spec.volumes) && !draft.is_stopped(task))
    {
        return Next::Wait;
    }
    let last = operation.status.step.as_ref().and_then(|step| step.node.as_ref());
    let replicated = spec.volumes.iter().find_map(|name| draft.volume_named(name));
    let board = boards(draft, spec).into_iter().find(|node| Some(node) > last);
    let step = match (replicated, board) {
        (Some(volume), _) => Step::on_leader(Action::RemoveReplicated(volume.id.clone())),
        (None, Some(node)) => {
            let mut names = spec.volumes.clone();
            names.retain(|name| {
                draft
                    .local_volume(name)
                    .is_some_and(|volume| volume.copy_on(&node).is_some())
            });
            Step::on(&node, Action::RemoveVolumes(names))
        }
        (None, None) => {
            forget_lost_copies(draft, spec);
            return Next::Finish(Vec::new());
        }
    };
    Next::Phase(Phase::Removing, Some(step))
}

/// No board reports the deletion of a copy that is lost, so a new installation would wait for that copy.
fn forget_lost_copies(draft: &mut Draft<'_>, spec: &RemoveApp) {
    for name in &spec.volumes {
        draft.edit_local_volume(name, |draft, volume| {
            let is_lost = |copy: &model::LocalCopy| {
                draft.node(&copy.node).is_none() || copy.contents == model::Contents::Missing
            };
            volume.copies.retain(|copy| !is_lost(copy));
        });
    }
}

pub(in crate::operations) fn next(
    draft: &mut Draft<'_>,
    operation: &Operation,
    spec: RemoveApp,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    if operation.status.phase == Phase::Removing {
        check_unshared(draft, &spec)?;
        return Ok(outcome
            .transpose()?
            .map_or(Next::Wait, |_| delete_next(draft, operation, &spec)));
    }
    let members = draft.members_of(&spec.app);
    if members
        .iter()
        .any(|member| stops::awaits_dependants(draft, member))
    {
        return Ok(super::enter(operation, Phase::Stopping));
    }
    Ok(Next::Phase(
        Phase::Removing,
        Some(Step::on_leader(Action::RemoveApp(spec))),
    ))
}

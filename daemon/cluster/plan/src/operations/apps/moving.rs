//! The move of an app to a board or disk.

use super::Target;
use crate::board_constraints::{self, retarget_service};
use crate::draft::{Draft, takes_tasks};
use crate::operations::{Failure, Next, followers, moves, present};
use crate::{new_task, scheduler};
use management::{Move, MoveApp, MoveReplicated, OperationSpec};
use model::{CARD, LocalCopy, Node, NodeId, Notice, Service, Task, notice};
use std::collections::BTreeMap;

pub(super) fn plan(
    draft: &Draft<'_>,
    app: &Target,
    spec: &MoveApp,
) -> Result<(Notice, Vec<OperationSpec>), String> {
    let (to, name) = (present(draft, &spec.to)?, &app.name);
    let board = &to.description.hostname;
    moves::check_disk(draft, &to.id, spec.disk.as_ref())?;
    let place = spec
        .disk
        .as_ref()
        .map_or(board.clone(), |disk| format!("{disk} of {board}"));
    let parts = parts(app, spec);
    let bound = bound_elsewhere(draft, app, to);
    if parts.is_empty() && bound.is_empty() {
        let has_volumes =
            !app.data.replicated.is_empty() || app.data.local.iter().any(|local| !local.is_folder());
        return Err(match has_volumes {
            true => format!("{name} is already on {place}"),
            false => format!(
                "{name} has no volumes, and no constraint for another board. To bind a service to {board}, give it the constraint node.hostname=={board}"
            ),
        });
    }
    if !bound.is_empty() && !takes_tasks(to) {
        return Err(format!(
            "{board} does not accept tasks (docker node update --availability active {board})"
        ));
    }
    bound
        .iter()
        .try_for_each(|task| followers::check_folders(task, board, spec.same_folders))?;
    scheduler::check_fit(draft, &bound, &to.id)?;
    Ok((notice!["move ", Notice::app(name), format!(" to {place}")], parts))
}

/// A move for the local volumes of each board, and then one for the replicated volumes.
fn parts(app: &Target, spec: &MoveApp) -> Vec<OperationSpec> {
    let is_there = |copy: &LocalCopy| {
        let disk = copy.data_disk.as_deref().unwrap_or(CARD);
        copy.node == spec.to && spec.disk.as_ref().is_none_or(|wanted| wanted == disk)
    };
    let mut by_board: BTreeMap<&NodeId, Vec<String>> = BTreeMap::new();
    for local in app.data.local.iter().filter(|local| !local.is_folder()) {
        if let Some(copy) = local.copy.as_ref().filter(|copy| !is_there(copy)) {
            by_board.entry(&copy.node).or_default().push(local.name.clone());
        }
    }
    let (to, disk, same_folders) = (spec.to.clone(), spec.disk.clone(), spec.same_folders);
    let local = by_board.into_iter().map(|(from, volumes)| {
        OperationSpec::Move(Move {
            volumes,
            from: from.clone(),
            to: to.clone(),
            same_folders,
            disk: disk.clone(),
        })
    });
    let mut parts: Vec<OperationSpec> = local.collect();
    let replicated = &app.data.replicated;
    if replicated
        .iter()
        .any(|volume| disk.is_some() || volume.writer.as_ref() != Some(&to))
    {
        let volumes = replicated.iter().map(|volume| volume.spec.name.clone()).collect();
        parts.push(OperationSpec::MoveReplicated(MoveReplicated {
            volumes,
            to,
            same_folders,
            disk,
        }));
    }
    parts
}

fn is_bound_elsewhere(service: &Service, to: &Node) -> bool {
    !service.spec.is_global()
        && board_constraints::boards(service).any(|board| !board_constraints::names(board, to))
}

/// A task of each service that a constraint binds to another board, with the constraint that it will have.
fn bound_elsewhere(draft: &Draft<'_>, app: &Target, to: &Node) -> Vec<Task> {
    let bound = app.services().filter(|service| is_bound_elsewhere(service, to));
    let retargeted = bound.map(|service| {
        let mut task = new_task::sample(draft, service);
        board_constraints::retarget(&mut task.spec.placement, &|_| true, Some(to));
        task
    });
    retargeted.collect()
}

/// The services without volumes follow too.
pub(super) fn commit(draft: &mut Draft<'_>, app: &Target, spec: &MoveApp) -> Result<Next, Failure> {
    let to = present(draft, &spec.to)?.clone();
    let bound = bound_elsewhere(draft, app, &to);
    followers::assign_folders(draft, &bound, &to.id);
    for task in &bound {
        retarget_service(draft, &task.service_id, &|_| true, Some(&to));
    }
    Ok(Next::Finish(Vec::new()))
}

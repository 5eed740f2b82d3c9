//! The new boards that take the places of a restored cluster's old ones.

use crate::apps::data::is_gone;
use crate::apps::scope;
use crate::board_constraints::{self, names, retarget_service};
use crate::constraint_enforcer::can_hold;
use crate::draft::{Draft, takes_tasks};
use crate::operations::{backups, moves};
use crate::scheduler::{Demand, NodeSet};
use management::{OldBoard, Operation, Recovery};
use model::{LocalVolume, Node, NodeId, NodeState, RestartName, Service};
use std::sync::Arc;

/// The boards that can get volumes and containers.
pub(super) fn usable<'d>(draft: &'d Draft<'_>) -> impl Iterator<Item = &'d Arc<Node>> {
    draft
        .nodes()
        .filter(|node| takes_tasks(node) && backups::is_trusted(draft, node))
}

/// The new board that has an old board's name.
pub(super) fn successor<'d>(draft: &'d Draft<'_>, old: &OldBoard) -> Option<&'d Arc<Node>> {
    usable(draft)
        .find(|node| node.id != old.node && node.description.hostname.eq_ignore_ascii_case(&old.name))
}

fn is_named(old: &OldBoard, board: &str) -> bool {
    board.eq_ignore_ascii_case(&old.name) || board == old.node.as_str()
}

/// Gives each new board the labels and the services of the old board of its name, also long after the restore has ended.
pub(in crate::operations) fn welcome(draft: &mut Draft<'_>) {
    let awaits = |one: &&Arc<Operation>| {
        let mut boards = one.status.recovery.iter().flat_map(|recovery| &recovery.boards);
        boards.any(|old| !old.is_replaced || has_returned(draft, old))
    };
    for operation in Vec::from_iter(draft.operations().filter(awaits).map(|one| Operation::clone(one))) {
        welcome_for(draft, operation);
    }
}

fn has_returned(draft: &Draft<'_>, old: &OldBoard) -> bool {
    draft
        .node(&old.node)
        .is_some_and(|node| node.status.state == NodeState::Ready)
}

fn welcome_for(draft: &mut Draft<'_>, mut operation: Operation) {
    let boards = &mut operation.status.recovery.get_or_insert_default().boards;
    boards.retain(|old| !has_returned(draft, old));
    for old in boards.iter_mut().filter(|old| !old.is_replaced) {
        let Some(new) = successor(draft, old).cloned() else {
            continue;
        };
        old.is_replaced = true;
        draft.edit_node_spec(&new.id, |spec| {
            let own = std::mem::replace(&mut spec.labels, old.labels.clone());
            spec.labels.extend(own);
        });
        for (service, stand_in) in std::mem::take(&mut old.services) {
            if let Some(stand_in) = draft.node(&stand_in).cloned() {
                retarget_service(draft, &service, &|board| names(board, &stand_in), Some(&new));
            }
        }
    }
    draft.set_operation(operation);
}

/// Lets an app run on the new boards: constraints that name lost boards follow its data, and its containers are created again.
pub(super) fn release(draft: &mut Draft<'_>, recovery: &mut Recovery, name: &str) {
    let members = draft.members_of(name);
    for at in 0..recovery.boards.len() {
        let old = recovery.boards[at].clone();
        let home = recovery
            .homes
            .iter()
            .find(|(app, from, _)| app == name && *from == old.node);
        let to = home
            .and_then(|(_, _, to)| draft.node(to))
            .or_else(|| successor(draft, &old));
        // A successor that is off needs no stand-in.
        let stand_ins = usable(draft).filter(|_| !old.is_replaced);
        let mut stand_ins: Vec<&NodeId> = stand_ins.map(|node| &node.id).collect();
        stand_ins.sort_by_cached_key(|node| draft.tasks_on(node).count());
        let roomiest = NodeSet::collect(draft).roomiest(&stand_ins, &Demand::default());
        let least_busy = roomiest.and_then(|node| draft.node(node));
        let Some(to) = to.or(least_busy).filter(|_| is_gone(draft, &old.node)).cloned() else {
            continue;
        };
        for member in &members {
            if member.standalone.is_some() {
                recreate(draft, recovery, member, at, &to);
            } else if board_constraints::boards(member).any(|board| is_named(&old, board)) {
                retarget_service(draft, &member.id, &|board| is_named(&old, board), Some(&to));
                recovery.boards[at]
                    .services
                    .extend((!old.is_replaced).then(|| (member.id.clone(), to.id.clone())));
            }
        }
    }
    for member in draft
        .members_of(name)
        .iter()
        .filter(|member| member.standalone.is_none())
    {
        if !usable(draft).any(|node| can_hold(draft, member, node)) {
            recovery.missing.push(format!(
                "service {}, as no board meets its constraints: it starts once a board does",
                member.spec.name
            ));
        }
    }
    let mut app = draft.app(name);
    app.spec.is_stopped &= !recovery.apps.iter().any(|waiting| waiting == name);
    draft.set_app(app);
}

/// A container starts as it would after a reboot of its board. `at`: that board's index in the recovery.
fn recreate(draft: &mut Draft<'_>, recovery: &mut Recovery, container: &Service, at: usize, to: &Node) {
    let old = &mut recovery.boards[at];
    old.waiting.retain(|(id, _)| *id != container.id);

    let was_there = draft
        .tasks_of(&container.id)
        .any(|task| task.node_id.as_ref() == Some(&old.node));
    let from = draft.node(&old.node).filter(|_| was_there).cloned();
    let Some((from, settings)) = from.zip(
        container
            .standalone
            .as_ref()
            .filter(|settings| !settings.auto_remove),
    ) else {
        return;
    };
    if let Some(volume) = awaited_volume(draft, container, old) {
        old.waiting.push((container.id.clone(), volume.name.clone()));
        return recovery.missing.push(format!(
            "container {}, which waits for the {}: the old {} stays in the cluster until a repeated restore has \
             brought back both",
            container.spec.name, volume.title(), old.name
        ));
    }
    let Some(id) = moves::recreate(draft, &container.id, &from, to) else {
        return;
    };
    match matches!(
        settings.restart.name,
        RestartName::Always | RestartName::UnlessStopped
    ) {
        true => recovery.containers.push((to.id.clone(), id)),
        false => recovery.missing.push(format!(
            "the process of container {0}, which has no restart policy: docker start {0}",
            container.spec.name
        )),
    }
}

/// A container's saved volume or included folder that is not back. Unlike a task, a container would start on
/// an empty one.
fn awaited_volume<'d>(
    draft: &'d Draft<'_>,
    container: &Service,
    old: &OldBoard,
) -> Option<&'d Arc<LocalVolume>> {
    let included = scope::included(draft);
    let is_saved = |volume: &LocalVolume| {
        let has_backup = volume.last_backup.is_some() || volume.second_backup.is_some();
        included.contains(&volume.name) || has_backup && !volume.is_folder()
    };

    draft.local_volumes().find(|volume| {
        is_saved(volume)
            && volume.primary().is_some_and(|copy| copy.node == old.node)
            && scope::mounts(draft, container, &volume.name)
    })
}

/// The old nodes that have not returned. A node that still has containers stays, as they would be removed with it.
pub(super) fn lost_nodes(draft: &Draft<'_>, recovery: &Recovery) -> Vec<NodeId> {
    let has_containers = |node: &NodeId| {
        let mut services = draft
            .tasks_on(node)
            .filter_map(|task| draft.service(&task.service_id));
        services.any(|service| service.standalone.as_ref().is_some_and(|own| !own.auto_remove))
    };
    let old = recovery.boards.iter().map(|old| &old.node);
    old.filter(|node| draft.node(node).is_some() && is_gone(draft, node) && !has_containers(node))
        .cloned()
        .collect()
}

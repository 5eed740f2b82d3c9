//! Replicated volumes: which boards have copies, and which one writes.
//!
//! ```text
//! copies   a volume is new ─────→ boards with room for it
//!          its board is lost ───→ another board gets the copy, from the one that is left
//!          the only one's board is drained, or a person names another board ───→ that one gets a copy, the tasks follow, the old one goes
//!          it was caught up ────→ in step
//!
//! writer   nobody ── a task is placed on A ──→ A
//!          A ── its tasks have stopped ──→ closing ── A reports that the device is closed ──→ nobody
//!          A, which is down ── a task is placed on B ──→ B, and A's copy is outdated
//!          A, which is down, and B has restarted too ──→ still A, for some minutes (`last_writer`)
//! ```
//! Two boards must never write at the same time, and a board whose copy lacks an acknowledged write must never write. Each step depends
//! only on the store, and a writer that loses its peer has the peer's copy marked outdated in the store before it continues
//! ([`ReplicatedVolume::with_outdated_peer`]). Both change the same object, so in a race one of them fails and retries.

pub(crate) mod copies;
pub(crate) mod last_writer;
pub(crate) mod moves;
mod placement;
mod room;
mod surplus;
mod together;
pub(crate) mod writer;

use crate::Reason;
use crate::constraint_enforcer::can_hold;
use crate::draft::{Draft, HostState, takes_tasks};
use model::{
    CopyState, Node, NodeId, NodeState, ReplicatedVolume, Service, Task, TaskState, VolumeCopy, VolumeReport,
};
use std::sync::Arc;

/// True if the task has a board on which it uses replicated volumes, or is about to.
pub(crate) fn is_placed(draft: &Draft<'_>, task: &Task) -> bool {
    task.is_wanted()
        && task.status.state >= TaskState::Assigned
        && !task.status.state.is_final()
        && draft.host_state(task) == HostState::Present
}

/// Tasks that mount a volume.
pub(crate) fn users<'d>(
    draft: &'d Draft<'_>,
    volume: &'d ReplicatedVolume,
) -> impl Iterator<Item = &'d Arc<Task>> {
    draft
        .mounting_tasks()
        .filter(move |task| task.spec.mounts_volume(&volume.spec.name))
}

/// The number of copies that a volume is to have.
fn wanted_copies(volume: &ReplicatedVolume) -> usize {
    usize::from(volume.spec.copies.clamp(1, 2))
}

/// True if a service mounts a volume.
fn mounts(service: &Service, volume: &ReplicatedVolume) -> bool {
    service.spec.task_template.mounts_volume(&volume.spec.name)
}

/// True if the task can't run elsewhere yet because the other copy of its volume is still syncing. On a drained board the task keeps
/// running until then, which allows rolling updates of boards. A single-copy volume needs a second copy first, which may take long, and
/// meanwhile the task could run nowhere else.
pub(crate) fn waits_for_copy(draft: &Draft<'_>, task: &Task) -> bool {
    let Some(node) = task.node_id.as_ref().and_then(|id| draft.node(id)) else {
        return false;
    };
    let since = draft.drained_since(&node.id);
    let is_recent = since.is_some_and(|since| draft.deadline(since, surplus::ABSENCE_LIMIT).is_some());
    let mut mounted = draft
        .volumes()
        .filter(|volume| task.spec.mounts_volume(&volume.spec.name) && volume.is_in_step_on(&node.id));
    mounted.any(|volume| {
        let mut others = volume.copies.iter().filter(|copy| copy.node != node.id);
        let catches_up = |copy: &VolumeCopy| {
            copy.state == CopyState::Outdated && draft.node(&copy.node).is_some_and(|node| takes_tasks(node))
        };
        is_recent && others.any(catches_up) || only_copy_leaves(draft, volume, &node.id)
    })
}

/// True if the only copy of a volume is moving from a drained board to a board that is not up to date yet.
fn only_copy_leaves(draft: &Draft<'_>, volume: &ReplicatedVolume, from: &NodeId) -> bool {
    let mut others = volume.copies.iter().filter(|copy| copy.node != *from);
    if wanted_copies(volume) > 1 || others.any(|copy| copy.state == CopyState::InStep) {
        return false;
    }
    let mut users = draft.services();
    users.retain(|service| mounts(service, volume));
    placement::leaves_at_once(draft, volume, &users)
}

/// True if one of the task's volumes is unusable on its board (after a card failure, for example) but usable on another. If no board
/// can open the volume, the task waits.
pub(crate) fn is_elsewhere(draft: &Draft<'_>, task: &Task) -> bool {
    let Some(node) = &task.node_id else {
        return false;
    };
    let named = |name: &str| draft.volumes().find(|volume| volume.spec.name == name);
    let guests = crate::shared_networks::guests_of(draft, &task.service_id);
    let mut mounted = [task]
        .into_iter()
        .chain(&guests)
        .flat_map(|task| task.spec.volumes())
        .filter_map(named);
    mounted.any(|volume| {
        let is_here = volume.is_in_step_on(node);
        let mut others = volume
            .copies
            .iter()
            .filter(|copy| !is_here && volume.is_in_step_on(&copy.node));
        let service = draft.service(&task.service_id);
        let holds = |node: &Arc<Node>| {
            takes_tasks(node) && service.is_some_and(|service| can_hold(draft, service, node))
        };
        others.any(|copy| draft.node(&copy.node).is_some_and(holds))
    })
}

/// The last report of a board about its copy of a volume.
pub(crate) fn report<'d>(
    draft: &'d Draft<'_>,
    volume: &ReplicatedVolume,
    node: &NodeId,
) -> Option<&'d VolumeReport> {
    draft.reports.volumes.get(node)?.copies.get(&volume.id)
}

/// True if the board is down or removed: it can no longer write, and nothing waits for it.
fn is_gone(draft: &Draft<'_>, node: &NodeId) -> bool {
    draft
        .node(node)
        .is_none_or(|node| node.status.state == NodeState::Down)
}

/// Puts a changed volume into the draft, with reasons for the changes.
pub(crate) fn put(draft: &mut Draft<'_>, old: &ReplicatedVolume, mut new: ReplicatedVolume) {
    if new == *old {
        return;
    }
    if new.copies != old.copies {
        new.generation += 1;
    }
    if new.writer != old.writer {
        new.epoch += 1;
    }
    for message in news(draft, old, &new) {
        let volume = new.spec.name.clone();
        draft.add_reason(Reason::Volume { volume, message });
    }
    draft.set_volume(new);
}

fn news(draft: &Draft<'_>, old: &ReplicatedVolume, new: &ReplicatedVolume) -> Vec<String> {
    let mut news = Vec::new();
    for copy in old.copies.iter().filter(|copy| new.copy_on(&copy.node).is_none()) {
        news.push(format!("no longer has a copy on {}", draft.node_name(&copy.node)));
    }
    for copy in &new.copies {
        let node = draft.node_name(&copy.node);
        match (old.copy_on(&copy.node), copy.state) {
            (None, _) => news.push(format!("gets a copy on {node}")),
            (Some(before), state) if before.state == state => {}
            (Some(_), CopyState::InStep) => news.push(format!("the copy on {node} is in step")),
            (Some(_), CopyState::Outdated) => news.push(format!("the copy on {node} is outdated")),
        }
    }
    if let (Some(target), None) = (&old.move_to, &new.move_to) {
        let node = draft.node_name(target);
        news.push(match new.is_in_step_on(target) {
            true => format!("has moved to {node}"),
            false => format!("no longer moves to {node}"),
        });
    }
    if new.writer != old.writer {
        news.push(match (&new.writer, &old.writer) {
            (Some(node), _) => format!("is opened on {}", draft.node_name(node)),
            (None, Some(node)) => format!("is closed on {}", draft.node_name(node)),
            (None, None) => return news,
        });
    }
    news
}

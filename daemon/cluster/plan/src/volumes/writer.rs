//! The one board that writes a volume: where the tasks are that use it.

use super::{is_gone, is_placed, last_writer, put, report, users};
use crate::draft::Draft;
use crate::operations;
use model::{NodeId, ReplicatedVolume, Task};
use std::sync::Arc;

pub(crate) fn apply(draft: &mut Draft<'_>) {
    let volumes: Vec<Arc<ReplicatedVolume>> = draft.volumes().cloned().collect();
    for old in volumes {
        let users: Vec<Arc<Task>> = users(draft, &old).cloned().collect();
        let mut volume = (*old).clone();
        apply_reports(draft, &mut volume);
        decide(draft, &mut volume, &users);
        if let Some(wait) = last_writer::wait(draft, &volume) {
            draft.wake(wait.until);
        }
        put(draft, &old, volume);
    }
}

/// Notes that the writer has opened the device for the first time, or the one before has closed it.
fn apply_reports(draft: &Draft<'_>, volume: &mut ReplicatedVolume) {
    let is_open = |node: &NodeId| {
        let report = report(draft, volume, node)?;
        (report.epoch == volume.epoch).then_some(report.open)
    };
    let opened = volume.writer.as_ref().and_then(is_open) == Some(true);
    let closed = volume.closing.as_ref().and_then(is_open) == Some(false);
    volume.is_new &= !opened;
    volume.accepted &= !opened;
    if closed {
        volume.closing = None;
    }
}

fn decide(draft: &Draft<'_>, volume: &mut ReplicatedVolume, users: &[Arc<Task>]) {
    let wanted = wanted(draft, volume, users).or_else(|| operations::opens(draft, volume));
    let (Some(before), holds) = (
        volume.writer.clone().or_else(|| volume.closing.clone()),
        volume.writer.is_some(),
    ) else {
        if wanted.is_some() {
            volume.writer = wanted;
        }
        return;
    };
    match wanted {
        Some(node) if node == before => (volume.writer, volume.closing) = (Some(node), None),
        // It may write still, and nothing of that is acknowledged: the store has outdated its copy before the other one is opened.
        Some(node) if is_gone(draft, &before) => {
            (volume.writer, volume.closing) = (Some(node), None);
            for copy in volume.copies.iter_mut().filter(|copy| copy.node == before) {
                copy.fall_behind(draft.now);
            }
        }
        _ if holds && !is_gone(draft, &before) => {
            let on_it = |task: &&Arc<Task>| task.node_id.as_ref() == Some(&before);
            if users.iter().filter(on_it).all(|task| draft.is_stopped(task)) {
                (volume.writer, volume.closing) = (None, Some(before));
            }
        }
        _ => {}
    }
}

/// The board that is to write: one with tasks that use the volume, and a copy that has everything.
fn wanted(draft: &Draft<'_>, volume: &ReplicatedVolume, users: &[Arc<Task>]) -> Option<NodeId> {
    let waiting = last_writer::wait(draft, volume).map(|wait| wait.copy);
    let placed = users.iter().filter(|task| is_placed(draft, task));
    let mut placed: Vec<(_, &NodeId)> = placed
        .filter_map(|task| Some(((task.meta.created_at, &task.id), task.node_id.as_ref()?)))
        .filter(|(_, node)| volume.is_in_step_on(node) && waiting.as_ref() != Some(*node))
        .collect();
    placed.sort();
    let stays = placed
        .iter()
        .find(|(_, node)| volume.writer.as_ref() == Some(*node));
    stays.or(placed.first()).map(|(_, node)| (*node).clone())
}

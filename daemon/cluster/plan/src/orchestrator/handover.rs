//! Handovers in stop-first updates: the old task runs until its successor is prepared.
//!
//! ```text
//! successor:    placed → preparing (image, mounts) → ready ─┬─ waits ──────────→ starting
//! predecessor:  running ────────────────────────────────────┴─ stopping → stopped
//! ```
//! The two never run at the same time, so the successor may be placed on the ports, reservations and replicated volumes of its predecessor.
//! It takes them when it starts. A successor that fails is retried by the restart rule, and the retry waits for the same predecessor.

use crate::allocator::addresses;
use crate::draft::time::held_until;
use crate::draft::{Draft, HostState};
use model::{Handover, PortConfig, PortSpan, Service, Task, TaskState};
use std::sync::Arc;

/// The running task that `task` is to replace once it is prepared.
pub(crate) fn predecessor<'d>(draft: &'d Draft<'_>, task: &Task) -> Option<&'d Arc<Task>> {
    let handover = task.origin.handover.as_ref()?;
    draft
        .task(&handover.predecessor)
        .filter(|old| goes_on(draft, old))
}

/// True if the task is wanted, and runs only once its predecessor has stopped.
pub(crate) fn is_waiting(draft: &Draft<'_>, task: &Task) -> bool {
    task.is_wanted() && predecessor(draft, task).is_some()
}

/// True if a successor waits for the task.
pub(crate) fn has_successor(draft: &Draft<'_>, old: &Task) -> bool {
    let mut wanted = draft.successors(&old.id).filter(|task| task.is_wanted());
    wanted.any(|task| predecessor(draft, task).is_some())
}

/// True if the task has neither ended nor been told to, as far as its node can tell.
pub(crate) fn goes_on(draft: &Draft<'_>, task: &Task) -> bool {
    task.is_wanted() && !task.status.state.is_final() && draft.host_state(task) == HostState::Present
}

/// True if the task could start at once.
pub(crate) fn is_prepared(task: &Task) -> bool {
    task.status.state >= TaskState::Ready && !task.status.state.is_final()
}

/// The handover from `old` to a new task of the service.
pub(crate) fn from(draft: &Draft<'_>, service: &Service, old: &Task) -> Handover {
    let taken: Vec<PortSpan> = host_ports(&old.origin.ports).collect();
    let wanted = host_ports(service.endpoint.ports.as_deref().unwrap_or_default());
    let replicated = draft.volumes().map(|volume| &volume.spec.name);
    let template = &service.spec.task_template;
    Handover {
        predecessor: old.id.clone(),
        // On the board's network a program may listen on any port.
        host_ports: wanted
            .filter(|span| old.is_on_host() || taken.iter().any(|taken| taken.overlaps(*span)))
            .map(|span| span.first)
            .collect(),
        volumes: replicated
            .filter(|name| old.spec.mounts_volume(name) && template.mounts_volume(name))
            .cloned()
            .collect(),
    }
}

fn host_ports(ports: &[PortConfig]) -> impl Iterator<Item = PortSpan> {
    let ports = ports.iter().filter(|port| !port.is_of_mesh());
    ports.filter_map(PortConfig::published_span)
}

/// True if `old` has to stop now: its successor is prepared, or can't get any further beside it.
pub(crate) fn is_due(draft: &Draft<'_>, successor: &Task, old: &Task) -> bool {
    if held_until(successor, draft.now).is_some() {
        return false;
    }
    is_prepared(successor) || needs_address(draft, successor, old)
}

/// True if a network is full, and no other handover of the service is about to free an address.
fn needs_address(draft: &Draft<'_>, successor: &Task, old: &Task) -> bool {
    let mut holders = draft
        .tasks_of(&old.service_id)
        .filter(|task| !task.held().is_empty() && !draft.is_stopped(task));
    !addresses::is_ready(draft, successor)
        && holders.all(|task| task.is_wanted() && !is_waiting(draft, task))
        && addresses::lacks_only_those_of(draft, successor, old)
}

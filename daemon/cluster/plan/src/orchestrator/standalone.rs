//! Standalone containers: one task, made once, which keeps its board for good.
//!
//! No rule takes it from there: it outlasts drains and boards that are down, for what it has written is on that board only.

use crate::Reason;
use crate::draft::{Draft, HostState};
use crate::new_task::{StartConditions, create};
use crate::slots::SlotKey;
use model::{Service, Standalone, Task, TaskState};
use std::sync::Arc;

pub(crate) fn apply(draft: &mut Draft<'_>, service: &Service, standalone: &Standalone) {
    let Some(task) = draft.tasks_of(&service.id).min_by_key(|task| &task.id).cloned() else {
        if draft.may_create(&service.id) {
            create(
                draft,
                service,
                &SlotKey::Slot(1),
                None,
                StartConditions::default(),
            );
        }
        return;
    };
    let board_gone = draft.host_state(&task) == HostState::Removed;
    if board_gone || standalone.auto_remove && has_ended(&task) {
        draft.remove_service(&service.id);
        draft.add_reason(Reason::ContainerOver {
            container: service.spec.name.clone(),
            board_gone,
        });
        return;
    }
    follow(draft, service, standalone, &task);
    remove_others(draft, service, &task);
}

/// Removes all tasks but the first, which is the one that users are shown. A leader of an earlier release may have made another before it
/// knew of that one.
fn remove_others(draft: &mut Draft<'_>, service: &Service, first: &Task) {
    let others = draft.tasks_of(&service.id).filter(|task| task.id != first.id);
    let others = others.filter(|task| task.desired_state != TaskState::Remove);
    let others: Vec<_> = others.map(|task| task.id.clone()).collect();
    if others.is_empty() {
        return;
    }
    for task in &others {
        draft.want(task, TaskState::Remove);
    }
    draft.add_reason(Reason::ScaledDown {
        service: service.spec.name.clone(),
        by: others.len() as u64,
        to: 1,
    });
}

/// True if it ran. One that could not be made is whoever's who asked for it.
fn has_ended(task: &Task) -> bool {
    task.status.state.is_final() && task.status.state != TaskState::Rejected
}

/// Changes of the container are made to its task, which others would be replaced for.
fn follow(draft: &mut Draft<'_>, service: &Service, standalone: &Standalone, task: &Arc<Task>) {
    if task.origin.standalone.as_ref() == Some(standalone) {
        return;
    }
    draft.edit_task(&task.id, |task| {
        task.spec.networks = Some(service.spec.networks().to_vec()).filter(|networks| !networks.is_empty());
        task.spec
            .resources
            .clone_from(&service.spec.task_template.resources);
        task.origin.service_name.clone_from(&service.spec.name);
        task.origin.standalone = Some(standalone.clone());
    });
}

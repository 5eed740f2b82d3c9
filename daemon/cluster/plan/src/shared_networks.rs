//! Services that run in the network namespace of another service's task (`bramble.network_of`), as behind a VPN.
//!
//! A *guest's* task is placed beside a running task of its *host*, and is replaced when that task ends. The host is placed first, so it
//! has to go where its guests' data is.

use crate::draft::{Draft, Subject};
use crate::local_volumes::Binding;
use crate::new_task;
use model::{Service, ServiceId, Task, TaskState};
use std::sync::Arc;

/// The service whose network a service shares.
pub(crate) fn host_of<'d>(draft: &'d Draft<'_>, guest: &ServiceId) -> Option<&'d Arc<Service>> {
    let name = draft.label_options(guest).network_of.clone()?;
    let stack = draft.service(guest)?.spec.stack();
    host_named(&name, stack, |name| draft.service_named(name))
}

/// The host that a guest in this stack means by a name.
pub(crate) fn host_named<'s>(
    name: &str,
    stack: Option<&str>,
    service_named: impl Fn(&str) -> Option<&'s Arc<Service>>,
) -> Option<&'s Arc<Service>> {
    let in_stack = stack.and_then(|stack| {
        service_named(&format!("{stack}_{name}")).filter(|host| host.spec.stack() == Some(stack))
    });
    in_stack
        .or_else(|| service_named(name))
        .filter(|host| host.standalone.is_none())
}

/// A task of each guest of a host, to ask where its data is.
pub(crate) fn guests_of(draft: &Draft<'_>, host: &ServiceId) -> Vec<Task> {
    let own = draft
        .network_guests()
        .filter(|guest| host_of(draft, &guest.id).is_some_and(|found| found.id == *host));
    own.map(|guest| new_task::sample(draft, guest)).collect()
}

/// True of a guest's task.
pub(crate) fn is_guest(draft: &Draft<'_>, task: &Task) -> bool {
    draft.label_options(&task.service_id).network_of.is_some()
}

fn is_usable(draft: &Draft<'_>, host: &Task) -> bool {
    host.is_wanted() && host.status.state == TaskState::Running && !draft.is_stopped(host)
}

/// The task whose network a guest's new task would share: preferably one on the board with the guest's data.
pub(crate) fn host_task<'d>(draft: &'d Draft<'_>, guest: &Task) -> Option<&'d Arc<Task>> {
    let (host, binding) = (host_of(draft, &guest.service_id)?, Binding::of(draft, guest));
    let usable = draft.tasks_of(&host.id).filter(|task| is_usable(draft, task));
    usable.min_by_key(|task| {
        (
            !task.node_id.as_ref().is_some_and(|node| binding.allows(node)),
            task.slot,
            &task.id,
        )
    })
}

/// True if a placed task does not have the network that its service asks for now.
pub(crate) fn is_cut_off(draft: &Draft<'_>, task: &Task) -> bool {
    let Some(shared) = &task.origin.network_of else {
        return task.status.state >= TaskState::Assigned && is_guest(draft, task);
    };
    let host = host_of(draft, &task.service_id);
    !draft.task(shared).is_some_and(|shared| {
        is_usable(draft, shared) && host.is_some_and(|host| host.id == shared.service_id)
    })
}

/// Makes guests and hosts due: each depends on changes that concern only the other.
pub(crate) fn mark(draft: &mut Draft<'_>) {
    let pairs = draft
        .network_guests()
        .flat_map(|guest| [Some(guest), host_of(draft, &guest.id)]);
    for id in pairs
        .flatten()
        .map(|service| service.id.clone())
        .collect::<Vec<_>>()
    {
        draft.mark(Subject::Slots(id));
    }
}

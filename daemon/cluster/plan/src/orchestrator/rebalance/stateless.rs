//! The services whose replicas may be replaced without being asked for, as they keep nothing.

use crate::apps::anonymous;
use crate::draft::Draft;
use model::{Contents, RestartCondition, Service, Task};
use spec::{LabelOptions, Strategy};

/// True if the service has replicas that are meant to be spread and restarted, and mounts nothing but memory.
pub(crate) fn is_stateless(service: &Service, options: &LabelOptions) -> bool {
    let template = &service.spec.task_template;
    let mut mounts = template
        .container_spec
        .iter()
        .flat_map(|container| container.mounts.iter().flatten());
    let restarts = template
        .restart_policy
        .as_ref()
        .and_then(|policy| policy.condition);
    service.standalone.is_none()
        && service.spec.mode.replicated.is_some()
        && restarts != Some(RestartCondition::None)
        && mounts.all(|mount| mount.kind.as_deref() == Some("tmpfs"))
        && options.strategy == Strategy::Spread
        && options.volume_affinity != Some(true)
        && options.network_of.is_none()
}

/// True if the task may have files that a successor would lack: in its container, or in a volume that its image
/// declares.
pub(crate) fn may_have_files(draft: &Draft<'_>, task: &Task) -> bool {
    has_saved_files(draft, task)
        || anonymous::candidates(draft, task).any(|volume| volume.contents == Contents::Files)
}

/// True if the task has saved files in its container, unless the owner has said that the task may move.
pub(super) fn has_saved_files(draft: &Draft<'_>, task: &Task) -> bool {
    let usage = draft.reports.usage.task(task);
    usage.is_some_and(|usage| usage.has_saved_files)
        && draft.label_options(&task.service_id).rebalance != Some(true)
}

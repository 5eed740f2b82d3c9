//! The services whose replicas may be replaced without being asked for, as they keep nothing.

use crate::draft::Draft;
use jiff::SignedDuration;
use model::{Contents, InventoryEntry, RestartCondition, Service, Task};
use spec::{LabelOptions, Strategy};

/// A board's clock may be so far from the leader's.
const SKEW: SignedDuration = SignedDuration::from_mins(1);

/// True if the service has replicas that are meant to be spread and restarted, and mounts nothing but memory.
pub(super) fn is_stateless(service: &Service, options: &LabelOptions) -> bool {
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

/// True if the task may have files in a volume that its image declares. The leader does not know the users of anonymous volumes, so any
/// counts that its board made while the task started.
pub(super) fn may_have_files(draft: &Draft<'_>, task: &Task) -> bool {
    let started = task.status.timestamp;
    let may_be_own = |volume: &InventoryEntry| {
        volume
            .created_at
            .is_none_or(|at| task.made_at().duration_since(at) < SKEW && at.duration_since(started) < SKEW)
    };
    let inventory = task
        .node_id
        .as_ref()
        .and_then(|node| draft.reports.inventories.get(node));
    let mut volumes = inventory
        .into_iter()
        .flat_map(|inventory| inventory.volumes.values());
    volumes.any(|volume| volume.is_anonymous && volume.contents == Contents::Files && may_be_own(volume))
}

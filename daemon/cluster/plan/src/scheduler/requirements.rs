//! Requirements of tasks of one spec, worked out once for all of them.

use super::volumes::{self, MountedVolume};
use crate::constraint_enforcer;
use crate::draft::Draft;
use crate::local_volumes::Binding;
use crate::platforms::{self, ImagePlatform};
use crate::shared_networks;
use model::{DiscreteResource, NodeId, PortConfig, PortSpan, Task};
use spec::{Constraint, LabelOptions};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The requirements of tasks of one spec.
pub(crate) struct Requirements {
    pub(crate) service: model::ServiceId,
    /// None if one can't be read: then no board will do.
    pub(crate) constraints: Option<Vec<Constraint>>,
    /// Constraints that make a node the better choice.
    pub(crate) soft: Vec<Constraint>,
    pub(crate) platforms: Vec<ImagePlatform>,
    /// Nodes that can't run the image, by the rejections of earlier tasks; not set by [`Self::of`].
    pub(crate) rejecting: BTreeSet<NodeId>,
    pub(crate) label_options: LabelOptions,
    pub(crate) nano_cpus: i64,
    pub(crate) memory: i64,
    pub(crate) generic_resources: Vec<DiscreteResource>,
    pub(crate) host_ports: Vec<PortSpan>,
    /// One of its networks is encrypted.
    pub(crate) encrypted: bool,
    /// On one board; 0: any number.
    pub(crate) max_replicas: u64,
    /// Replicated volumes; only of tasks that are to be placed.
    pub(crate) volumes: Vec<MountedVolume>,
    /// Local volumes and folders; set only for the task that is being placed.
    pub(crate) binding: Binding,
    /// True of a task that is being placed, and shares another task's network.
    pub(crate) is_guest: bool,
    /// That other task, if one runs.
    pub(crate) network_of: Option<Arc<Task>>,
}

impl Requirements {
    pub(crate) fn of(task: &Task) -> Self {
        let placement = task.spec.placement.as_ref();
        let reserved = task
            .spec
            .resources
            .as_ref()
            .and_then(|resources| resources.reservations.as_ref());
        let generic_resources = reserved
            .and_then(|reserved| reserved.generic_resources.as_deref())
            .unwrap_or_default();
        let constraints = spec::constraints(placement);
        let (soft, hard) = constraints
            .clone()
            .unwrap_or_default()
            .into_iter()
            .partition(Constraint::is_soft);
        Self {
            service: task.service_id.clone(),
            constraints: constraints.map(|_| hard),
            soft,
            label_options: LabelOptions::checked(&task.origin.service_labels),
            platforms: ImagePlatform::listed(&task.spec),
            rejecting: BTreeSet::new(),
            nano_cpus: reserved.and_then(|reserved| reserved.nano_cpus).unwrap_or(0),
            memory: reserved.and_then(|reserved| reserved.memory_bytes).unwrap_or(0),
            generic_resources: generic_resources
                .iter()
                .filter_map(|resource| resource.discrete_resource_spec.clone())
                .collect(),
            host_ports: host_ports(task),
            encrypted: constraint_enforcer::is_encrypted(task),
            max_replicas: placement
                .and_then(|placement| placement.max_replicas)
                .unwrap_or(0),
            volumes: Vec::new(),
            binding: Binding::default(),
            is_guest: false,
            network_of: None,
        }
    }

    /// Those of a task that may go to another node. Its volumes are left out.
    pub(crate) fn to_move(draft: &Draft<'_>, task: &Task) -> Self {
        Self {
            rejecting: platforms::rejecting(draft, task),
            ..Self::of(task)
        }
    }

    /// Those of a task that is to be placed now.
    pub(crate) fn to_place(draft: &Draft<'_>, task: &Task) -> Self {
        Self {
            volumes: volumes::mounted(draft, task),
            binding: Binding::of(draft, task),
            is_guest: shared_networks::is_guest(draft, task),
            network_of: shared_networks::host_task(draft, task).cloned(),
            ..Self::to_move(draft, task)
        }
    }
}

/// Ports that a task takes on its board.
pub(crate) fn host_ports(task: &Task) -> Vec<PortSpan> {
    let ports = task.origin.ports.iter().filter(|port| !port.is_of_mesh());
    ports.filter_map(PortConfig::published_span).collect()
}

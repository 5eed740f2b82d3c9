//! Differences between specs that concern a service's tasks.

use crate::{LabelOptions, fits, needs_ingress};
use model::{Labels, Node, PortConfig, Service, ServiceSpec, Task};

/// True if tasks of the old spec are not what the new one asks for: the template or the ports changed, a label that containers see,
/// or the need for the ingress network.
/// Replicas, other labels and the way of updating concern no running task.
pub fn touches_tasks(old: &ServiceSpec, new: &ServiceSpec) -> bool {
    !is_same_template(&old.task_template, &new.task_template)
        || !same_container(&old.labels, &new.labels)
        || ports(old) != ports(new)
        || needs_ingress(&old.labels, old.ports()) != needs_ingress(&new.labels, new.ports())
}

/// True if a task is no longer what its service wants: it was made from another spec, and not only the placement changed, or its board does
/// not meet that. `node` is its board.
pub fn is_dirty(service: &Service, task: &Task, node: Option<&Node>) -> bool {
    if task.origin.spec_version == service.spec_version.unwrap_or_default() {
        return false;
    }
    if task.origin.ports != service.endpoint.ports.as_deref().unwrap_or_default() {
        return true;
    }
    let labels = &service.spec.labels;
    let (had, ports) = (&task.origin.service_labels, &task.origin.ports);
    if !same_container(had, labels) || needs_ingress(had, ports) != needs_ingress(labels, ports) {
        return true;
    }
    let wanted = &service.spec.task_template;
    let mut had = task.spec.clone();
    if wanted.log_driver.is_none() {
        // The cluster's default, of the day that the task was made.
        had.log_driver = None;
    }
    if had.networks.as_deref().unwrap_or_default() == service.spec.networks() {
        // Where old clients write them makes no difference.
        had.networks.clone_from(&wanted.networks);
    }
    if is_same_template(&had, wanted) {
        return false;
    }
    had.placement.clone_from(&wanted.placement);
    !is_same_template(&had, wanted) || !node.is_some_and(|node| fits(wanted, labels, node))
}

/// The docker command leaves out flags that are false when it sends a spec back.
fn is_same_template(one: &model::TaskSpec, other: &model::TaskSpec) -> bool {
    let without_false_flags = |template: &model::TaskSpec| {
        let mut template = template.clone();
        let container = template.container_spec.iter_mut();
        for mount in container.flat_map(|container| container.mounts.iter_mut().flatten()) {
            let of_volume = mount.volume_options.as_mut().map(|options| &mut options.no_copy);
            let of_bind = mount
                .bind_options
                .as_mut()
                .map(|options| &mut options.create_mountpoint);
            for flag in of_volume.into_iter().chain(of_bind).chain([&mut mount.read_only]) {
                flag.take_if(|is_set| !*is_set);
            }
        }
        template
    };
    one == other || without_false_flags(one) == without_false_flags(other)
}

fn same_container(old: &Labels, new: &Labels) -> bool {
    old == new || LabelOptions::checked(old).host == LabelOptions::checked(new).host
}

fn ports(spec: &ServiceSpec) -> Vec<PortConfig> {
    let endpoint = spec.endpoint_spec.iter();
    let ports = endpoint.flat_map(|endpoint| endpoint.ports.iter().flatten());
    ports.map(PortConfig::with_defaults).collect()
}

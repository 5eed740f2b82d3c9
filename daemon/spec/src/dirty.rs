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

/// A spec that a client sends back lacks flags that are false, and has the defaults that the API shows.
fn is_same_template(one: &model::TaskSpec, other: &model::TaskSpec) -> bool {
    let normalized = |template: &model::TaskSpec| {
        let mut template = template.clone();
        template.restart_policy = Some(template.restart_policy.unwrap_or_default().with_defaults());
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
    one == other || normalized(one) == normalized(other)
}

fn same_container(old: &Labels, new: &Labels) -> bool {
    old == new || LabelOptions::checked(old).host == LabelOptions::checked(new).host
}

fn ports(spec: &ServiceSpec) -> Vec<PortConfig> {
    let endpoint = spec.endpoint_spec.iter();
    let ports = endpoint.flat_map(|endpoint| endpoint.ports.iter().flatten());
    ports.map(PortConfig::with_defaults).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn shown_defaults_of_a_restart_policy_replace_no_task() {
        let spec = |policy: Value| -> ServiceSpec {
            serde_json::from_value(json!({ "TaskTemplate": { "RestartPolicy": policy } })).unwrap()
        };
        let shown = spec(json!({ "Condition": "any", "MaxAttempts": 0 }));
        for (stored, differs) in [
            (json!(null), false),
            (json!({}), false),
            (json!({ "Condition": "any" }), false),
            (json!({ "Condition": "none" }), true),
            (json!({ "MaxAttempts": 1 }), true),
        ] {
            assert_eq!(touches_tasks(&spec(stored), &shown), differs);
        }
    }
}

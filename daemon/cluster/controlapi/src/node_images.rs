//! Images that a node keeps for services, and those that it pulls for services that may come to it with a replicated volume.

use management::{AppVersion, VersionContents};
use model::{Node, NodeId, Task, TaskState};
use spec::ServiceReferences;
use state::View;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The images and volumes that the cluster's services refer to, also those that an update may go back to.
pub fn references(view: &View) -> ServiceReferences {
    let nodes: Vec<&Node> = view.nodes().map(|node| &**node).collect();
    let changes = view.operations().filter_map(|operation| operation.change());
    let earlier = changes
        .flat_map(|change| &change.services)
        .filter_map(|member| member.previous.as_deref());

    let versions = view
        .configs()
        .filter(|config| {
            config
                .spec
                .labels
                .as_ref()
                .and_then(AppVersion::of_config)
                .is_some()
        })
        .filter_map(|config| VersionContents::of_config(&config.spec));
    let of_apps = view
        .apps()
        .flat_map(|app| &app.images)
        .map(|one| one.image.clone());

    ServiceReferences {
        kept_images: Some(
            versions
                .flat_map(VersionContents::into_replaced_images)
                .chain(of_apps)
                .collect(),
        ),
        ..ServiceReferences::of(view.services().map(|service| &**service).chain(earlier), &nodes)
    }
}

/// Names of images that run on other nodes with a replicated volume of which this node has a copy: if theirs is lost, it takes over.
/// Images that don't run yet are left out: the node that is to run them comes first, and gives them to this one then.
pub fn images_of_copies(view: &View, node: &NodeId) -> Vec<String> {
    let running = tasks_of_copies(view, node).filter(|task| {
        task.node_id.as_ref() != Some(node) && task.is_wanted() && task.status.state == TaskState::Running
    });
    let images: BTreeSet<String> = running
        .filter_map(|task| task.spec.container_spec.as_ref()?.image.clone())
        .collect();
    images.into_iter().collect()
}

/// Tasks of services that use a replicated volume of which a node has a copy. Standalone containers stay where they are.
fn tasks_of_copies<'v>(view: &'v View, node: &NodeId) -> impl Iterator<Item = &'v Arc<Task>> {
    let copies = view.volumes().filter(|volume| volume.copy_on(node).is_some());
    let names: BTreeSet<&str> = copies.map(|volume| volume.spec.name.as_str()).collect();
    let services = view.tasks().filter(|task| !task.is_standalone());
    services.filter(move |task| task.spec.volumes().any(|name| names.contains(name)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ContainerSpec, Mount, ReplicatedVolume, Service, ServiceSpec, VolumeCopy};
    use state::Transaction;

    fn spec(image: &str) -> ServiceSpec {
        let mut spec = ServiceSpec::default();
        spec.task_template.container_spec = Some(ContainerSpec {
            image: Some(image.to_owned()),
            ..ContainerSpec::default()
        });
        spec
    }

    #[test]
    fn a_board_with_a_copy_of_a_volume_needs_the_images_that_use_it_elsewhere() {
        let copy = |node: &str| VolumeCopy {
            node: node.into(),
            ..VolumeCopy::default()
        };
        let mut volume = ReplicatedVolume {
            id: "volume".into(),
            copies: vec![copy("here"), copy("there")],
            ..ReplicatedVolume::default()
        };
        volume.spec.name = "data".to_owned();
        let mut transaction = Transaction::new();
        transaction.create(volume);
        let tasks = [
            ("db", "data", TaskState::Running),
            ("new", "data", TaskState::Preparing),
            ("web", "pages", TaskState::Running),
        ];
        for (id, mounted, state) in tasks {
            let mut spec = ServiceSpec {
                name: id.to_owned(),
                ..spec(&format!("{id}:1"))
            };
            let container = spec.task_template.container_spec.get_or_insert_default();
            container.mounts = Some(vec![Mount {
                kind: Some("volume".to_owned()),
                source: Some(mounted.to_owned()),
                ..Mount::default()
            }]);
            let mut task = Task {
                id: format!("{id}-task").as_str().into(),
                service_id: id.into(),
                node_id: Some("there".into()),
                spec: spec.task_template.clone(),
                ..Task::default()
            };
            task.status.state = state;
            transaction.create(task).create(Service {
                id: id.into(),
                spec,
                ..Service::default()
            });
        }
        let view = View::default().apply(1, &transaction).unwrap();
        assert_eq!(images_of_copies(&view, &"here".into()), ["db:1"]);
        assert!(images_of_copies(&view, &"there".into()).is_empty());
        assert!(images_of_copies(&view, &"nowhere".into()).is_empty());
        assert!(references(&view).images.iter().eq(["db:1", "new:1", "web:1"]));
    }
}

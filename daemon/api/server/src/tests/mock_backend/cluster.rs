//! The mocked cluster: its nodes, services, tasks and networks.

use super::MockBackend;
use crate::{Error, Place};
use async_trait::async_trait;
use containers::volumes::ReplicatedVolumeState;
use containers::{ClusterContainer, ContainerChange};
use model::*;

fn service() -> Service {
    let mut service = Service {
        id: "s1234".into(),
        ..Service::default()
    };
    service.spec.name = "web".into();
    service.meta.version.index = 7;
    service.spec.mode.replicated = Some(Replicated { replicas: Some(2) });
    // As an administrator had it before.
    let mut previous = service.spec.clone();
    previous
        .labels
        .insert("bramble.privileged".to_owned(), "true".to_owned());
    service.previous_spec = Some(previous);
    service
}

pub(super) fn node() -> Node {
    let mut node = Node {
        id: "n1234".into(),
        ..Node::default()
    };
    node.description.hostname = "board-1".into();
    node.membership.role = NodeRole::Manager;
    node
}

fn overlay() -> Network {
    let config = IpamConfig {
        subnet: Some("10.0.1.0/24".into()),
        gateway: Some("10.0.1.1".into()),
        ..IpamConfig::default()
    };
    let mut network = Network {
        id: "o1234".into(),
        ipam_options: Some(IpamOptions {
            configs: Some(vec![config]),
            ..IpamOptions::default()
        }),
        ..Network::default()
    };
    network.spec.name = "onet".into();
    network
}

/// A standalone container as its board would have it, in the networks that it asks for.
pub(crate) fn standalone((spec, standalone): (ServiceSpec, Standalone)) -> LocalContainer {
    let mut task = one_task();
    task.spec = spec.task_template;
    for network in task.spec.networks.iter_mut().flatten() {
        // Managers put a network's id in the place of its name.
        network.target = network
            .target
            .take()
            .map(|name| if name == "onet" { "o1234".to_owned() } else { name });
    }
    let in_overlay = task
        .spec
        .networks
        .iter()
        .flatten()
        .any(|network| network.target() == "o1234");
    task.networks_attachments = in_overlay.then(|| {
        vec![NetworkAttachment {
            network: overlay(),
            addresses: Some(vec!["10.0.1.9/24".to_owned()]),
        }]
    });
    task.origin.service_name = spec.name;
    task.origin.service_labels = spec.labels;
    task.origin.ports = spec.endpoint_spec.and_then(|spec| spec.ports).unwrap_or_default();
    task.origin.standalone = Some(standalone);
    LocalContainer {
        id: "abcd1234".into(),
        task,
        ..LocalContainer::default()
    }
}

fn one_task() -> Task {
    let mut task = Task {
        id: "t1234".into(),
        service_id: "s1234".into(),
        slot: Some(1),
        ..Task::default()
    };
    task.node_id = Some("n1234".into());
    task.desired_state = TaskState::Running;
    task.status.state = TaskState::Running;
    task
}

#[async_trait]
impl containers::Cluster for MockBackend {
    async fn standalone_containers(&self) -> Option<Vec<ClusterContainer>> {
        if self.worker && matches!(*self.place.lock().unwrap(), Some(Place::Nobody(_))) {
            return None;
        }
        let mut task = one_task();
        task.origin.service_name = "c1".into();
        task.origin.standalone = Some(Standalone::default());
        let mut there = node();
        there.id = "m1234".into();
        there.description.hostname = "board-2".into();
        Some(vec![ClusterContainer {
            id: "d1234".into(),
            task,
            standalone: Standalone::default(),
            node: there.into(),
            here: false,
        }])
    }
    fn asks_leader(&self) -> bool {
        self.worker
    }
    async fn wait_for_container(&self, _: &str) {}
    async fn create_container(
        &self,
        _: Option<ServiceId>,
        spec: ServiceSpec,
        standalone: Standalone,
        _: Option<&str>,
    ) -> Result<Task, Error> {
        *self.runtime.made.lock().unwrap() = Some((spec.clone(), standalone));
        let mut task = one_task();
        task.status.container_status = Some(ContainerStatus {
            container_id: Some(format!("made {}", spec.name)),
            ..ContainerStatus::default()
        });
        Ok(task)
    }
    async fn discard_containers(&self, _: &[ServiceId]) -> Result<(), Error> {
        Ok(())
    }
    async fn remove_container(&self, _: &ServiceId, _: bool) -> Result<(), Error> {
        Ok(())
    }
    async fn remove_containers(&self, _: &[ServiceId]) -> Result<(), Error> {
        Ok(())
    }
    async fn change_container(&self, _: &ServiceId, _: ContainerChange) -> Result<(), Error> {
        Ok(())
    }
    async fn members(&self) -> Result<Vec<Node>, Error> {
        if let Some(Place::Nobody(error)) = self.place.lock().unwrap().clone() {
            return Err(error);
        }
        let mut other = node();
        other.id = "m1234".into();
        other.description.hostname = "board-2".into();
        other.membership.trusted = Some(!self.other_untrusted);
        Ok(vec![node(), other])
    }
    async fn replicated_volumes(&self) -> Vec<ReplicatedVolumeState> {
        Vec::new()
    }
    async fn local_volumes(&self) -> Vec<model::LocalVolume> {
        Vec::new()
    }
    async fn usual_volume_driver(&self) -> VolumeDriver {
        VolumeDriver::Local
    }
    async fn create_replicated_volume(&self, _: &VolumeId, _: ReplicatedVolumeSpec) -> Result<(), Error> {
        Ok(())
    }
    async fn update_replicated_volume(&self, _: &VolumeId, _: ReplicatedVolumeSpec) -> Result<(), Error> {
        Ok(())
    }
    async fn accept_outdated_copy(&self, _: &VolumeId, _: &str) -> Result<(), Error> {
        Ok(())
    }
    async fn replace_lost_volume(&self, lost: &VolumeId, new: &VolumeId) -> Result<(), Error> {
        match (lost.as_str(), new.as_str()) {
            ("lost", "new") => Ok(()),
            _ => Err(Error::NotFound(format!("volume {lost} not found"))),
        }
    }
    async fn move_replicated_volume(&self, _: &VolumeId, _: &str) -> Result<(), Error> {
        Ok(())
    }
    async fn remove_replicated_volume(&self, _: &VolumeId) -> Result<(), Error> {
        Ok(())
    }
    fn is_me(&self, node: &Node) -> bool {
        node.id.as_str() == "n1234"
    }
    async fn services(&self) -> Result<Vec<Service>, Error> {
        Ok(vec![service()])
    }
    async fn tasks(&self, _: Option<&ServiceId>) -> Result<Vec<Task>, Error> {
        Ok(vec![one_task()])
    }
    async fn networks(&self) -> Result<Vec<Network>, Error> {
        Ok(vec![overlay()])
    }
    async fn create_network(&self, _: Option<NetworkId>, _: NetworkSpec) -> Result<NetworkId, Error> {
        Ok("o5678".into())
    }
}

//! The mock cluster's members and standalone containers.

use super::MockBackend;
use super::store::{node, one_task, overlay};
use crate::{Error, Place};
use async_trait::async_trait;
use containers::ClusterContainer;
use containers::volumes::ReplicatedVolumeState;
use controlapi::services::ServiceRequest;
use controlapi::{PublicView, Request};
use model::*;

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

#[async_trait]
impl containers::Cluster for MockBackend {
    async fn view(&self) -> Result<PublicView, Error> {
        Ok(self.store.view())
    }
    async fn submit(&self, request: Request) -> Result<(), Error> {
        if matches!(&request, Request::CreateService(service) if service.spec.name == "unlucky") {
            *self.place.lock().unwrap() = Some(Place::Elsewhere);
            return Err(Error::Unavailable("this manager lost its lead".into()));
        }
        self.store.submit(&request)
    }
    async fn standalone_containers(&self, _: Option<&str>) -> Option<Vec<ClusterContainer>> {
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
            start_refusal: None,
        }])
    }
    fn asks_leader(&self) -> bool {
        self.worker
    }
    async fn wait_for_container(&self, _: &str) {}
    async fn create_container(&self, container: ServiceRequest) -> Result<Task, Error> {
        *self.runtime.made.lock().unwrap() = Some((container.spec.clone(), container.standalone.unwrap()));
        let mut task = one_task();
        task.status.container_status = Some(ContainerStatus {
            container_id: Some(format!("made {}", container.spec.name)),
            ..ContainerStatus::default()
        });
        Ok(task)
    }
    async fn discard_containers(&self, _: &[ServiceId]) -> Result<(), Error> {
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
    fn is_me(&self, node: &Node) -> bool {
        node.id.as_str() == "n1234"
    }
}

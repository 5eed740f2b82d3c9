//! A board's access to the managers' store.

use super::{ClusterAccess, replicated_volumes};
use async_trait::async_trait;
use containers::volumes::ReplicatedVolumeState;
use containers::{Cluster, ClusterContainer, matches};
use controlapi::services::ServiceRequest;
use controlapi::{PublicView, Request};
use manager::ClusterView;
use model::{LocalVolume, Node, NodeId, ServiceId, Task, VolumeDriver, container_id};
use server::Error;
use server::peers::{Target, calls};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// How long a request waits for this manager to catch up with the leader.
const MAX_LAG: Duration = Duration::from_secs(2);

/// The standalone containers that have a board and, if given, match `wanted`.
fn containers_in(seen: &ClusterView, me: &str, wanted: Option<&str>) -> Vec<ClusterContainer> {
    let mut nodes: HashMap<NodeId, Arc<Node>> = HashMap::new();
    let mut one = |service: &model::Service| {
        let standalone = service.standalone.as_ref()?;
        let task = seen.view.tasks_of_service(&service.id).next()?;
        let id = container_id(&task.id);
        if wanted.is_some_and(|wanted| !matches(wanted, &id, &task.name())) {
            return None;
        }
        let node = seen.view.node(task.node_id.as_ref()?)?;
        let here = node.id.as_str() == me;
        let node = nodes
            .entry(node.id.clone())
            .or_insert_with(|| Arc::new(seen.node(node)));
        Some(ClusterContainer {
            id,
            task: seen.task(task),
            standalone: standalone.clone(),
            here,
            start_refusal: controlapi::apps::container_refusal(&seen.view, task),
            node: node.clone(),
        })
    };
    seen.view.services().filter_map(|service| one(service)).collect()
}

#[async_trait]
impl Cluster for ClusterAccess {
    async fn view(&self) -> Result<PublicView, Error> {
        let mut cluster = self.manager()?.merged().await?;
        cluster.wrong_clocks = self.wrong_clocks();
        Ok(cluster.public())
    }

    async fn submit(&self, mut request: Request) -> Result<(), Error> {
        // An empty `X-Registry-Auth` must not replace the credentials that the service has.
        if let Request::CreateService(service) | Request::UpdateService(_, _, service, _) = &mut request
            && runtime::credentials(service.registry_auth.as_ref())?.is_none()
        {
            service.registry_auth = None;
        }
        self.manager()?
            .submit_by(request, server::roles::current_author())
            .await
    }

    async fn standalone_containers(&self, wanted: Option<&str>) -> Option<Vec<ClusterContainer>> {
        if self.is_worker() {
            let call = calls::standalone_containers(wanted);
            let mut known = self.peers().call(Target::Leader, call).await.ok()?;
            for one in &mut known {
                one.here = one.node.id.as_str() == self.node.identity.borrow().node_id();
            }
            return Some(known);
        }
        let seen = self.manager().ok()?.seen();
        Some(containers_in(
            &seen,
            self.node.identity.borrow().node_id(),
            wanted,
        ))
    }

    fn asks_leader(&self) -> bool {
        self.is_worker()
    }

    async fn wait_for_container(&self, id: &str) {
        let Ok(manager) = self.manager() else { return };
        let mut views = manager.store().watch();
        // Ids are hashes: with a thousand containers and many transactions a second, only new tasks are compared.
        let mut compared = 0;
        let known = views.wait_for(|view| {
            let before = std::mem::replace(&mut compared, view.index());
            let mut tasks = view
                .tasks()
                .filter(|task| task.is_standalone() && task.meta.version.index > before);
            tasks.any(|task| container_id(&task.id) == id)
        });
        // After the timeout the client may get a 404, and can retry.
        let _ = tokio::time::timeout(MAX_LAG, known).await;
    }

    async fn create_container(&self, container: ServiceRequest) -> Result<Task, Error> {
        self.manager()?.create_container(container).await
    }

    async fn discard_containers(&self, services: &[ServiceId]) -> Result<(), Error> {
        self.manager()?.discard_containers(services).await
    }

    async fn members(&self) -> Result<Vec<Node>, Error> {
        if self.is_worker() {
            return self.peers().call(Target::Leader, calls::nodes()).await;
        }
        let seen = self.manager()?.seen();
        Ok(seen.view.nodes().map(|node| seen.node(node)).collect())
    }

    fn is_me(&self, node: &Node) -> bool {
        node.id.as_str() == self.node.identity.borrow().node_id()
    }

    async fn replicated_volumes(&self) -> Vec<ReplicatedVolumeState> {
        replicated_volumes::known(self).await
    }

    async fn local_volumes(&self) -> Vec<LocalVolume> {
        let Ok(manager) = self.manager() else {
            let volumes = self.peers().call(Target::Leader, calls::local_volumes()).await;
            return volumes.unwrap_or_default();
        };
        let all = manager.seen().local_volumes().into_iter();
        all.map(Arc::unwrap_or_clone).collect()
    }

    async fn usual_volume_driver(&self) -> VolumeDriver {
        let seen = self.manager().ok().map(|manager| manager.seen());
        let cluster = seen.as_ref().and_then(|seen| seen.view.cluster());
        cluster
            .and_then(|cluster| model::settings::VOLUME_DRIVER.get(&cluster.spec))
            .unwrap_or_default()
    }
}

//! The store and the other nodes, which the Engine API reaches as the controllers do.

use crate::Adapter;
use async_trait::async_trait;
use bytes::Bytes;
use containers::volumes::ReplicatedVolumeState;
use containers::{Cluster, ClusterContainer};
use controlapi::services::ServiceRequest;
use controlapi::{PublicView, Request};
use model::{LocalVolume, Node, ServiceId, Task, VolumeDriver};
use server::backend::Stream;
use server::peers::{Peers, Target, Unanswered};
use server::{Error, Place};

#[async_trait]
impl Peers for Adapter {
    async fn place(&self) -> Place {
        self.backend.cluster.place().await
    }

    async fn send(
        &self,
        to: Target<'_>,
        request: http::Request<Stream<Bytes>>,
    ) -> Result<http::Response<Stream<Bytes>>, Unanswered> {
        self.backend.cluster.send(to, request).await
    }
}

#[async_trait]
impl Cluster for Adapter {
    async fn view(&self) -> Result<PublicView, Error> {
        self.backend.cluster.view().await
    }

    async fn submit(&self, request: Request) -> Result<(), Error> {
        self.backend.cluster.submit(request).await
    }

    async fn standalone_containers(&self, wanted: Option<&str>) -> Option<Vec<ClusterContainer>> {
        self.backend.cluster.standalone_containers(wanted).await
    }

    fn asks_leader(&self) -> bool {
        self.backend.cluster.asks_leader()
    }

    async fn wait_for_container(&self, id: &str) {
        self.backend.cluster.wait_for_container(id).await;
    }

    async fn create_container(&self, container: ServiceRequest) -> Result<Task, Error> {
        self.backend.cluster.create_container(container).await
    }

    async fn discard_containers(&self, services: &[ServiceId]) -> Result<(), Error> {
        self.backend.cluster.discard_containers(services).await
    }

    async fn members(&self) -> Result<Vec<Node>, Error> {
        self.backend.cluster.members().await
    }

    fn is_me(&self, node: &Node) -> bool {
        self.backend.cluster.is_me(node)
    }

    async fn replicated_volumes(&self) -> Vec<ReplicatedVolumeState> {
        self.backend.cluster.replicated_volumes().await
    }

    async fn local_volumes(&self) -> Vec<LocalVolume> {
        self.backend.cluster.local_volumes().await
    }

    async fn usual_volume_driver(&self) -> VolumeDriver {
        self.backend.cluster.usual_volume_driver().await
    }
}

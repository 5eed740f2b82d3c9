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
        self.backend.place().await
    }

    async fn send(
        &self,
        to: Target<'_>,
        request: http::Request<Stream<Bytes>>,
    ) -> Result<http::Response<Stream<Bytes>>, Unanswered> {
        self.backend.send(to, request).await
    }
}

#[async_trait]
impl Cluster for Adapter {
    async fn view(&self) -> Result<PublicView, Error> {
        self.backend.view().await
    }

    async fn submit(&self, request: Request) -> Result<(), Error> {
        self.backend.submit(request).await
    }

    async fn standalone_containers(&self, wanted: Option<&str>) -> Option<Vec<ClusterContainer>> {
        self.backend.standalone_containers(wanted).await
    }

    fn asks_leader(&self) -> bool {
        self.backend.asks_leader()
    }

    async fn wait_for_container(&self, id: &str) {
        self.backend.wait_for_container(id).await;
    }

    async fn create_container(&self, container: ServiceRequest) -> Result<Task, Error> {
        self.backend.create_container(container).await
    }

    async fn discard_containers(&self, services: &[ServiceId]) -> Result<(), Error> {
        self.backend.discard_containers(services).await
    }

    async fn members(&self) -> Result<Vec<Node>, Error> {
        self.backend.members().await
    }

    fn is_me(&self, node: &Node) -> bool {
        self.backend.is_me(node)
    }

    async fn replicated_volumes(&self) -> Vec<ReplicatedVolumeState> {
        self.backend.replicated_volumes().await
    }

    async fn local_volumes(&self) -> Vec<LocalVolume> {
        self.backend.local_volumes().await
    }

    async fn usual_volume_driver(&self) -> VolumeDriver {
        self.backend.usual_volume_driver().await
    }
}

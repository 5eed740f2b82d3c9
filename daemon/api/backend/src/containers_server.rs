//! Answers to other boards about standalone containers (`Containers` in wire/proto).

use super::Backend;
use containers::{Cluster as _, Containers};
use http::StatusCode;
use manager::CurrentManager;
use model::{Hidden, LocalMount, ServiceId};
use rpc::proto::containers_server::Containers as Calls;
use rpc::proto::{
    ContainerStatusCall, ContainerStatusReply, CreateContainerCall, CreateContainerReply,
    DiscardContainersCall, DiscardContainersReply, Mount, Refusal,
};
use server::{Error, Place};
use std::sync::Arc;
use tonic::{Request, Response, Status};

/// Answers calls about standalone containers.
pub struct ContainersService {
    /// Tells which callers are let in.
    pub current: CurrentManager,
    /// This board.
    pub backend: Arc<Backend>,
    /// Containers of the whole cluster.
    pub containers: Containers,
}

fn mount(mount: LocalMount) -> Mount {
    Mount {
        r#type: mount.kind,
        name: mount.name,
        source: mount.source,
        target: mount.target,
        writable: mount.writable,
        propagation: mount.propagation,
    }
}

#[tonic::async_trait]
impl Calls for ContainersService {
    async fn create(
        &self,
        request: Request<CreateContainerCall>,
    ) -> Result<Response<CreateContainerReply>, Status> {
        self.current.admit(&request)?;
        if self.backend.find_leader().await != Place::Here {
            return Err(Status::failed_precondition("this manager does not lead"));
        }
        let call = request.into_inner();
        let config = serde_json::from_slice(&call.config);
        let config = config.map_err(|error| Status::invalid_argument(error.to_string()))?;
        let auth = Some(call.registry_auth).filter(|auth| !auth.is_empty());
        let created = self.containers.create(config, auth.map(Hidden::new)).await;
        Ok(Response::new(match created {
            Ok(created) => CreateContainerReply {
                id: created.id,
                warnings: created.warnings,
                refusal: None,
            },
            Err(error) => CreateContainerReply {
                refusal: Some(Refusal::from(&error)),
                ..CreateContainerReply::default()
            },
        }))
    }

    async fn create_once(
        &self,
        request: Request<CreateContainerCall>,
    ) -> Result<Response<CreateContainerReply>, Status> {
        let created = self.create(request).await?;
        let unavailable = u32::from(StatusCode::SERVICE_UNAVAILABLE.as_u16());
        let refusal = created.get_ref().refusal.as_ref();
        let is_unavailable = refusal.is_some_and(|refusal| refusal.status == unavailable);
        let leads = || self.backend.manager().is_ok_and(|manager| manager.leads());
        match is_unavailable && !leads() {
            true => Err(Status::aborted("this manager leads no more")),
            false => Ok(created),
        }
    }

    async fn discard(
        &self,
        request: Request<DiscardContainersCall>,
    ) -> Result<Response<DiscardContainersReply>, Status> {
        self.current.admit(&request)?;
        let services = request.into_inner().services;
        let services: Vec<ServiceId> = services.into_iter().map(ServiceId::from).collect();
        match self.backend.discard_containers(&services).await {
            Ok(()) => Ok(Response::new(DiscardContainersReply {})),
            Err(error) => Err(Status::unavailable(error.to_string())),
        }
    }

    async fn status(
        &self,
        request: Request<ContainerStatusCall>,
    ) -> Result<Response<ContainerStatusReply>, Status> {
        self.current.admit(&request)?;
        let call = request.into_inner();
        let node = Some(call.node.as_str()).filter(|node| !node.is_empty());
        let status = self.containers.status(node, &call.id, call.edition).await;
        Ok(Response::new(match status {
            Ok(status) => ContainerStatusReply {
                state: status.state.as_str().to_owned(),
                edition: status.edition,
                mounts: status.mounts.into_iter().map(mount).collect(),
                refusal: None,
            },
            Err(error) => ContainerStatusReply {
                refusal: Some(Refusal::from(&error)),
                ..ContainerStatusReply::default()
            },
        }))
    }
}

//! Requests to and from nodes of [`Protocol::V1`]. This module, and `Containers` in the proto file, go when that version is dropped.
//!
//! Such nodes speak the same HTTP tunnel, but have three requests about containers as gRPC calls, and lack the requests for every member.
//! This node translates these requests if the next hop has that version, and answers the gRPC calls.

use super::{Hop, Request, Response, unavailable};
use crate::Backend;
use containers::{BoardContainer, Cluster as _, ContainerCreateConfig, Containers, CreatedContainer};
use httpd::{body, query};
use manager::CurrentManager;
use model::{Hidden, ImageNames, LocalMount, LocalState, Protocol, ServiceId};
use rpc::proto::containers_client::ContainersClient;
use rpc::proto::{
    ContainerStatusCall, ContainerStatusReply, CreateContainerCall, CreateContainerReply,
    DiscardContainersCall, DiscardContainersReply, Mount, Refusal, containers_server,
};
use serde::Serialize;
use server::peers::{IdempotencyKey, Target, Unanswered, calls};
use server::{Error, Place};
use spec::ServiceReferences;
use std::sync::Arc;
use tonic::{Code, Status};

/// A request that version 1 has in another form.
#[derive(Clone, Copy)]
pub(super) enum Translation {
    Create,
    Discard,
    Status,
    References,
    ImageNames,
}

impl Translation {
    /// The translation that a request for `path` needs on its next hop, if any.
    pub async fn needed(hop: &Hop<'_>, path: &str) -> Result<Option<Self>, Unanswered> {
        let translation = match path {
            calls::CREATE_CONTAINER => Self::Create,
            calls::DISCARD_CONTAINERS => Self::Discard,
            calls::CONTAINER_STATUS => Self::Status,
            calls::REFERENCES => Self::References,
            calls::IMAGE_NAMES => Self::ImageNames,
            _ => return Ok(None),
        };
        let protocol = rpc::ask_protocol(hop.channel.clone()).await;
        let protocol =
            protocol.map_err(|status| Unanswered::NoEffect(unavailable(hop.receiver, status.message())))?;
        Ok((protocol < Protocol::V2).then_some(translation))
    }

    /// Makes the call, and returns the answer that the route would have given.
    pub async fn send(
        self,
        backend: &Backend,
        hop: Hop<'_>,
        request: Request,
    ) -> Result<Response, Unanswered> {
        let (parts, content) = request.into_parts();
        let mut client = ContainersClient::new(hop.channel);
        let answer = match self {
            // The store of such a leader has no names.
            Self::ImageNames => Ok(answer(None, &ImageNames::default())),
            Self::References => Ok(references(backend).await.unwrap_or_else(server::refusal)),
            Self::Create => {
                let config = body::whole_json(content, body::MAX_BODY).await;
                let mut config: ContainerCreateConfig = config.map_err(Unanswered::NoEffect)?;
                config.services = IdempotencyKey::of(&parts.headers).attempt_ids();
                let auth = server::registry_auth(&parts.headers);
                let call = CreateContainerCall {
                    config: rpc::encode(&config),
                    registry_auth: auth.map(|auth| auth.reveal().clone()).unwrap_or_default(),
                };
                client.create_once(call).await.map(|reply| {
                    let CreateContainerReply {
                        id,
                        warnings,
                        refusal,
                    } = reply.into_inner();
                    answer(refusal, &CreatedContainer { id, warnings })
                })
            }
            Self::Discard => {
                let services = body::whole_json(content, body::MAX_BODY).await;
                let services = services.map_err(Unanswered::NoEffect)?;
                let reply = client.discard(DiscardContainersCall { services }).await;
                reply.map(|_| answer(None, &()))
            }
            Self::Status => {
                let query = query(&parts.uri);
                let call = ContainerStatusCall {
                    id: query.text("id").unwrap_or_default().to_owned(),
                    edition: query
                        .text("edition")
                        .and_then(|edition| edition.parse().ok())
                        .unwrap_or_default(),
                    node: hop.relay_to.unwrap_or_default(),
                };
                client
                    .status(call)
                    .await
                    .map(|reply| status_answer(reply.into_inner()))
            }
        };
        answer.map_err(
            |status| match (status.code(), unavailable(hop.receiver, status.message())) {
                // The receiver does not lead.
                (Code::FailedPrecondition, error) => Unanswered::NoEffect(error),
                (_, error) => Unanswered::EffectUnknown(error),
            },
        )
    }
}

/// Derives the references from the leader's services, which an untrusted worker can't read.
async fn references(backend: &Backend) -> Result<Response, Error> {
    let services = backend.peers().call(Target::Leader, calls::services()).await?;
    let nodes = backend.peers().call(Target::Leader, calls::nodes()).await?;
    let nodes: Vec<_> = nodes.iter().collect();
    Ok(answer(None, &ServiceReferences::of(&services, &nodes)))
}

fn answer(refusal: Option<Refusal>, reply: &impl Serialize) -> Response {
    match refusal {
        Some(refusal) => server::refusal(refusal.into()),
        None => Response::new(body::once(rpc::encode(reply))),
    }
}

fn status_answer(reply: ContainerStatusReply) -> Response {
    let mounts = reply.mounts.into_iter().map(|mount| LocalMount {
        kind: mount.r#type,
        name: mount.name,
        source: mount.source,
        target: mount.target,
        writable: mount.writable,
        propagation: mount.propagation,
    });
    let status = BoardContainer {
        state: LocalState::parse(&reply.state).unwrap_or_default(),
        edition: reply.edition,
        mounts: mounts.collect(),
    };
    answer(reply.refusal, &status)
}

/// Answers the gRPC calls.
pub struct ContainersService {
    /// Decides which callers are admitted.
    pub current: CurrentManager,
    /// This node.
    pub backend: Arc<Backend>,
    /// The containers of the whole cluster.
    pub containers: Containers,
}

#[tonic::async_trait]
impl containers_server::Containers for ContainersService {
    async fn create_once(
        &self,
        request: tonic::Request<CreateContainerCall>,
    ) -> Result<tonic::Response<CreateContainerReply>, Status> {
        self.current.admit(&request)?;
        if self.backend.find_leader().await != Place::Here {
            return Err(Status::failed_precondition("this manager does not lead"));
        }
        let call = request.into_inner();
        let config = serde_json::from_slice(&call.config);
        let config = config.map_err(|error| Status::invalid_argument(error.to_string()))?;
        let auth = Some(call.registry_auth).filter(|auth| !auth.is_empty());
        let leads = || self.backend.manager().is_ok_and(|manager| manager.leads());
        let mut reply = CreateContainerReply::default();
        match self.containers.create(config, auth.map(Hidden::new)).await {
            Ok(created) => (reply.id, reply.warnings) = (created.id, created.warnings),
            Err(error) if matches!(error.kind(), Error::Unavailable(_)) && !leads() => {
                return Err(Status::aborted("this manager no longer leads"));
            }
            Err(error) => reply.refusal = Some(Refusal::from(&error)),
        }
        Ok(tonic::Response::new(reply))
    }

    async fn discard(
        &self,
        request: tonic::Request<DiscardContainersCall>,
    ) -> Result<tonic::Response<DiscardContainersReply>, Status> {
        self.current.admit(&request)?;
        let services: Vec<ServiceId> = request
            .into_inner()
            .services
            .into_iter()
            .map(Into::into)
            .collect();
        let discarded = self.backend.discard_containers(&services).await;
        discarded.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(tonic::Response::new(DiscardContainersReply {}))
    }

    async fn status(
        &self,
        request: tonic::Request<ContainerStatusCall>,
    ) -> Result<tonic::Response<ContainerStatusReply>, Status> {
        self.current.admit(&request)?;
        let call = request.into_inner();
        let node = Some(call.node.as_str()).filter(|node| !node.is_empty());
        let mut reply = ContainerStatusReply::default();
        match self.containers.status(node, &call.id, call.edition).await {
            Ok(status) => {
                (reply.state, reply.edition) = (status.state.as_str().to_owned(), status.edition);
                reply.mounts.extend(status.mounts.into_iter().map(|mount| Mount {
                    r#type: mount.kind,
                    name: mount.name,
                    source: mount.source,
                    target: mount.target,
                    writable: mount.writable,
                    propagation: mount.propagation,
                }));
            }
            Err(error) => reply.refusal = Some(Refusal::from(&error)),
        }
        Ok(tonic::Response::new(reply))
    }
}

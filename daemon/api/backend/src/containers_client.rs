//! Calls to other boards about standalone containers (`Containers` in wire/proto).

use super::Backend;
use super::peers::{LEADER, unavailable};
use containers::{BoardContainer, ContainerCreateConfig, CreatedContainer};
use model::{LocalMount, LocalState, Node, ServiceId};
use rpc::proto::containers_client::ContainersClient;
use rpc::proto::{ContainerStatusCall, CreateContainerCall, DiscardContainersCall, Mount};
use server::Error;
use server::backend::{RegistryAuth, Unanswered};
use tonic::{Code, Status};

fn unanswered(who: &str, status: &Status) -> Error {
    match status.code() {
        // It has an earlier release.
        Code::Unimplemented => Error::Unimplemented(format!("{who} has an earlier release")),
        _ => unavailable(who, &status.message()),
    }
}

fn mount(mount: Mount) -> LocalMount {
    LocalMount {
        kind: mount.r#type,
        name: mount.name,
        source: mount.source,
        target: mount.target,
        writable: mount.writable,
        propagation: mount.propagation,
    }
}

impl Backend {
    /// Has the leader create a container.
    pub(super) async fn call_create(
        &self,
        create: &ContainerCreateConfig,
        auth: Option<&RegistryAuth>,
    ) -> Result<Result<CreatedContainer, Error>, Unanswered> {
        let channel = self.leader_that_leads().await.map_err(Unanswered::untouched)?;
        let config = serde_json::to_vec(create);
        let config = config.map_err(|error| Unanswered::untouched(Error::Internal(error.to_string())))?;
        let call = CreateContainerCall {
            config: config.into(),
            registry_auth: auth.map(|auth| auth.reveal().clone()).unwrap_or_default(),
        };
        let mut leader = ContainersClient::new(channel);
        let mut reply = leader.create_once(call.clone()).await;
        // Of the last release: it would create another container each time that it is asked.
        let is_earlier = matches!(&reply, Err(status) if status.code() == Code::Unimplemented);
        if is_earlier {
            if create.services.len() > 1 {
                return Ok(Err(Unanswered::outcome_unknown().error));
            }
            reply = leader.create(call).await;
        }
        let reply = match reply {
            Ok(reply) => reply.into_inner(),
            Err(status) => {
                let error = unanswered(LEADER, &status);
                return match status.code() {
                    Code::Unimplemented => Ok(Err(error)),
                    // It leads no more.
                    Code::FailedPrecondition => Err(Unanswered::untouched(error)),
                    _ if is_earlier => Ok(Err(Unanswered::outcome_unknown().error)),
                    _ => Err(Unanswered::outcome_unknown()),
                };
            }
        };
        Ok(match reply.refusal {
            Some(error) => Err(error.into()),
            None => Ok(CreatedContainer {
                id: reply.id,
                warnings: reply.warnings,
            }),
        })
    }

    /// Has the leader remove what is left of a creation.
    pub(super) async fn call_discard(&self, services: &[ServiceId]) -> Result<(), Error> {
        let call = DiscardContainersCall {
            services: services.iter().map(ToString::to_string).collect(),
        };
        let mut leader = ContainersClient::new(self.leader_that_leads().await?);
        let discarded = leader.discard(call).await;
        discarded.map(drop).map_err(|status| unanswered(LEADER, &status))
    }

    /// Asks a node for the status of its container.
    pub(super) async fn call_status(
        &self,
        node: &Node,
        id: &str,
        edition: u64,
    ) -> Result<BoardContainer, Error> {
        let who = node.description.hostname.as_str();
        let call = ContainerStatusCall {
            id: id.to_owned(),
            edition,
            node: match self.is_worker() {
                true => node.id.to_string(),
                false => String::new(),
            },
        };
        let reply = ContainersClient::new(self.channel_to(node).await?)
            .status(call)
            .await;
        let reply = reply.map_err(|status| unanswered(who, &status))?.into_inner();
        match reply.refusal {
            Some(error) => Err(error.into()),
            None => Ok(BoardContainer {
                state: LocalState::parse(&reply.state).unwrap_or_default(),
                edition: reply.edition,
                mounts: reply.mounts.into_iter().map(mount).collect(),
            }),
        }
    }
}

//! The way to other boards: requests to the Engine API that they answer.

use super::Backend;
use async_trait::async_trait;
use bytes::Bytes;
use containers::{BoardContainer, ContainerCreateConfig, CreatedContainer};
use futures::StreamExt as _;
use model::{Node, ServiceId};
use node::candidates;
use rpc::api_proxy::{self, Head};
use rpc::proto::door_client::DoorClient;
use rpc::proto::{Piece, ReadyCall};
use server::Error;
use server::backend::{Peers, RegistryAuth, Stream, Unanswered};
use std::time::Duration;
use tonic::transport::Channel;

/// A manager of an older release sends a whole answer in one piece.
const MAX_CHUNK: usize = 256 << 20;
/// A leader that does not say in this time that it leads has lost its power or its cable, most likely.
const LEADER_TIMEOUT: Duration = Duration::from_secs(2);

/// Swarm's refusal on a worker.
pub(super) const NOT_A_MANAGER: &str = "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster \
     state. Please run this command on a manager node or promote the current node to a manager.";
/// The leader in messages.
pub(super) const LEADER: &str = "the leader";

pub(super) fn unavailable(who: &str, error: &dyn std::fmt::Display) -> Error {
    Error::Unavailable(format!("{who} does not answer ({error}): try again in a moment"))
}

/// The reason why a manager does not take requests.
pub(super) enum Unready {
    /// It does not answer other boards than managers, or not this one.
    Refused,
    /// It does not answer, or does not lead.
    Silent(Error),
}

impl From<Unready> for Error {
    fn from(unready: Unready) -> Self {
        match unready {
            Unready::Refused => Self::Unavailable(NOT_A_MANAGER.to_owned()),
            Unready::Silent(error) => error,
        }
    }
}

impl Backend {
    /// A connection to the leader, which has just said that it leads.
    pub(super) async fn leader_that_leads(&self) -> Result<Channel, Error> {
        if self.is_worker() {
            return self.leader_for_worker().await.map_err(Error::from);
        }
        let leader = self.manager()?.store().status().borrow().leader.clone();
        let leader = leader.ok_or_else(|| unavailable(LEADER, &"it is not known"))?;
        self.ready(LEADER, leader.as_str()).await.map_err(Error::from)
    }

    /// A connection to a manager, which has just said that it leads.
    pub(super) async fn ready(&self, who: &str, manager: &str) -> Result<Channel, Unready> {
        let channel = self.channel(who, manager).await.map_err(Unready::Silent)?;
        let mut client = DoorClient::new(channel.clone());
        let ready = tokio::time::timeout(LEADER_TIMEOUT, client.ready(ReadyCall {})).await;
        match ready.map_err(|_| Unready::Silent(unavailable(who, &"it takes too long")))? {
            Err(status) if status.code() == tonic::Code::PermissionDenied => Err(Unready::Refused),
            // One of an older release can't be asked.
            Err(status) if status.code() != tonic::Code::Unimplemented => {
                Err(Unready::Silent(unavailable(who, &status.message())))
            }
            _ => Ok(channel),
        }
    }

    /// A connection by which a node answers: its own, or the leader's if this is a worker.
    pub(super) async fn channel_to(&self, node: &Node) -> Result<Channel, Error> {
        match self.is_worker() {
            true => self.leader_for_worker().await.map_err(Error::from),
            false => self.channel(&node.description.hostname, node.id.as_str()).await,
        }
    }

    async fn channel(&self, who: &str, node: &str) -> Result<Channel, Error> {
        self.node
            .connections
            .requests
            .get(node, &candidates::of_node(&self.node, node))
            .await
            .map_err(|error| unavailable(who, &error))
    }
}

#[async_trait]
impl Peers for Backend {
    async fn create_at_leader(
        &self,
        create: &ContainerCreateConfig,
        auth: Option<&RegistryAuth>,
    ) -> Result<Result<CreatedContainer, Error>, Unanswered> {
        self.call_create(create, auth).await
    }

    async fn discard_at_leader(&self, services: &[ServiceId]) -> Result<(), Error> {
        self.call_discard(services).await
    }

    async fn container_status(&self, node: &Node, id: &str, edition: u64) -> Result<BoardContainer, Error> {
        self.call_status(node, id, edition).await
    }

    async fn ask_leader(
        &self,
        request: http::Request<Bytes>,
    ) -> Result<http::Response<Stream<Bytes>>, Unanswered> {
        let channel = self.leader_that_leads().await.map_err(Unanswered::untouched)?;
        let (parts, body) = request.into_parts();
        let pieces = tokio_stream::iter(std::iter::once(head(&parts)).chain(api_proxy::data(body)));
        pass(LEADER, channel, pieces)
            .await
            .map_err(|error| match parts.method.is_safe() {
                true => Unanswered {
                    error,
                    untouched: false,
                },
                false => Unanswered::outcome_unknown(),
            })
    }

    async fn ask_node(
        &self,
        node: &Node,
        request: http::Request<Stream<Bytes>>,
    ) -> Result<http::Response<Stream<Bytes>>, Error> {
        // The leader's steps, clients of all releases and relayed workers all pass here.
        if request.uri().path().ends_with(server::BACKUP_WORK) && !node.is_trusted() {
            return Err(Error::Forbidden(node.backup_refusal()));
        }
        let who = node.description.hostname.as_str();
        let (parts, mut body) = request.into_parts();
        let (broke, broken) = tokio::sync::oneshot::channel();
        let (out, pieces) = tokio::sync::mpsc::channel(4);
        // Ends with the request: then nobody takes pieces any more.
        tokio::spawn(async move {
            while let Some(piece) = body.next().await {
                match piece {
                    Ok(data) => {
                        for piece in api_proxy::data(data) {
                            if out.send(piece).await.is_err() {
                                return;
                            }
                        }
                    }
                    // The end that the node would see is none: it must not take what came for the whole.
                    Err(error) => {
                        let _ = broke.send(error);
                        return out.closed().await;
                    }
                }
            }
        });
        let head = Head {
            to: self.is_worker().then(|| node.id.to_string()),
            ..Head::request(&parts.method, &parts.uri, &parts.headers)
        };
        let pieces =
            tokio_stream::once(head.into_piece()).chain(tokio_stream::wrappers::ReceiverStream::new(pieces));
        let answer = async { pass(who, self.channel_to(node).await?, pieces).await };
        tokio::select! {
            answer = answer => answer,
            Ok(error) = broken => Err(Error::Invalid(format!("the request ended early: {error}"))),
        }
    }
}

async fn pass(
    who: &str,
    channel: Channel,
    pieces: impl futures::Stream<Item = Piece> + Send + 'static,
) -> Result<http::Response<Stream<Bytes>>, Error> {
    let mut client = DoorClient::new(channel).max_decoding_message_size(MAX_CHUNK);
    let answer = client
        .pass(pieces)
        .await
        .map_err(|status| unavailable(who, &status.message()))?;
    let mut pieces = answer.into_inner();
    let first = pieces
        .message()
        .await
        .map_err(|status| unavailable(who, &status.message()))?;
    let head = Head::from_piece(first)
        .and_then(Head::into_answer)
        .map_err(|error| unavailable(who, &error))?;
    let body: Stream<Bytes> = Box::pin(pieces.map(|piece| {
        piece
            .map(api_proxy::into_data)
            .map_err(|status| status.message().to_owned())
    }));
    head.body(body).map_err(|error| unavailable(who, &error))
}

fn head(parts: &http::request::Parts) -> Piece {
    Head::request(&parts.method, &parts.uri, &parts.headers).into_piece()
}

//! The transport for requests to other nodes: HTTP tunnelled through gRPC (`Door` in the rpc crate's proto file).
//!
//! Nodes take requests only from managers. A trusted worker therefore sends all its requests to the leader, which relays them.

use super::ClusterAccess;
use async_trait::async_trait;
use bytes::Bytes;
use futures::{FutureExt as _, StreamExt as _, stream};
use model::Node;
use node::candidates;
use rpc::api_proxy::{self, Head};
use rpc::proto::ReadyCall;
use rpc::proto::door_client::DoorClient;
use server::backend::Stream;
use server::peers::{PeerClient, Peers, Target, Unanswered, calls};
use server::{Error, Place};
use std::fmt::Display;
use std::time::Duration;
use tonic::transport::Channel;

/// A leader that takes longer to confirm that it leads has most likely lost its power or its network.
const READY_TIMEOUT: Duration = Duration::from_secs(2);
/// The time for the pool to notice that a connection has failed.
const REDIAL_DELAY: Duration = Duration::from_millis(100);
/// The leader in messages.
const LEADER: &str = "the leader";

type Request = http::Request<Stream<Bytes>>;
type Response = http::Response<Stream<Bytes>>;

#[async_trait]
impl Peers for ClusterAccess {
    async fn place(&self) -> Place {
        self.find_leader().await
    }

    async fn send(&self, to: Target<'_>, request: Request) -> Result<Response, Unanswered> {
        let node = match to {
            Target::Leader => None,
            Target::Node(node) => Some(node),
        };
        // Checked here because the leader, clients and relayed workers all pass this point. The runner checks the steps that carry the key.
        if let Some(node) = node
            && request.uri().path().ends_with(management::BACKUP_WORK_ROUTE)
            && !node.is_trusted()
        {
            return Err(Unanswered::NoEffect(Error::Forbidden(node.backup_refusal())));
        }
        let for_members = request.uri().path().starts_with(calls::FOR_MEMBERS);
        let hop = self.first_hop(node, for_members).await;
        hop.map_err(Unanswered::NoEffect)?.send(request).await
    }
}

/// The connection by which a request leaves this node.
struct Hop<'a> {
    channel: Channel,
    /// The final receiver, for messages.
    receiver: &'a str,
    /// The id of the final receiver, if the leader is to relay the request.
    relay_to: Option<String>,
    /// True for a request that every member may make.
    for_members: bool,
}

/// Why the leader takes no requests from this node.
pub(crate) enum Unready {
    /// This node is a worker that the cluster does not trust.
    Untrusted(Channel),
    /// No leader is known, or it does not confirm that it leads.
    Silent(Error),
}

impl From<Unready> for Error {
    fn from(unready: Unready) -> Self {
        match unready {
            Unready::Untrusted(_) => super::leader::NoManager::Worker.into(),
            Unready::Silent(error) => error,
        }
    }
}

impl ClusterAccess {
    /// The client for requests to other nodes.
    pub fn peers(&self) -> PeerClient<'_> {
        PeerClient(self)
    }

    /// Connects to a node; to the leader if there is none, or if this node is a worker.
    async fn first_hop<'a>(&self, node: Option<&'a Node>, for_members: bool) -> Result<Hop<'a>, Error> {
        let receiver = node.map_or(LEADER, |node| node.description.hostname.as_str());
        let direct = node.filter(|_| !self.is_worker());
        let channel = match direct {
            Some(node) => Box::pin(self.probed_channel(receiver, node.id.as_str())).await?,
            None => match self.leader_channel().await {
                Err(Unready::Untrusted(channel)) if for_members => channel,
                channel => channel?,
            },
        };
        Ok(Hop {
            channel,
            receiver,
            relay_to: node.filter(|_| direct.is_none()).map(|node| node.id.to_string()),
            for_members,
        })
    }

    /// A connection to the leader, which has just confirmed that it leads: a connection to a board that has lost its power still looks open.
    pub(crate) async fn leader_channel(&self) -> Result<Channel, Unready> {
        let leader = self.node.wait_for_leader().await;
        let leader = leader.ok_or_else(|| Unready::Silent(self.no_leader()))?;
        let ready = async {
            let channel = self.channel(LEADER, &leader).await.map_err(Unready::Silent)?;
            let mut door = DoorClient::new(channel.clone());
            match tokio::time::timeout(READY_TIMEOUT, door.ready(ReadyCall {})).await {
                Ok(Ok(_)) => Ok(channel),
                Ok(Err(status)) if status.code() == tonic::Code::PermissionDenied => {
                    Err(Unready::Untrusted(channel))
                }
                Ok(Err(status)) => Err(Unready::Silent(unavailable(LEADER, status.message()))),
                Err(_) => Err(Unready::Silent(unavailable(LEADER, "timed out"))),
            }
        };
        Box::pin(ready).await
    }

    /// True if this node is a worker whose requests the leader refuses.
    pub async fn is_untrusted(&self) -> bool {
        self.is_worker() && matches!(self.leader_channel().await, Err(Unready::Untrusted(_)))
    }

    /// A connection to a node that is not left over from before the node's restart. Such a connection looks open
    /// until its next use, and a request that fails on it can't be repeated safely.
    async fn probed_channel(&self, name: &str, node: &str) -> Result<Channel, Error> {
        let channel = self.channel(name, node).await?;

        // Any answer will do. Only an error of the transport has a source.
        let mut door = DoorClient::new(channel.clone());
        let probe = tokio::time::timeout(READY_TIMEOUT, door.ready(ReadyCall {})).await;
        if !matches!(probe, Ok(Err(status)) if std::error::Error::source(&status).is_some()) {
            return Ok(channel);
        }

        tokio::time::sleep(REDIAL_DELAY).await;
        self.channel(name, node).await
    }

    /// The pooled connection to a node. `name` is for messages.
    async fn channel(&self, name: &str, node: &str) -> Result<Channel, Error> {
        let addresses = candidates::of_node(&self.node, node);
        let channel = self.node.connections.requests.get(node, &addresses).await;
        channel.map_err(|error| unavailable(name, error))
    }
}

impl Hop<'_> {
    async fn send(self, request: Request) -> Result<Response, Unanswered> {
        let (parts, body) = request.into_parts();
        let head = Head {
            to: self.relay_to.clone(),
            for_members: self.for_members,
            ..Head::request(&parts.method, &parts.uri, &parts.headers)
        };
        let (failed, mut failure) = tokio::sync::mpsc::channel(1);
        let body = body.flat_map(move |chunk| match chunk {
            Ok(data) => stream::iter(api_proxy::data(data)).left_stream(),
            // The stream must not end: the receiver would take a truncated body for a complete one.
            Err(error) => {
                let _ = failed.try_send(error);
                stream::pending().right_stream()
            }
        });
        let pieces = stream::iter([head.into_piece()]).chain(body).boxed();
        let answer = tokio::select! {
            answer = pass(self.channel, pieces) => answer.map_err(|error| unavailable(self.receiver, error)),
            Some(error) = failure.recv() => Err(Error::Invalid(format!("the request ended early: {error}"))),
        };
        answer.map_err(Unanswered::EffectUnknown)
    }
}

async fn pass(
    channel: Channel,
    pieces: stream::BoxStream<'static, rpc::proto::Piece>,
) -> Result<Response, String> {
    let message = |status: tonic::Status| status.message().to_owned();
    let mut door = DoorClient::new(channel).max_decoding_message_size(rpc::MAX_MESSAGE);
    let mut pieces = door.pass(pieces).boxed().await.map_err(message)?.into_inner();
    let head = Head::from_piece(pieces.message().await.map_err(message)?).and_then(Head::into_answer);
    let body: Stream<Bytes> =
        Box::pin(pieces.map(move |piece| piece.map(api_proxy::into_data).map_err(message)));
    let head = head.map_err(|error| error.to_string())?;
    head.body(body).map_err(|error| error.to_string())
}

fn unavailable(receiver: &str, cause: impl Display) -> Error {
    Error::Unavailable(format!(
        "{receiver} does not answer ({cause}): try again in a moment"
    ))
}

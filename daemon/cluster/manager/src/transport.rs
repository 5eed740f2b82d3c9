//! Carries the store's messages between managers: the other end of `Raft` in the proto.

use async_trait::async_trait;
use bytes::Bytes;
use model::NodeId;
use rpc::Pool;
use rpc::proto::RaftCall;
use rpc::proto::raft_client::RaftClient;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use store::{Member, Transport, TransportError, Verb};

/// Addresses that a node may have, the likeliest first. Whoever answers there still has to prove itself.
pub type Addresses = Arc<dyn Fn(&NodeId) -> Vec<SocketAddr> + Send + Sync>;

/// Called with the generation of a manager that doesn't know this quorum any more: it may have been made anew of one manager (`force_new_cluster`).
pub type Superseded = Arc<dyn Fn(u64) + Send + Sync>;

/// Called when another manager says that this node was removed from the cluster. A leader that is cut off meanwhile hears of it in no other way:
/// its own node has a session with itself.
pub type Removed = Arc<dyn Fn() + Send + Sync>;

/// The store's transport over the members' connections.
pub struct RaftTransport {
    pool: Pool,
    addresses: Addresses,
    superseded: Superseded,
    removed: Removed,
}

impl RaftTransport {
    /// Over `pool`; `addresses` tell where a node may be, beside where the store last had it.
    pub fn new(pool: Pool, addresses: Addresses, superseded: Superseded, removed: Removed) -> Self {
        Self {
            pool,
            addresses,
            superseded,
            removed,
        }
    }

    async fn ask(
        &self,
        peer: &Member,
        addresses: &[SocketAddr],
        verb: Verb,
        body: Bytes,
    ) -> Result<Bytes, TransportError> {
        let unreachable = |error: &dyn std::fmt::Display| TransportError::Unreachable(error.to_string());
        let channel = self
            .pool
            .get(peer.node.as_str(), addresses)
            .await
            .map_err(|error| unreachable(&error))?;
        let mut client = RaftClient::new(channel)
            .max_decoding_message_size(rpc::MAX_MESSAGE)
            .max_encoding_message_size(rpc::MAX_MESSAGE);
        let call = RaftCall {
            verb: verb.number(),
            body,
            to: peer.id,
        };
        let answer = client.call(call).await.map_err(|status| {
            let generation = status.metadata().get(crate::server::GENERATION_HEADER);
            if let Some(generation) = generation.and_then(|text| text.to_str().ok()?.parse().ok()) {
                (self.superseded)(generation);
            }
            // Only removed nodes are answered so.
            if status.code() == tonic::Code::NotFound {
                (self.removed)();
            }
            unreachable(&status.message())
        })?;
        Ok(answer.into_inner().body)
    }
}

#[async_trait]
impl Transport for RaftTransport {
    async fn call(
        &self,
        peer: &Member,
        verb: Verb,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, TransportError> {
        let mut addresses = (self.addresses)(&peer.node);
        let stored = peer.address.parse().ok();
        addresses.extend(stored.filter(|stored| !addresses.contains(stored)));
        tokio::time::timeout(timeout, self.ask(peer, &addresses, verb, body))
            .await
            .map_err(|_| TransportError::Timeout)?
    }

    async fn is_closed(&self, peer: &Member) -> bool {
        match peer.address.parse() {
            Ok(address) => rpc::probe(address).await == rpc::Probed::Refused,
            Err(_) => false,
        }
    }
}

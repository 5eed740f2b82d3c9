//! Requests to other nodes. Each is a request to that node's Engine API, sent through one transport ([`Peers`]).
//!
//! ```text
//!  the daemon's own request (calls) ─→ PeerClient::call ─┬─ Target::Node ───────────────────┬─→ Peers::send
//!  a Docker client's request ────────→ proxy ────────────┴─ Target::Leader ─→ failover ─────┘
//! ```
//!
//! To add a request, add its function to [`calls`], and its route if the Engine API has none.

mod call;
pub mod calls;
mod client;
mod failover;
mod key;
pub(crate) mod proxy;

pub use call::Call;
pub use client::PeerClient;
pub use failover::answer_as_leader;
pub(crate) use failover::is_for_leader;
pub use key::IdempotencyKey;

use crate::Error;
use crate::backend::Stream;
use async_trait::async_trait;
use axum::http::{Request, Response};
use bytes::Bytes;
use model::Node;

/// The receiver of a request.
#[derive(Clone, Copy, Debug)]
pub enum Target<'a> {
    /// The manager that leads.
    Leader,
    /// A particular node.
    Node(&'a Node),
}

/// Where the leader is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// This node leads.
    Here,
    /// Another node leads.
    Elsewhere,
    /// No leader answers this node, and why.
    Nobody(Error),
}

/// A request that got no answer.
#[derive(Debug)]
pub enum Unanswered {
    /// The request certainly had no effect.
    NoEffect(Error),
    /// The receiver may have carried the request out.
    EffectUnknown(Error),
}

impl From<Unanswered> for Error {
    fn from(unanswered: Unanswered) -> Self {
        let (Unanswered::NoEffect(error) | Unanswered::EffectUnknown(error)) = unanswered;
        error
    }
}

/// The transport to other nodes. It knows no particular request, and never retries.
#[async_trait]
pub trait Peers: Send + Sync {
    /// Where the leader is. During an election this waits for the result, for a few seconds at most.
    async fn place(&self) -> Place;

    /// Sends a request once. The receiver's own errors are answers.
    async fn send(
        &self,
        to: Target<'_>,
        request: Request<Stream<Bytes>>,
    ) -> Result<Response<Stream<Bytes>>, Unanswered>;
}

/// What [`PeerClient`] needs of a node: the transport, and the list of the other nodes.
pub trait Member: Peers + containers::Cluster {}

impl<T: Peers + containers::Cluster> Member for T {}

/// Marks a request that came from another node. It is about this node alone, or about the cluster if this node leads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Forwarded;

impl Forwarded {
    /// True if the request has the mark.
    pub fn is(request: &axum::extract::Request) -> bool {
        request.extensions().get::<Self>().is_some()
    }
}

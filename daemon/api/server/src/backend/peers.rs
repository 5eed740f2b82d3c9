//! Other boards of the cluster, which answer requests to the Engine API in place of this one.

use super::{RegistryAuth, Stream};
use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use containers::{BoardContainer, ContainerCreateConfig, CreatedContainer};
use model::{Node, ServiceId};

/// A request that the leader did not answer.
#[derive(Debug)]
pub struct Unanswered {
    /// The error for the client.
    pub error: Error,
    /// True if the request certainly had no effect.
    pub untouched: bool,
}

impl Unanswered {
    /// A request that certainly had no effect.
    pub fn untouched(error: Error) -> Self {
        Self {
            error,
            untouched: true,
        }
    }

    /// A change that the leader may have made before it went away.
    pub fn outcome_unknown() -> Self {
        let text = "the leader went away before it answered: what was asked may have been done, so look before you ask again";
        Self {
            error: Error::Unavailable(text.to_owned()),
            untouched: false,
        }
    }
}

/// The only way from this crate to other boards: calls whose answers this board works with, and forwarded requests (why there are both:
/// `api/src/container/proxy.rs`). Boards of earlier releases answer [`Error::Unimplemented`] to all but requests to the
/// Engine API.
#[async_trait]
pub trait Peers: Send + Sync {
    /// Has the leader create a container: its answer.
    async fn create_at_leader(
        &self,
        create: &ContainerCreateConfig,
        auth: Option<&RegistryAuth>,
    ) -> Result<Result<CreatedContainer, Error>, Unanswered>;
    /// Has the leader remove what is left of a creation, by the ids that its service may have.
    async fn discard_at_leader(&self, services: &[ServiceId]) -> Result<(), Error>;
    /// The status of another node's container, as soon as that has taken the change `edition`.
    async fn container_status(&self, node: &Node, id: &str, edition: u64) -> Result<BoardContainer, Error>;
    /// Lets the leader answer a request.
    async fn ask_leader(
        &self,
        request: http::Request<Bytes>,
    ) -> Result<http::Response<Stream<Bytes>>, Unanswered>;
    /// Lets another node answer a request.
    async fn ask_node(
        &self,
        node: &Node,
        request: http::Request<Stream<Bytes>>,
    ) -> Result<http::Response<Stream<Bytes>>, Error>;
}

//! The client for the daemon's own requests to other nodes.

use super::{Call, IdempotencyKey, Member, Target, Unanswered};
use crate::Error;
use crate::backend::Stream;
use axum::Json;
use axum::http::Request;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures::future::{join_all, ready};
use httpd::HttpError;
use httpd::body::{once, stream};
use model::{Node, NodeState};
use serde::Serialize;
use std::time::Duration;

/// Sends [`Call`]s.
#[derive(Clone, Copy)]
pub struct PeerClient<'a>(pub &'a dyn Member);

impl PeerClient<'_> {
    /// Sends a call to another node, and returns its reply. A call to the leader follows failovers.
    ///
    /// # Errors
    /// The receiver's error; 503 if it does not answer, or if this node is the leader.
    pub async fn call<T>(self, to: Target<'_>, mut call: Call<T>) -> Result<T, Error> {
        match to {
            Target::Node(node) => self.call_node(node, &call).await,
            Target::Leader => {
                let elected = || Error::Unavailable("this node has become the leader: try again".to_owned());
                let here = |_| ready(HttpError(elected()).into_response());
                self.call_leader(&mut call, here).await
            }
        }
    }

    /// Like [`Self::call`] to the leader, but runs `here` if this node leads or is elected in the meantime.
    ///
    /// # Errors
    /// The leader's error; 503 if no leader answers.
    pub async fn call_leader_or<T: Serialize, F: Future<Output = Result<T, Error>>>(
        self,
        call: &mut Call<T>,
        here: impl Fn(IdempotencyKey) -> F,
    ) -> Result<T, Error> {
        let here = |request: Request<Bytes>| {
            let reply = here(IdempotencyKey::of(request.headers()));
            async { reply.await.map(Json).map_err(HttpError).into_response() }
        };
        self.call_leader(call, here).await
    }

    /// Sends a call to all other nodes that are up and pass the filter, concurrently. Each has `timeout` for its reply.
    pub async fn call_all<T>(
        self,
        filter: impl Fn(&Node) -> bool,
        call: Call<T>,
        timeout: Duration,
    ) -> Vec<(Node, Result<T, Error>)> {
        let mut nodes = self.0.members().await.unwrap_or_default();
        nodes.retain(|node| !self.0.is_me(node) && node.status.state != NodeState::Down && filter(node));
        let call = &call;
        let replies = nodes.into_iter().map(|node| async move {
            let reply = tokio::time::timeout(timeout, self.call_node(&node, call)).await;
            let late = || Error::Unavailable(format!("{} does not answer", node.description.hostname));
            let reply = reply.unwrap_or_else(|_| Err(late()));
            (node, reply)
        });
        join_all(replies).await
    }

    async fn call_node<T>(self, node: &Node, call: &Call<T>) -> Result<T, Error> {
        let request = call.request()?.map(once);
        let answer = self.send(Target::Node(node), request).await?;
        call.read(answer).await
    }

    async fn call_leader<T, F: Future<Output = Response>>(
        self,
        call: &mut Call<T>,
        here: impl Fn(Request<Bytes>) -> F,
    ) -> Result<T, Error> {
        let (request, retry) = (call.request()?, call.spec.retry);
        let answer = Box::pin(self.ask_leader(&request, retry, &mut call.spec.key, here)).await?;
        call.read(answer).await
    }

    pub(super) async fn send(
        self,
        to: Target<'_>,
        request: Request<Stream<Bytes>>,
    ) -> Result<Response, Unanswered> {
        Ok(self.0.send(to, request).await?.map(stream))
    }
}

//! The receiving end of the tunnel: requests that other nodes send to this node's Engine API.

use async_trait::async_trait;
use axum::Json;
use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use controllers::Backend;
use controllers::access::references;
use controllers::image_sharing::names;
use httpd::{HttpError, body};
use model::NodeId;
use server::Error;
use server::peers::{Peers as _, Target, answer_as_leader, calls};
use std::sync::Arc;

/// Answers requests that other boards forward.
pub struct ForwardedRequests {
    /// The Engine API.
    pub router: axum::Router,
    /// The way to other boards.
    pub backend: Arc<Backend>,
}

impl ForwardedRequests {
    /// All that an untrusted worker can ask of the leader.
    async fn handle_for_member(&self, caller: NodeId, request: Request) -> Result<Response, Error> {
        let (parts, content) = request.into_parts();
        let content = body::read(&parts.headers, content).await?;
        match parts.uri.path() {
            calls::REFERENCES => {
                Ok(Json(references::as_leader(&self.backend.cluster).await?).into_response())
            }
            calls::IMAGE_NAMES => {
                let change = serde_json::from_slice(&content);
                let change = change.map_err(|error| Error::Invalid(format!("invalid JSON: {error}")))?;
                Ok(Json(names::as_leader(&self.backend.cluster, caller, change).await?).into_response())
            }
            path => Err(Error::Forbidden(format!("{path} is not open to every member"))),
        }
    }
}

#[async_trait]
impl manager::EngineApi for ForwardedRequests {
    async fn answer(&self, request: http::Request<manager::Body>) -> http::Response<manager::Body> {
        server::answer(&self.router, request).await
    }

    async fn answer_member(
        &self,
        caller: NodeId,
        request: http::Request<manager::Body>,
    ) -> http::Response<manager::Body> {
        let handler = |request| async move {
            let answer = self.handle_for_member(caller, request).await;
            answer.unwrap_or_else(|error| HttpError(error).into_response())
        };
        let answer = answer_as_leader(&self.backend.cluster, request.map(body::stream), handler).await;
        answer.map(body::incoming)
    }

    async fn relay(
        &self,
        node: &str,
        request: http::Request<manager::Body>,
    ) -> http::Response<manager::Body> {
        if node == self.backend.node.identity.borrow().node_id() {
            return self.answer(request).await;
        }
        let known = self
            .backend
            .cluster
            .manager()
            .map_err(Error::from)
            .and_then(|manager| {
                let seen = manager.seen();
                let known = seen.view.node(&node.into()).map(|node| seen.node(node));
                known.ok_or_else(|| Error::NotFound(format!("node {node:?} not found")))
            });
        let answer = match known {
            Ok(node) => self
                .backend
                .cluster
                .send(Target::Node(&node), request)
                .await
                .map_err(Error::from),
            Err(error) => Err(error),
        };
        answer.unwrap_or_else(server::refusal)
    }
}

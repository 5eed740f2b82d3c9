//! The receiving end of the tunnel: requests that other nodes send to this node's Engine API.

use crate::Backend;
use async_trait::async_trait;
use server::Error;
use server::peers::{Peers as _, Target};
use std::sync::Arc;

/// Answers requests that other boards forward.
pub struct ForwardedRequests {
    /// The Engine API.
    pub router: axum::Router,
    /// The way to other boards.
    pub backend: Arc<Backend>,
}

#[async_trait]
impl manager::EngineApi for ForwardedRequests {
    async fn answer(&self, request: http::Request<manager::Body>) -> http::Response<manager::Body> {
        server::answer(&self.router, request).await
    }

    async fn relay(
        &self,
        node: &str,
        request: http::Request<manager::Body>,
    ) -> http::Response<manager::Body> {
        if node == self.backend.node.identity.borrow().node_id() {
            return self.answer(request).await;
        }
        let known = self.backend.manager().map_err(Error::from).and_then(|manager| {
            let seen = manager.seen();
            let known = seen.view.node(&node.into()).map(|node| seen.node(node));
            known.ok_or_else(|| Error::NotFound(format!("node {node:?} not found")))
        });
        let answer = match known {
            Ok(node) => self
                .backend
                .send(Target::Node(&node), request)
                .await
                .map_err(Error::from),
            Err(error) => Err(error),
        };
        answer.unwrap_or_else(server::refusal)
    }
}

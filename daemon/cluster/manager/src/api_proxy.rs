//! The receiving end of the HTTP tunnel between nodes, and its guard.
//!
//! Managers and trusted workers reach the Engine API; a worker reaches other nodes through a manager. Other members may only make the few
//! requests that are answered outside of the Engine API ([`EngineApi::answer_member`]).

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _};
use model::NodeId;
use rpc::api_proxy::{self, Head};
use rpc::proto::door_server::Door;
use rpc::proto::{Piece, ReadyCall, ReadyReply};
use std::pin::Pin;
use tokio_stream::Stream;
use tonic::{Request, Response, Status, Streaming};

/// A body as it comes.
pub type Body = BoxStream<'static, Result<Bytes, String>>;

/// Answers requests; the Engine API, given by whoever puts the daemon together.
#[async_trait]
pub trait EngineApi: Send + Sync + 'static {
    /// Answers one request.
    async fn answer(&self, request: http::Request<Body>) -> http::Response<Body>;

    /// Answers one of the requests that every member may make. `caller` may be a worker that the cluster does not trust.
    async fn answer_member(&self, caller: NodeId, request: http::Request<Body>) -> http::Response<Body>;

    /// Lets another node answer one request, for a worker that may not ask it.
    async fn relay(&self, node: &str, request: http::Request<Body>) -> http::Response<Body>;
}

pub(crate) struct Service {
    pub engine_api: std::sync::Arc<dyn EngineApi>,
    pub current: crate::CurrentManager,
}

impl crate::CurrentManager {
    /// Lets in managers, and workers that the cluster trusts. Only a manager can tell which those are.
    ///
    /// # Errors
    /// Permission denied to all others.
    pub fn admit<T>(&self, request: &Request<T>) -> Result<(), Status> {
        let peer = rpc::Caller::member(request)?;
        if peer.role == pki::Role::Manager {
            return Ok(());
        }
        let view = self.here()?.inner.store.view();
        let worker = view.node(&peer.node_id.as_str().into());
        let trusted = view
            .cluster()
            .zip(worker)
            .is_some_and(|(cluster, worker)| cluster.trusts(worker));
        match trusted {
            true => Ok(()),
            false => Err(Status::permission_denied("only managers may make this request")),
        }
    }
}

#[tonic::async_trait]
impl Door for Service {
    type PassStream = Pin<Box<dyn Stream<Item = Result<Piece, Status>> + Send>>;

    async fn ready(&self, request: Request<ReadyCall>) -> Result<Response<ReadyReply>, Status> {
        self.current.admit(&request)?;
        self.current.leading()?;
        Ok(Response::new(ReadyReply {}))
    }

    async fn pass(&self, request: Request<Streaming<Piece>>) -> Result<Response<Self::PassStream>, Status> {
        let (member, admitted) = (rpc::Caller::member(&request)?, self.current.admit(&request));
        let caller = rpc::Caller::of(&request)?;
        let mut pieces = request.into_inner();
        let head = Head::from_piece(pieces.message().await?);
        let for_members = head.as_ref().is_ok_and(|head| head.for_members);
        if !for_members {
            admitted?;
        }
        let malformed = |error: api_proxy::Malformed| Status::invalid_argument(error.to_string());
        let mut head = head.map_err(malformed)?;
        let to = head.to.take();
        let head = head.into_request().map_err(malformed)?;
        // Whoever answers reads as much of it as it takes.
        let body: Body = Box::pin(caller.until_removed(pieces).map(|piece| {
            piece
                .map(api_proxy::into_data)
                .map_err(|status| status.message().to_owned())
        }));
        let request = head
            .body(body)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let answer = match to {
            _ if for_members => {
                self.engine_api
                    .answer_member(member.node_id.as_str().into(), request)
                    .await
            }
            Some(node) => self.engine_api.relay(&node, request).await,
            None => self.engine_api.answer(request).await,
        };
        let (parts, body) = answer.into_parts();
        let head = Head::answer(parts.status, &parts.headers).into_piece();
        let body = body.map_ok(|data| futures::stream::iter(api_proxy::data(data).map(Ok)));
        let body = body.map_err(Status::aborted).try_flatten();
        let pieces = futures::stream::once(async { Ok(head) }).chain(body);
        Ok(Response::new(Box::pin(caller.until_removed(pieces))))
    }
}

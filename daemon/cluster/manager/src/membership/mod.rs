//! Membership of the cluster: joining by card or by token, promises, new certificates.

mod certificates;
mod join;
mod join_keys;

use crate::CurrentManager;
use async_trait::async_trait;
use certificates::{sign, wanted_role};
pub use join::context;
use join::join;
use join_keys::StretchedJoinKeys;
use model::errdefs::Error;
use pki::{JoinKey, Side};
use rpc::Caller;
use rpc::proto::membership_server::Membership;
use rpc::proto::{
    CardHistory, CompareCall, CompareReply, JoinCall, JoinReply, PromiseCall, PromiseReply, RenewCall,
    RenewReply, StepOutCall, StepOutReply, VersionCall, VersionReply,
};
use std::sync::Arc;
use tokio::sync::{Semaphore, SemaphorePermit};
use tonic::{Code, Request, Response, Status};

/// This machine, and the node as which it takes part in the cluster.
pub struct LocalNode {
    /// The node that it is by its certificate; empty outside of a cluster.
    pub node: String,
    /// The machines that its card is and was in.
    pub card_history: CardHistory,
    /// True if it has a session or its store is open.
    pub takes_part: bool,
}

/// Answers about this board to unauthenticated callers and cloned cards. A board outside any cluster makes promises about which board
/// may found one.
#[async_trait]
pub trait Promises: Send + Sync + 'static {
    /// The join key that this board uses, to check the asker's proof with.
    fn join_key(&self) -> Option<JoinKey>;

    /// Promises `board` that it may found the cluster, or returns the holder of the existing promise.
    async fn promise(&self, cluster: &str, board: &str) -> Result<(), String>;

    /// This machine.
    fn here(&self) -> LocalNode;
}

/// Converts a refusal for a joining board, which gives up on a permanent error and retries otherwise.
fn status(refusal: Error) -> Status {
    let code = match refusal {
        Error::Forbidden(_) => Code::PermissionDenied,
        Error::Invalid(_) => Code::InvalidArgument,
        _ => Code::Unavailable,
    };
    Status::new(code, refusal.to_string())
}

pub(crate) struct Service {
    pub current: CurrentManager,
    pub promises: Arc<dyn Promises>,
    /// Limits the concurrent requests of unauthenticated callers.
    pub strangers: Arc<Semaphore>,
    /// The join keys that joiners' proofs are checked with.
    pub stretched: StretchedJoinKeys,
}

impl Service {
    async fn acquire_stranger_permit(&self) -> Result<SemaphorePermit<'_>, Status> {
        let place = self.strangers.acquire().await;
        place.map_err(|_| Status::unavailable("closing"))
    }
}

#[tonic::async_trait]
impl Membership for Service {
    async fn join(&self, request: Request<JoinCall>) -> Result<Response<JoinReply>, Status> {
        let _place = self.acquire_stranger_permit().await?;
        let caller = Caller::of(&request)?;
        let call = request.into_inner();
        let manager = self.current.leading()?;
        let key = match call.token.is_empty() {
            true => {
                let view = manager.read().await.map_err(status)?;
                Some(self.stretched.check(&view, &caller.exporter, &call).await?)
            }
            false => None,
        };
        join(&manager, key.as_ref(), &caller, call)
            .await
            .map(Response::new)
    }

    async fn promise(&self, request: Request<PromiseCall>) -> Result<Response<PromiseReply>, Status> {
        let _place = self.acquire_stranger_permit().await?;
        let caller = Caller::of(&request)?;
        let call = request.into_inner();
        let key = self
            .promises
            .join_key()
            .ok_or_else(|| Status::failed_precondition("this board has no join key"))?;
        let context = context(&call.cluster, &call.board);
        if !pki::verify(&key, &caller.exporter, Side::Joiner, &context, &call.proof) {
            return Err(Status::permission_denied(
                "the join key does not match the key on this board's card",
            ));
        }
        let answer = self.promises.promise(&call.cluster, &call.board).await;
        let proof = pki::proof(&key, &caller.exporter, Side::Member, &context)
            .to_vec()
            .into();
        let (granted, promised) = match answer {
            Ok(()) => (true, String::new()),
            Err(other) => (false, other),
        };
        Ok(Response::new(PromiseReply {
            granted,
            promised,
            proof,
        }))
    }

    async fn renew(&self, request: Request<RenewCall>) -> Result<Response<RenewReply>, Status> {
        let caller = Caller::of(&request)?;
        let peer = caller
            .member_or_expired()
            .ok_or_else(|| Status::unauthenticated("only members can renew a certificate"))?;
        let manager = self.current.leading()?;
        let view = manager.read().await.map_err(status)?;
        let node = view
            .node(&peer.node_id.as_str().into())
            .ok_or_else(|| Status::not_found("this node was removed from the cluster"))?;
        let signed = sign(
            &view,
            &request.get_ref().csr,
            &node.id,
            wanted_role(node),
            manager.now(),
        );
        let (ca, certificate) = signed.map_err(status)?;
        Ok(Response::new(RenewReply { ca, certificate }))
    }

    async fn compare(&self, request: Request<CompareCall>) -> Result<Response<CompareReply>, Status> {
        let peer = Caller::member(&request)?;
        let here = self.promises.here();
        if here.node.is_empty() || peer.node_id != here.node {
            return Err(Status::permission_denied(
                "the caller's certificate belongs to another node",
            ));
        }
        Ok(Response::new(CompareReply {
            card_history: Some(here.card_history),
            takes_part: here.takes_part,
        }))
    }

    async fn step_out(&self, request: Request<StepOutCall>) -> Result<Response<StepOutReply>, Status> {
        let peer = Caller::member(&request)?;
        let manager = self.current.leading()?;
        let stepped_out = manager.step_out(&peer.node_id.as_str().into()).await;
        stepped_out.map_err(status)?;
        Ok(Response::new(StepOutReply {}))
    }

    async fn version(&self, _: Request<VersionCall>) -> Result<Response<VersionReply>, Status> {
        let protocol = model::Protocol::CURRENT.0;
        Ok(Response::new(VersionReply { protocol }))
    }
}

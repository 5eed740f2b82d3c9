//! Sessions with nodes: one stream each, from the node to the leader.
//!
//! ```text
//! node                         leader
//!  Hello ───────────────────→  checked against the store (is it a member, is it the same board)
//!        ←───────────────────  Welcome, Role, Managers, Assign(whole)
//!  Heartbeat, Statuses ─────→  reported state
//!        ←───────────────────  Assign(differences), NetworkUpdate, Role, Managers, SubscribeLogs …
//!  NetworkApplied ──────────→  network state: which node may still send connections where
//! ```
//! A session ends with the stream, when the node is silent for three heartbeats, when the node is removed, when another
//! session of the same node takes its place, or when this manager no longer leads.

pub mod arrivals;
mod assignment_messages;
mod assignments;
pub mod board_clocks;
mod common;
mod confirmation;
pub mod feed;
mod file_contents;
mod incoming;
pub mod log_broker;
mod log_reader;
mod network_map;
pub mod network_state;
mod network_sync;
mod outgoing;
mod registration;
#[cfg(test)]
mod registration_tests;
mod session;
pub mod sessions;
mod shares;
mod sleep;
mod volumes;

use crate::{ManagerContext, adoption};
use model::errdefs::Reason;
use rpc::Caller;
use rpc::proto::sessions_server::Sessions;
use rpc::proto::{
    AdoptCall, AdoptReply, FromLeader, FromNode, Manager as ManagerAddress, OutdatePeerCall, OutdatePeerReply,
};
use std::pin::Pin;
use std::sync::Arc;
use tokio_stream::Stream;
use tonic::{Request, Response, Status, Streaming};

/// Serves sessions for whoever is the manager here now.
pub(crate) struct Service(pub crate::CurrentManager, pub Arc<crate::Callers>);

#[tonic::async_trait]
impl Sessions for Service {
    type OpenStream = Pin<Box<dyn Stream<Item = Result<FromLeader, Status>> + Send>>;

    async fn open(
        &self,
        request: Request<Streaming<FromNode>>,
    ) -> Result<Response<Self::OpenStream>, Status> {
        let peer = Caller::member(&request)?;
        let caller = Caller::of(&request)?;
        self.1.note(&caller);
        let (from, certified_at) = (caller.address, caller.certified_at());
        // A node that is sent away looks elsewhere, and comes back later.
        self.0.here()?.store().wait_until_caught_up().await;
        let manager = self.0.leading()?;
        let node = peer.node_id.as_str().into();
        let stream = session::open(manager, (node, certified_at), from, request.into_inner()).await?;
        Ok(Response::new(Box::pin(stream)))
    }

    async fn adopt(&self, request: Request<Streaming<AdoptCall>>) -> Result<Response<AdoptReply>, Status> {
        // Before the caller is checked: only the leader's answer tells a board that is no member yet whether adoption is possible.
        let manager = self.0.leading()?;
        let node = Caller::member(&request)?.node_id;
        let is_trusted = self.0.admit(&request).is_ok();
        adoption::serve(&manager, &node.as_str().into(), is_trusted, request.into_inner()).await?;
        Ok(Response::new(AdoptReply {}))
    }

    async fn outdate_peer(
        &self,
        request: Request<OutdatePeerCall>,
    ) -> Result<Response<OutdatePeerReply>, Status> {
        let node = Caller::member(&request)?.node_id;
        let manager = self.0.leading()?;
        let call = request.into_inner();
        let outdated = manager
            .outdate_peer(&node.as_str().into(), &call.volume.into(), call.epoch)
            .await;
        match outdated {
            Ok(generation) => Ok(Response::new(OutdatePeerReply { generation })),
            Err(refusal) if refusal.is(Reason::FailedPrecondition) => {
                Err(Status::failed_precondition(refusal.to_string()))
            }
            Err(refusal) => Err(Status::unavailable(refusal.to_string())),
        }
    }
}

/// The managers and their addresses, leader first.
pub(crate) fn manager_addresses(manager: &ManagerContext) -> Vec<ManagerAddress> {
    let standing = manager.store.status().borrow().clone();
    let mut managers: Vec<_> = standing
        .members
        .iter()
        .map(|member| ManagerAddress {
            node: member.node.to_string(),
            address: member.address.clone(),
        })
        .collect();
    let leader = standing
        .leader
        .as_ref()
        .map(ToString::to_string)
        .unwrap_or_default();
    managers.sort_by_key(|manager| (manager.node != leader, manager.node.clone()));
    managers
}

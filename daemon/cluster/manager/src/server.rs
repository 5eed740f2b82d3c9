//! The gRPC services that a node offers to other nodes on its cluster port.

use crate::{Callers, CurrentManager, EngineApi, Promises, api_proxy, dispatcher, membership};
use model::NodeId;
use pki::Role;
use rpc::Caller;
use rpc::proto::raft_server::{Raft, RaftServer};
use rpc::proto::{RaftCall, RaftReply};
use std::sync::Arc;
use store::Store;
use tokio::sync::{Semaphore, watch};
use tonic::{Request, Response, Status};

/// The limit on concurrent unauthenticated requests; further ones wait.
const STRANGERS: usize = 32;

/// The number of times that a new cluster was forced from this one.
pub fn generation(view: &state::View) -> u64 {
    view.cluster_keys().map_or(0, |keys| keys.generation)
}

/// Tells a former manager that a new cluster was forced without it.
pub(crate) const GENERATION_HEADER: &str = "bramble-generation";

struct RaftService {
    current: CurrentManager,
    standby: watch::Receiver<Option<Store>>,
    callers: Arc<Callers>,
}

#[tonic::async_trait]
impl Raft for RaftService {
    async fn call(&self, request: Request<RaftCall>) -> Result<Response<RaftReply>, Status> {
        let (peer, caller) = (Caller::member(&request)?, Caller::of(&request)?);
        // By the certificate alone: a former manager is still told what became of its quorum.
        if caller
            .member_or_expired()
            .is_none_or(|certified| certified.role != Role::Manager)
        {
            return Err(Status::permission_denied("only managers may make this request"));
        }
        self.callers.note(&caller);
        let was_demoted = Caller::manager(&request).is_err();
        let call = request.into_inner();
        let verb = store::Verb::from_number(call.verb)
            .ok_or_else(|| Status::unimplemented(format!("unknown Raft verb {}", call.verb)))?;
        let copy = self.standby.borrow().clone();
        let is_standby = copy.is_some();
        let store = match copy {
            Some(copy) => copy,
            None => self.current.here()?.store().clone(),
        };
        let me = store.me().id;
        if call.to != 0 && call.to != me {
            let mut status =
                Status::failed_precondition(format!("this manager's Raft ID is {me}, not {}", call.to));
            let generation = generation(&store.view());
            status.metadata_mut().insert(GENERATION_HEADER, generation.into());
            return Err(status);
        }
        let sender = NodeId::from(peer.node_id.as_str());
        // A standby learns of promotions in its session, and needs no former manager to repair its copy.
        if was_demoted && (is_standby || store.refuses_former_manager(&sender, verb, &call.body)) {
            return Err(Status::permission_denied("this node is no longer a manager"));
        }
        let body = store
            .handle(verb, call.body)
            .await
            .map_err(|error| Status::failed_precondition(error.to_string()))?;
        Ok(Response::new(RaftReply { body }))
    }
}

/// All that a node serves on its one port. Strangers get no further than the membership service. `standby`: the node's copy of the store, while
/// it is a standby.
pub fn services(
    current: CurrentManager,
    standby: watch::Receiver<Option<Store>>,
    callers: Arc<Callers>,
    promises: Arc<dyn Promises>,
    engine_api: Arc<dyn EngineApi>,
) -> tonic::service::Routes {
    use rpc::proto::door_server::DoorServer;
    use rpc::proto::membership_server::MembershipServer;
    use rpc::proto::sessions_server::SessionsServer;
    let strangers = Arc::new(Semaphore::new(STRANGERS));
    let membership = membership::Service {
        current: current.clone(),
        promises,
        strangers,
        stretched: Default::default(),
    };
    let api_proxy = api_proxy::Service {
        engine_api,
        current: current.clone(),
    };
    let raft = RaftService {
        current: current.clone(),
        standby,
        callers: callers.clone(),
    };
    tonic::service::Routes::default()
        .add_service(RaftServer::new(raft).max_decoding_message_size(rpc::MAX_MESSAGE))
        .add_service(
            SessionsServer::new(dispatcher::Service(current, callers))
                .max_decoding_message_size(rpc::MAX_MESSAGE),
        )
        .add_service(MembershipServer::new(membership).max_decoding_message_size(64 << 10))
        .add_service(DoorServer::new(api_proxy).max_decoding_message_size(rpc::MAX_MESSAGE))
}

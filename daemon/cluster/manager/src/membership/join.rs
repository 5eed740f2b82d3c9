//! Joining: a board proves that it is authorized, and becomes a node.

use super::certificates::{founded, sign, wanted_role};
use super::join_keys::Proven;
use super::status;
use crate::callers::listening;
use crate::{Manager, dispatcher};
use controlapi::{authority, nodes};
use model::errdefs::Error;
use model::{Availability, Meta, Node, NodeId, NodeRole, NodeState, Protocol, Timestamp};
use pki::Token;
use rpc::Caller;
use rpc::proto::{JoinCall, JoinReply};
use state::{Transaction, View};
use tonic::Status;

/// The context that a proof of the join key is bound to beside the channel.
pub fn context(cluster: &str, board: &str) -> Vec<u8> {
    // Length prefixes make the concatenation unambiguous.
    format!("{}:{cluster}:{}:{board}", cluster.len(), board.len()).into_bytes()
}

/// The rights of a joiner that has proven them.
struct Admitted {
    role: NodeRole,
    by_hand: bool,
    proof: Vec<u8>,
}

/// Lets a board in, if it has proven the join key or shows a token.
pub(super) async fn join(
    manager: &Manager,
    proven: Option<&Proven>,
    caller: &Caller,
    call: JoinCall,
) -> Result<JoinReply, Status> {
    if let Some(mismatch) = Protocol::announced(call.protocol).mismatch(Protocol::CURRENT) {
        return Err(Status::invalid_argument(mismatch.text()));
    }
    let (joiner, now) = (described(caller, &call)?, manager.now());
    let reported = &manager.inner.reported;
    let (raft_reports, reports) = (reported.raft_reports(), reported.reports());
    let is_there = |id: &NodeId| {
        // A new leader has no sessions yet.
        let report = reports.nodes.get(id);
        let unknown = report.is_none_or(|report| report.state == NodeState::Unknown);
        unknown || raft_reports.contains_key(id)
    };
    let joined = manager.change(|view| {
        let admitted = admit(view, proven, &call)?;
        let mut node = Node {
            id: NodeId::generate(&mut rand::rng()),
            meta: Meta::new(now),
            ..joiner.clone()
        };
        node.spec.role = admitted.role;
        node.membership.by_hand = admitted.by_hand;
        let (ca, certificate) = sign(view, &call.csr, &node.id, wanted_role(&node), now)?;
        // A default until the node describes itself, which it may never do.
        node.description.tls_info = Some(authority::tls_info(&ca));
        let reply = JoinReply {
            proof: admitted.proof.into(),
            ca,
            certificate,
            node: node.id.to_string(),
            cluster_id: founded(view)?.id.to_string(),
            managers: dispatcher::manager_addresses(&manager.inner),
        };
        Ok((enter(view, node, &is_there, now), reply))
    });
    let reply = joined.await.map_err(status)?;
    tracing::info!(node = reply.node, board = %call.board, address = joiner.status.addr, "node joined");
    Ok(reply)
}

/// The node that the joiner claims to be.
fn described(caller: &Caller, call: &JoinCall) -> Result<Node, Status> {
    let address = listening(&call.listen, caller.address)?;
    if call.board.is_empty() || call.board.len() > 128 || call.hostname.len() > 256 {
        return Err(Status::invalid_argument(
            "invalid join request: the key must have 1 to 128 bytes, and the host name at most 256",
        ));
    }
    let mut node = Node::default();
    node.spec.availability = availability(&call.availability)?;
    node.description.hostname.clone_from(&call.hostname);
    node.status.addr = Some(address.ip().to_string());
    node.membership.board.clone_from(&call.board);
    node.membership.board_public = proven_key(caller, call)?;
    node.membership.address = Some(address);
    node.membership.by_join_key = Some(call.token.is_empty());
    Ok(node)
}

fn availability(text: &str) -> Result<Availability, Status> {
    serde_json::from_value(serde_json::Value::from(text))
        .map_err(|_| Status::invalid_argument("invalid availability: expected active, pause or drain"))
}

/// The public key that the joiner has proven to be its board's, if it sent one.
fn proven_key(caller: &Caller, call: &JoinCall) -> Result<Option<String>, Status> {
    if call.board_public.is_empty() {
        return Ok(None);
    }
    if !pki::is_proven(
        &call.board_public,
        &caller.exporter,
        &call.board,
        &call.board_proof,
    ) {
        return Err(Status::permission_denied(
            "the board's signature does not match its public key",
        ));
    }
    Ok(Some(call.board_public.clone()))
}

fn admit(view: &View, proven: Option<&Proven>, call: &JoinCall) -> Result<Admitted, Error> {
    let forbidden = |text: &str| Error::Forbidden(text.to_owned());
    let cluster = founded(view)?;
    let keys = cluster.keys.as_ref();
    let keys = keys.ok_or_else(|| Error::Internal("the cluster has no keys".to_owned()))?;
    if let Some(proven) = proven {
        if keys.join_key.as_ref() != Some(&proven.key) {
            return Err(forbidden("this card's join key has just been replaced"));
        }
        return Ok(Admitted {
            role: NodeRole::Worker,
            by_hand: false,
            proof: proven.proof.clone(),
        });
    }
    let shown: Token = call
        .token
        .parse()
        .map_err(|_| Error::invalid("invalid join token"))?;
    let is = |known: &str| known.parse::<Token>().is_ok_and(|known| known.same(&shown));
    let role = match (is(&keys.tokens.manager), is(&keys.tokens.worker)) {
        (true, _) => NodeRole::Manager,
        (_, true) => NodeRole::Worker,
        _ => {
            return Err(forbidden("a valid join token is necessary to join this cluster"));
        }
    };
    Ok(Admitted {
        role,
        by_hand: true,
        proof: Vec::new(),
    })
}

/// Adds the new node, and retires any earlier node of the same board.
fn enter(view: &View, node: Node, is_there: &dyn Fn(&NodeId) -> bool, now: Timestamp) -> Transaction {
    let replaced = view.nodes().filter(|old| replaces(&node, old, is_there(&old.id)));
    let (workers, managers): (Vec<&Node>, Vec<&Node>) = replaced
        .map(|old| &**old)
        .partition(|old| old.membership.role == NodeRole::Worker && old.membership.raft_id.is_none());
    let mut transaction = nodes::removal(view, &workers, now);
    for old in managers {
        if old.spec.role == NodeRole::Manager {
            let mut old = old.clone();
            old.spec.role = NodeRole::Worker;
            old.spec.availability = Availability::Drain;
            old.meta.updated_at = now;
            transaction.update(old);
        }
    }
    transaction.create(node);
    transaction
}

/// True if a joiner takes the place of a node. Boards tell their names to the whole LAN, so the name alone is enough only for a node
/// that has no key to compare (stored by a release before protocol 1) and that is not there.
fn replaces(joiner: &Node, old: &Node, is_there: bool) -> bool {
    let same = joiner.membership.board == old.membership.board;
    same && match &old.membership.board_public {
        Some(known) => joiner.membership.board_public.as_ref() == Some(known),
        None => !is_there,
    }
}

#[cfg(test)]
#[path = "join_tests.rs"]
mod tests;

//! Registration of a node at the start of its session: identity, admission, and what is recorded about it.

use crate::ManagerContext;
use crate::copied_card::{CopiedCard, copied_card, has_missed, start_of};
use crate::reported_state::session_pace;
use model::{Availability, Node, NodeDescription, NodeId, Protocol, TaskId, TaskState, Timestamp, Unfit};
use rpc::proto::{self, CardHistory};
use state::{Transaction, View};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use store::{RaftStatus, Store};
use tokio::sync::watch;
use tonic::{Code, Status};

/// The maximum length of a node's reported ailment, in characters.
const MAX_TEXT: usize = 500;
/// The delay before retrying the commit of a description.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Decides which of two running machines with the same node certificate keeps the identity: see [`crate::copied_card`].
pub(super) async fn resolve_copied_card(
    inner: &ManagerContext,
    node: &NodeId,
    newcomer: &CardHistory,
) -> Result<(), Status> {
    let pace = match *node == inner.me {
        true => rpc::Pace::SLOW,
        false => session_pace(&inner.store.view()),
    };
    let Some(first) = inner.sessions.other_machine(node, newcomer, pace).await else {
        return Ok(());
    };
    let copy = Status::failed_precondition(
        "another running machine already has this node's identity: this board's card is a clone of that machine's card",
    );
    let voters = inner.store.status().borrow().members.len();
    let votes = voters > 1
        && inner
            .reported
            .raft_reports()
            .get(node)
            .is_some_and(|raft_report| raft_report.raft_id.is_some());
    let which = copied_card(&first, votes, newcomer);
    tracing::debug!(?first, ?newcomer, copy = ?which, "two machines are one node");
    tracing::warn!(%node, "two running machines have the same node identity: rejecting the one with the cloned card");
    match which {
        CopiedCard::Newcomer => Err(copy),
        CopiedCard::First => {
            inner.sessions.end(node, copy);
            Ok(())
        }
    }
}

/// Keeps what a node's board says of itself: the public half of its key pair (boards that joined with an older release tell it only
/// here), and its machine's start. The session is the node's, so it can speak for no other. Gives the number in Raft that the board
/// must give up, because its card was set back and doesn't know what was voted under it. Its copies of volumes are outdated then, too.
pub(super) async fn learn(
    inner: &ManagerContext,
    node: &NodeId,
    card_history: &CardHistory,
    hello: &proto::Hello,
) -> Result<Option<u64>, Status> {
    const MAX_LENGTH: usize = 128;
    let public = Some(&hello.board_public).filter(|public| (1..=MAX_LENGTH).contains(&public.len()));
    commit(inner, |view| {
        let mut transaction = Transaction::new();
        let Some(known) = view.node(node) else {
            return (transaction, None);
        };
        let missed = known
            .membership
            .start
            .as_ref()
            .is_some_and(|last| has_missed(card_history, last));
        // With an open store it votes already.
        let set_back = known.membership.raft_id.filter(|_| {
            missed && hello.raft_id == 0 && others_are_majority(&inner.store.status().borrow(), node)
        });
        let mut next = (**known).clone();
        next.membership.board_public = public.or(known.membership.board_public.as_ref()).cloned();
        if missed {
            // Raft would notice only at the next commit that the copy lacks entries.
            next.membership.end_standby();
        }
        // One that tells no start keeps the last: without any it would be a board that joins, and may bring containers.
        if set_back.is_none() && !start_of(card_history).is_empty() {
            next.membership.start = Some(start_of(card_history).to_owned());
        }
        if next != **known {
            transaction.update(next);
        }
        for volume in view.volumes().filter(|_| missed) {
            let Some(next) = volume.with_older_card(node, start_of(card_history), inner.clock.now()) else {
                continue;
            };
            tracing::warn!(%node, volume = next.spec.name, "the board's card is an older clone: its copy of this volume is outdated");
            transaction.update(next);
        }
        (transaction, set_back)
    })
    .await
}

/// Admits only members, and only from the board that joined. A rejected node gives up its containers, so a possibly partitioned leader
/// first confirms with the other managers: another leader may have admitted the node. `certified_at` is when its certificate was
/// issued.
pub(super) async fn admit(
    store: &Store,
    node: &NodeId,
    board: &str,
    certified_at: Option<Timestamp>,
) -> Result<(), Status> {
    if check(&store.view(), node, board, certified_at).is_ok() {
        return Ok(());
    }
    let view = store.read().await;
    let view = view.map_err(|error| Status::unavailable(error.to_string()))?;
    check(&view, node, board, certified_at)
}

fn check(view: &View, node: &NodeId, board: &str, certified_at: Option<Timestamp>) -> Result<(), Status> {
    let known = view
        .node(node)
        .ok_or_else(|| unknown(view, node, board, certified_at))?;
    if !known.membership.board.is_empty() && known.membership.board != board {
        return Err(Status::failed_precondition(
            "another board joined with this card, which was cloned or moved here: this board needs its own identity",
        ));
    }
    Ok(())
}

/// The error for a member that the store does not know. Either it was removed or its board has rejoined, or it joined after the state
/// that this store was restored to. A node that is told it was removed gives up its containers.
///
/// Its certificate alone does not admit it: a node removed after that state has one too.
fn unknown(view: &View, node: &NodeId, board: &str, certified_at: Option<Timestamp>) -> Status {
    let is_removed = view
        .cluster_keys()
        .is_some_and(|keys| keys.barred.contains_key(node));
    // An earlier node of this board that a backup brought back is older than the certificate.
    let is_newer =
        |other: &Node| certified_at.is_none_or(|certified_at| certified_at <= other.meta.created_at);
    let has_joined_again = !board.is_empty()
        && view
            .nodes()
            .any(|other| other.membership.board == board && is_newer(other));
    match is_removed || has_joined_again {
        true => Status::not_found(
            "this node was removed from the cluster: leave it (docker swarm leave) to join again",
        ),
        false => Status::unavailable(
            "the managers were restored from a backup that predates this node, so they don't know it. Its tasks keep running. To \
             join again, without its containers, leave first (docker swarm leave --force)",
        ),
    }
}

/// Refuses a session to a node whose protocol is too far from the leader's, as it could misread assignments.
///
/// The node's containers keep running, and it retries every few seconds. Each attempt counts as a heartbeat, so its tasks are not replaced and
/// its replicated volumes don't fail over.
pub(super) async fn check_protocol(
    inner: &ManagerContext,
    node: &NodeId,
    description: &NodeDescription,
    address: SocketAddr,
) -> Result<(), Status> {
    let Some(mismatch) = description.protocol().mismatch(Protocol::CURRENT) else {
        return Ok(());
    };
    // `bramble update` needs the node's version and address.
    record(inner, node, description, address).await?;
    // `not_found` and `failed_precondition` would make the node give up its containers or its identity.
    let refusal = Status::unavailable(mismatch.text());
    inner.reported.note_refused_session(node, address, mismatch);
    Err(refusal)
}

/// True if a majority of managers answers without this node. Only then can it get a new number in Raft.
fn others_are_majority(status: &RaftStatus, node: &NodeId) -> bool {
    let voters = || status.members.iter().filter(|member| member.voter);
    let others = voters().filter(|member| member.reachable && member.node != *node);
    others.count() * 2 > voters().count()
}

pub(super) fn description(bytes: &[u8]) -> Result<NodeDescription, Status> {
    serde_json::from_slice(bytes)
        .map_err(|error| Status::invalid_argument(format!("invalid node description: {error}")))
}

/// Notes how far the node's clock is from ours.
pub(super) fn note_time(inner: &ManagerContext, node: &NodeId, millisecond: i64) {
    if let Ok(time) = Timestamp::from_millisecond(millisecond) {
        inner.reported.note_time(node, time);
    }
}

/// The ailment for which the node is to get no new tasks.
pub(super) fn unfit(bytes: &[u8]) -> Result<Option<Unfit>, Status> {
    if bytes.is_empty() {
        return Ok(None);
    }
    let unfit: Unfit = serde_json::from_slice(bytes)
        .map_err(|error| Status::invalid_argument(format!("a node's ailment: {error}")))?;
    let text = unfit.text.chars().take(MAX_TEXT).collect();
    Ok(Some(Unfit { text, ..unfit }))
}

/// Reads the desired states of a node's tasks as the node knows them.
pub(super) fn known(bytes: &[u8]) -> Result<BTreeMap<TaskId, TaskState>, Status> {
    if bytes.is_empty() {
        return Ok(BTreeMap::new());
    }
    serde_json::from_slice(bytes)
        .map_err(|error| Status::invalid_argument(format!("invalid list of known tasks: {error}")))
}

/// Records the changes to a node; usually there are none.
pub(super) async fn record(
    inner: &ManagerContext,
    node: &NodeId,
    description: &NodeDescription,
    address: SocketAddr,
) -> Result<(), Status> {
    let is_there = commit(inner, |view| {
        let mut transaction = Transaction::new();
        let Some(known) = view.node(node) else {
            return (transaction, false);
        };
        let mut next = Node {
            description: NodeDescription {
                tls_info: description
                    .tls_info
                    .clone()
                    .or_else(|| known.description.tls_info.clone()),
                ..description.clone()
            },
            ..(**known).clone()
        };
        if description.witness {
            next.spec.availability = Availability::Drain;
        } else if known.description.witness {
            next.spec.availability = Availability::Active;
        }
        next.membership.address = Some(address);
        next.status.addr = Some(address.ip().to_string());

        next.note_former_name(&known.description.hostname);
        let name = &description.hostname;
        for other in view
            .nodes()
            .filter(|other| other.id != *node && other.is_called(name))
        {
            let mut released = Node::clone(other);
            released
                .former_names
                .retain(|former| !former.eq_ignore_ascii_case(name));
            if released != **other {
                transaction.update(released);
            }
        }

        if next == **known {
            return (transaction, true);
        }
        next.meta.updated_at = inner.clock.now();
        if next.description.lan != known.description.lan {
            next.lan_since = Some(next.meta.updated_at);
            next.former_subnets = controlapi::conditions::former_subnets(known, &next);
        }
        transaction.update(next);
        (transaction, true)
    })
    .await?;
    is_there
        .then_some(())
        .ok_or_else(|| Status::not_found("this node was removed"))
}

/// Records each new description of a node. A node sends it only once, so a failed commit is retried. Ends when the node is removed.
pub(super) async fn record_changes(
    inner: &ManagerContext,
    node: &NodeId,
    address: SocketAddr,
    mut descriptions: watch::Receiver<NodeDescription>,
) -> Status {
    while descriptions.changed().await.is_ok() {
        loop {
            let newest = descriptions.borrow_and_update().clone();
            match record(inner, node, &newest, address).await {
                Ok(()) => break,
                Err(removed) if removed.code() == Code::NotFound => return removed,
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }
    Status::ok("ended by the node")
}

/// Commits what `decide` makes of the newest view here.
async fn commit<T>(
    inner: &ManagerContext,
    mut decide: impl FnMut(&View) -> (Transaction, T),
) -> Result<T, Status> {
    let committed = inner.commit_decided(inner.store.view(), None, |view| Ok(decide(view)));
    // Other status codes would make the node give up its containers or its identity.
    committed
        .await
        .map_err(|refusal| Status::unavailable(refusal.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Cluster, Meta};
    use store::MemberInfo;

    /// A store that is given up while the quorum needs it would end the cluster for good.
    #[test]
    fn a_manager_that_the_quorum_needs_keeps_its_store() {
        let needed = |answer: &[bool]| {
            let member = |(id, reachable): (u64, &bool)| MemberInfo {
                id,
                node: format!("n{id}").into(),
                address: String::new(),
                voter: true,
                reachable: *reachable,
                caught_up: true,
            };
            let status = RaftStatus {
                members: (1..).zip(answer).map(member).collect(),
                ..RaftStatus::default()
            };
            !others_are_majority(&status, &"n1".into())
        };
        let rows: [(&[bool], bool); 4] = [
            (&[true, true], true),
            (&[true, true, true], false),
            (&[true, true, false], true),
            (&[false, true, true], false),
        ];
        for (answer, expected) in rows {
            assert_eq!(needed(answer), expected, "{answer:?}");
        }
    }

    #[test]
    fn only_a_node_that_was_removed_gives_up_its_containers() {
        let mut cluster = Cluster::default();
        let keys = cluster.keys.get_or_insert_default();
        keys.barred.insert("removed".into(), Timestamp::default());
        let at = |second| Timestamp::from_second(second).ok();
        let mut anew = Node {
            id: "anew".into(),
            meta: Meta::new(at(100).unwrap()),
            ..Node::default()
        };
        anew.membership.board = "b1".to_owned();
        let of_older_release = Node {
            id: "old".into(),
            ..Node::default()
        };
        let mut all = Transaction::new();
        all.create(cluster).create(anew).create(of_older_release);
        let view = View::default().apply(1, &all).unwrap();
        for (node, board, certified_at, expected) in [
            (
                "since the backup, of an older release",
                "",
                None,
                Code::Unavailable,
            ),
            ("removed", "b2", at(200), Code::NotFound),
            ("before", "b1", at(50), Code::NotFound),
            ("before, of an older release", "b1", None, Code::NotFound),
            ("since the backup", "b2", at(200), Code::Unavailable),
            ("again since the backup", "b1", at(200), Code::Unavailable),
        ] {
            let refused = check(&view, &node.into(), board, certified_at).unwrap_err();
            assert_eq!(refused.code(), expected, "{node}");
        }
    }
}

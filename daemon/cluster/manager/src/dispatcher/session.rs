//! A node's session with the leader.

use super::arrivals::{self, Turn};
use super::confirmation::confirmation;
use super::incoming::Heartbeat;
use super::registration::{self, note_time, record, unfit};
use super::sessions::{Out, QUEUE};
use super::{incoming, network_sync, outgoing};
use crate::callers::listening;
use crate::reported_state::RaftReport;
use crate::{Manager, ManagerContext};
use futures::stream::{Stream, StreamExt as _, iter};
use model::{NodeDescription, NodeId, TaskId, TaskState, Timestamp};
use rpc::proto::{CardHistory, FromLeader, FromNode, from_leader, from_node};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

/// Opens a session of a node, whose certificate is from that time: reads Hello, checks it, and leaves a task behind that serves it.
pub(super) async fn open(
    manager: Manager,
    (node, certified_at): (NodeId, Option<Timestamp>),
    from: SocketAddr,
    mut incoming: Streaming<FromNode>,
) -> Result<impl Stream<Item = Result<FromLeader, Status>> + Send, Status> {
    let first = tokio::time::timeout(Duration::from_secs(5), incoming.message()).await;
    let said = match first.map_err(|_| Status::deadline_exceeded("timed out waiting for Hello"))?? {
        Some(FromNode {
            message: Some(from_node::Message::Hello(hello)),
        }) => hello,
        _ => {
            return Err(Status::invalid_argument(
                "the first message of a session must be Hello",
            ));
        }
    };
    let description = registration::description(&said.description)?;
    let known = registration::known(&said.known)?;
    let inner = manager.inner.clone();
    note_time(&inner, &node, said.time_ms);
    registration::admit(&inner.store, &node, &said.board, certified_at).await?;
    // This board calls itself by loopback.
    let own = (node == inner.me).then(|| *inner.address.borrow());
    let address = own.map_or_else(|| listening(&said.listen, from), Ok)?;
    // Before the commits below, which a slow card delays.
    inner.reported.note_hello(&inner.store.view(), &node, address);
    let turn = arrivals::turn(&inner, &node).await?;
    registration::check_protocol(&inner, &node, &description, address).await?;
    let card_history = said.card_history.clone().unwrap_or_default();
    registration::resolve_copied_card(&inner, &node, &card_history).await?;
    let set_back = registration::learn(&inner, &node, &card_history, &said).await?;
    record(&inner, &node, &description, address).await?;

    let unfit = unfit(&said.unfit)?;
    let (out, stream) = mpsc::channel(QUEUE);
    let raft_report = RaftReport {
        address,
        raft_id: Some(said.raft_id).filter(|id| *id != 0),
        lost: Some(said.lost).filter(|id| *id != 0),
    };
    let span = tracing::info_span!("session", %node);
    let before = Registration {
        turn,
        is_own: own.is_some() && from.ip().to_canonical().is_loopback(),
        card_history,
        set_back,
        known,
        takes_changes: said.takes_changes,
        pace: rpc::Pace {
            is_slow: said.is_slow,
        },
    };
    let served = serve(manager, node, (raft_report, unfit), before, incoming, out);
    let task = tracing::Instrument::instrument(served, span);
    tokio::spawn(task);
    let parts = ReceiverStream::new(stream).flat_map(|message| iter(in_parts(message)));
    Ok(parts.then(flush_before_part))
}

/// tonic collects messages in its buffer until the stream is pending.
async fn flush_before_part(message: Result<FromLeader, Status>) -> Result<FromLeader, Status> {
    let content = message.as_ref().ok().and_then(|message| message.message.as_ref());
    if matches!(content, Some(from_leader::Message::Part(_))) {
        tokio::task::yield_now().await;
    }
    message
}

/// Splits a message that is too long to be sent whole.
fn in_parts(
    message: Result<FromLeader, Status>,
) -> Box<dyn Iterator<Item = Result<FromLeader, Status>> + Send> {
    match message {
        Ok(message) => Box::new(rpc::parts::split(message).map(Ok)),
        error => Box::new(std::iter::once(error)),
    }
}

/// What is known of a node at the start of its session.
struct Registration {
    turn: Turn,
    /// True if the node is this daemon's own.
    is_own: bool,
    /// The machines that its card is and was in.
    card_history: CardHistory,
    /// The Raft ID whose store the node must discard.
    set_back: Option<u64>,
    /// The desired states of its tasks, as they were sent last.
    known: BTreeMap<TaskId, TaskState>,
    /// It understands changes of networks.
    takes_changes: bool,
    /// The pace at which it expects heartbeats.
    pace: rpc::Pace,
}

async fn serve(
    manager: Manager,
    node: NodeId,
    heartbeat: Heartbeat,
    before: Registration,
    incoming: Streaming<FromNode>,
    out: Out,
) {
    let inner = manager.inner.clone();
    let known = heartbeat.0.address;
    let handle = inner.sessions.register(&node, before.card_history, out.clone());
    // Ends the subscriptions of the session that this one replaces.
    inner.logs.session_ended(&node);
    inner.reported.take_inventory(&node, None);
    inner.reported.assume_restart(&node);
    inner
        .reported
        .note_heartbeat(&node, heartbeat.0, heartbeat.1.as_ref());
    let (map_session, acknowledged) = inner.network_states.open(&node, Instant::now());
    let feed = inner.feed.subscribe(&node);
    let confirmed = confirmation(&inner);
    let (sender, descriptions) = watch::channel(NodeDescription::default());
    let pace = if before.is_own {
        rpc::Pace::SLOW
    } else {
        before.pace
    };
    let turn = before.turn.end_when_served(acknowledged.clone());
    tracing::info!("session started");
    let ended = tokio::select! {
        ended = incoming::run(&inner, &node, &handle, heartbeat, &sender, incoming) => ended,
        ended = registration::record_changes(&inner, &node, known, descriptions) => ended,
        ended = outgoing::run(&inner, &feed, (before.known, before.set_back, before.is_own), &out, confirmed.clone()) => ended,
        ended = outgoing::heartbeats(&inner, &node, pace, &out) => ended,
        ended = turn => ended,
        ended = network_sync::run(&inner, &feed, &out, (map_session, acknowledged), before.takes_changes, confirmed) => ended,
        () = readdressed(&inner, &node, known) => Status::aborted("this board's address has changed"),
        ended = handle.ended() => ended,
        () = inner.epoch_over() => deposed(),
    };
    tracing::info!(why = ended.message(), "session ended");
    // The node may be gone already.
    let _ = out.try_send(Err(ended));
    inner.network_states.close(&node, map_session, Instant::now());
    if inner.sessions.unregister(&node, &handle) {
        inner.logs.session_ended(&node);
        inner.reported.session_ended(&node);
    }
}

/// The end of the sessions of a manager that has lost its leadership.
pub(super) fn deposed() -> Status {
    Status::unavailable("this manager is no longer the leader")
}

/// Completes if the node is this board and its address no longer matches the recorded one.
async fn readdressed(inner: &ManagerContext, node: &NodeId, known: SocketAddr) {
    let mut address = inner.address.clone();
    if *node != inner.me || address.wait_for(|address| *address != known).await.is_err() {
        std::future::pending().await
    }
}

//! Network maps that nodes were sent, and those that they have applied.
//!
//! A node has one network map on its way at a time: what changes meanwhile is sent once it has acknowledged that, or has not for
//! [`TIMEOUT`]. So a slow node gets fewer and larger steps, and a manager knows at any time which tasks a node may
//! still send new connections to. The end of a task is sent to its node only once no node does any more. Of a node that has lost
//! its session, or has not found a new leader yet, that is not known: its kernel goes on sending wherever it did. A node that is away
//! or behind for longer than [`drain_timeout`] delays no more tasks.

use super::network_map::NodeMap;
use model::{NodeId, Task};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The longest wait for a node before its next map is sent, an HTTP-01 challenge is checked, or a standalone container stops.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);
/// Long enough for a daemon to restart on a slow card. A replacement starts anyway after [`plan::STOP_TIMEOUT`], so this leaves the task
/// its time to stop.
const RESTART_TIMEOUT: Duration = Duration::from_secs(30);

/// The longest that the end of a task waits for other nodes.
pub(super) fn drain_timeout(task: &Task) -> Duration {
    match task.origin.standalone {
        // No other task takes its connections, and `docker stop` is waiting.
        Some(_) => TIMEOUT,
        None => RESTART_TIMEOUT,
    }
}

/// The network states of all nodes that have a session.
#[derive(Default)]
pub struct NetworkStates {
    inner: Mutex<Inner>,
    changed: watch::Sender<u64>,
}

#[derive(Default)]
struct Inner {
    /// Numbers count up for as long as this manager runs.
    number: u64,
    states: BTreeMap<NodeId, NetworkState>,
    /// Nodes without a session, since when.
    away: BTreeMap<NodeId, Instant>,
}

/// The network maps of one node.
#[derive(Debug)]
struct NetworkState {
    /// The session that it belongs to.
    session: u64,
    /// Sent last, with its number.
    sent: Option<(Arc<NodeMap>, u64)>,
    /// Acknowledged last.
    applied: Option<Arc<NodeMap>>,
    /// Takes the number of that map.
    acknowledged: watch::Sender<u64>,
    /// Since when the node owes an acknowledgement, or was away before this session.
    behind_since: Option<Instant>,
}

impl NetworkStates {
    /// Tells whenever a node acknowledged something, or is gone.
    pub(super) fn changes(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// This manager has just become the leader of these nodes: none of them has found it yet.
    pub(crate) fn mark_away(&self, nodes: impl Iterator<Item = NodeId>, now: Instant) {
        let mut inner = self.inner.lock();
        let new = nodes.filter(|id| !inner.states.contains_key(id));
        inner.away = new.map(|id| (id, now)).collect();
    }

    /// Begins a session: its node has applied nothing of it yet. Returns the session's number, and the numbers of the maps that it acknowledges.
    pub(super) fn open(&self, node: &NodeId, now: Instant) -> (u64, watch::Receiver<u64>) {
        let (acknowledged, acknowledgements) = watch::channel(0);
        let mut inner = self.inner.lock();
        inner.number += 1;
        let session = inner.number;
        let state = NetworkState {
            session,
            sent: None,
            applied: None,
            acknowledged,
            behind_since: Some(inner.away.remove(node).unwrap_or(now)),
        };
        inner.states.insert(node.clone(), state);
        (session, acknowledgements)
    }

    /// Ends the node's session.
    pub(super) fn close(&self, node: &NodeId, session: u64, now: Instant) {
        let mut inner = self.inner.lock();
        if inner
            .states
            .get(node)
            .is_some_and(|state| state.session == session)
        {
            inner.states.remove(node);
            inner.away.insert(node.clone(), now);
        }
        drop(inner);
        self.changed.send_modify(|count| *count += 1);
    }

    /// Notes that a map is about to be sent, and returns its number.
    pub(super) fn send(&self, node: &NodeId, session: u64, map: Arc<NodeMap>, now: Instant) -> u64 {
        let mut inner = self.inner.lock();
        let Inner { number, states, .. } = &mut *inner;
        *number += 1;
        if let Some(state) = states.get_mut(node).filter(|state| state.session == session) {
            state.sent = Some((map, *number));
            state.behind_since.get_or_insert(now);
        }
        *number
    }

    /// Notes that a node has applied a map.
    pub(super) fn acknowledge(&self, node: &NodeId, number: u64) {
        if let Some(state) = self.inner.lock().states.get_mut(node) {
            state.acknowledge(number);
        }
        self.changed.send_modify(|count| *count += 1);
    }

    /// Waits until every node with a session has applied a map with this HTTP-01 challenge, and no node is about to open a session.
    pub(crate) async fn answer_challenge(&self, token: &str) {
        let mut changes = self.changes();
        while !self.all_have_challenge(token, Instant::now()) {
            // The time for which a node is expected ends without a change.
            let _ = tokio::time::timeout(TIMEOUT / 5, changes.changed()).await;
        }
    }

    fn all_have_challenge(&self, token: &str, now: Instant) -> bool {
        let inner = self.inner.lock();
        let has_it =
            |state: &NetworkState| state.applied.as_ref().is_some_and(|map| map.has_challenge(token));
        inner.away.values().all(|since| *since + TIMEOUT <= now) && inner.states.values().all(has_it)
    }

    /// If a node may still send new connections to the task, the end of the wait for that node. Nodes that are gone are not waited for.
    pub(super) fn reached_until(
        &self,
        task: &Task,
        is_gone: &dyn Fn(&NodeId) -> bool,
        now: Instant,
    ) -> Option<Instant> {
        let wait_for = |id: &NodeId, since: Instant| {
            Some(since + drain_timeout(task)).filter(|until| *until > now && !is_gone(id))
        };
        let mut inner = self.inner.lock();
        // After an election thousands of nodes may be away, so the search ends at the first.
        if let Some(until) = inner.away.iter().find_map(|(id, since)| wait_for(id, *since)) {
            return Some(until);
        }
        inner.away.retain(|_, since| *since + RESTART_TIMEOUT > now);
        let mut reaching = inner.states.iter().filter(|(_, state)| state.reaches(task));
        reaching.find_map(|(id, state)| wait_for(id, state.behind_since.unwrap_or(now)))
    }
}

impl NetworkState {
    fn acknowledge(&mut self, number: u64) {
        if let Some((sent, _)) = self.sent.as_ref().filter(|(_, sent)| *sent == number) {
            self.applied = Some(sent.clone());
            self.behind_since = None;
            self.acknowledged.send_replace(number);
        }
    }

    /// A map on its way may be in effect already, and the one that it replaces may be still. Before the first acknowledgement
    /// nobody knows which is: a session or a leader before this one may have sent it.
    fn reaches(&self, task: &Task) -> bool {
        let (Some((sent, _)), Some(applied)) = (&self.sent, &self.applied) else {
            return true;
        };
        applied.accepts_connections(task) || !Arc::ptr_eq(sent, applied) && sent.accepts_connections(task)
    }
}

#[cfg(test)]
mod tests;

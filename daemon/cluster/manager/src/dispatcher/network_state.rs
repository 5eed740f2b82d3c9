//! Network maps that nodes were sent, and those that they have applied.
//!
//! A node has one network map on its way at a time: what changes meanwhile is sent once it has acknowledged that, or has not for
//! [`TIMEOUT`]. So a slow node gets fewer and larger steps, and a manager knows at any time which tasks a node may
//! still send new connections to. The end of a task is sent to its node only once no node does any more. Of a node that has lost
//! its session, or has not found a new leader yet, that is not known: for [`TIMEOUT`] it may send wherever it did.

use model::network_map::NetworkMap;
use model::{NodeId, TaskId};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The longest wait for a node.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);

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
    /// Sent last, and when.
    sent: Option<(Arc<NetworkMap>, Instant)>,
    /// Acknowledged last.
    applied: Option<Arc<NetworkMap>>,
}

/// The next step for a node.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Update {
    /// To be sent now.
    pub send: Option<Arc<NetworkMap>>,
    /// The one that was sent before it in this session.
    pub before: Option<Arc<NetworkMap>>,
    /// Look again then, though nothing has changed.
    pub look_again: Option<Instant>,
}

impl NetworkStates {
    /// Tells whenever a node acknowledged something, or is gone.
    pub(super) fn changes(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// This manager has just become the leader of these nodes: none of them has found it yet.
    pub(crate) fn expect(&self, nodes: impl Iterator<Item = NodeId>, now: Instant) {
        let mut inner = self.inner.lock();
        let new = nodes.filter(|id| !inner.states.contains_key(id));
        inner.away = new.map(|id| (id, now)).collect();
    }

    /// Begins a session: its node has applied nothing of it yet. Returns the session's number.
    pub(super) fn open(&self, node: &NodeId) -> u64 {
        let mut inner = self.inner.lock();
        inner.number += 1;
        let session = inner.number;
        let state = NetworkState {
            session,
            sent: None,
            applied: None,
        };
        inner.states.insert(node.clone(), state);
        inner.away.remove(node);
        session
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

    /// Decides what to send to a node that is to have `network_map` now.
    pub(super) fn update(
        &self,
        node: &NodeId,
        session: u64,
        network_map: NetworkMap,
        now: Instant,
    ) -> Update {
        let mut inner = self.inner.lock();
        let Inner { number, states, .. } = &mut *inner;
        match states.get_mut(node).filter(|state| state.session == session) {
            Some(state) => state.update(network_map, number, now),
            None => Update::default(),
        }
    }

    /// Notes that a node has applied a map.
    pub(super) fn acknowledge(&self, node: &NodeId, number: u64) {
        if let Some(state) = self.inner.lock().states.get_mut(node) {
            state.acknowledge(number);
        }
        self.changed.send_modify(|count| *count += 1);
    }

    /// True if a node may still send new connections to the task. Those that are gone for good are not waited for.
    pub(super) fn reaches(&self, task: &TaskId, gone: &BTreeSet<NodeId>, now: Instant) -> bool {
        let mut inner = self.inner.lock();
        inner.away.retain(|_, since| *since + TIMEOUT > now);
        let away = inner.away.keys().any(|id| !gone.contains(id));
        let mut states = inner.states.iter().filter(|(id, _)| !gone.contains(*id));
        away || states.any(|(_, state)| state.reaches(task))
    }
}

impl NetworkState {
    fn update(&mut self, mut network_map: NetworkMap, number: &mut u64, now: Instant) -> Update {
        if let Some((sent, at)) = &self.sent {
            network_map.number = sent.number;
            if network_map == **sent {
                return Update::default();
            }
            let until = *at + TIMEOUT;
            if self.is_on_its_way() && until > now {
                return Update {
                    look_again: Some(until),
                    ..Update::default()
                };
            }
        }
        *number += 1;
        network_map.number = *number;
        let network_map = Arc::new(network_map);
        let before = self.sent.replace((network_map.clone(), now));
        Update {
            send: Some(network_map),
            before: before.map(|(before, _)| before),
            look_again: None,
        }
    }

    fn acknowledge(&mut self, number: u64) {
        if let Some((sent, _)) = self.sent.as_ref().filter(|(sent, _)| sent.number == number) {
            self.applied = Some(sent.clone());
        }
    }

    fn is_on_its_way(&self) -> bool {
        let applied = self.applied.as_ref().map(|network_map| network_map.number);
        self.sent
            .as_ref()
            .is_some_and(|(sent, _)| Some(sent.number) != applied)
    }

    /// A map on its way may be in effect already, and the one that it replaces may be still. Before the first acknowledgement
    /// nobody knows which is: a session or a leader before this one may have sent it.
    fn reaches(&self, task: &TaskId) -> bool {
        if self.applied.is_none() {
            return true;
        }
        let sent = self.sent.as_ref().map(|(sent, _)| sent);
        [sent, self.applied.as_ref()]
            .into_iter()
            .flatten()
            .any(|network_map| accepts_connections(network_map, task))
    }
}

/// True if new connections may go to the task.
fn accepts_connections(network_map: &NetworkMap, task: &TaskId) -> bool {
    let networks = network_map.networks.iter().chain(&network_map.lans);
    networks
        .flat_map(|network| &network.endpoints)
        .any(|endpoint| endpoint.accepts_connections && endpoint.task == *task)
}

#[cfg(test)]
mod tests;

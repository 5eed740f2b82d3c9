//! Decides whether a board is lost before it has missed three heartbeats. In every doubt, the heartbeats decide.
//!
//! | silence may also come from | therefore |
//! |---|---|
//! | the leader's own link | a witness has to find the board silent, too |
//! | Wi-Fi, a router or a VPN | the board and the witness are wired to one subnet |
//! | a firewall | the board has answered a probe before |
//! | a switch that restarts, or a stall of the leader | the witness has been heard without a gap since before the silence, and most boards answer |
//! | new addresses for all boards | no address has changed since the silence began |
//! | a network that its user knows to be unsteady | the heartbeat period is the default |
//! | a busy leader of a large cluster | at the slow pace, every witness has gaps |

use super::{HEARTBEAT_PERIOD, Inner, ReportedState, heartbeat_period, session_pace};
use model::{Node, NodeId, NodeState};
use rand::seq::IteratorRandom as _;
use rpc::Probed;
use state::View;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A node that is not heard for this long has a gap in its contact. No board is lost after a shorter silence.
const GAP: Duration = Duration::from_secs(2);
/// An election that ends later than this after the previous leader's last message may have waited for the network.
const PROMPT_ELECTION: Duration = Duration::from_secs(4);

/// The leader's contact with the nodes, across their sessions.
#[derive(Default)]
pub(super) struct Contacts {
    nodes: HashMap<NodeId, Contact>,
    /// When a node last called from a new address.
    readdressed: Option<Instant>,
}

struct Contact {
    /// The node's last sign of life.
    last: Instant,
    /// The first one after its last gap.
    since: Instant,
    /// True if a probe has ended since the node fell silent.
    is_probed: bool,
    /// The address at which its kernel has answered a probe.
    answered_at: Option<SocketAddr>,
}

impl Contact {
    fn new(since: Instant, last: Instant) -> Self {
        Self {
            last,
            since,
            is_probed: false,
            answered_at: None,
        }
    }

    fn has_answered(&self, node: &Node) -> bool {
        self.answered_at.is_some() && self.answered_at == node.membership.address
    }
}

impl Contacts {
    /// Notes a sign of life.
    pub fn note(&mut self, id: &NodeId) {
        let now = Instant::now();
        let contact = self.nodes.entry(id.clone()).or_insert(Contact::new(now, now));
        if contact.last.elapsed() >= GAP {
            contact.since = now;
        }
        (contact.last, contact.is_probed) = (now, false);
    }

    /// Forgets nodes that were removed.
    pub fn retain(&mut self, view: &View) {
        self.nodes.retain(|id, _| view.node(id).is_some());
    }
}

impl ReportedState {
    /// Lets a new leader judge its predecessor, whose last message came at `heard_at`. A prompt election shows that the network has worked
    /// since, so nodes that reconnect at once have no gap.
    pub fn inherit_contacts(&self, view: &View, previous: &NodeId, heard_at: Instant) {
        if heard_at.elapsed() > PROMPT_ELECTION {
            return;
        }
        let mut inner = self.inner.lock();
        for node in view.nodes() {
            let mut contact = Contact::new(heard_at, Instant::now());
            if node.id == *previous {
                // All nodes had sessions with it, so no firewall hides it.
                (contact.last, contact.answered_at) = (heard_at, node.membership.address);
            }
            inner.contacts.nodes.entry(node.id.clone()).or_insert(contact);
        }
    }

    /// Notes that a node asks for a session, and listens at `address`.
    pub fn note_hello(&self, view: &View, id: &NodeId, address: SocketAddr) {
        let known = view.node(id).and_then(|node| node.membership.address);
        let contacts = &mut self.inner.lock().contacts;
        contacts.note(id);
        if known.is_some_and(|known| known != address) {
            contacts.readdressed = Some(Instant::now());
        }
    }

    /// Wired nodes that have not answered a probe at their address yet.
    pub fn never_answered(&self, view: &View) -> Vec<NodeId> {
        let contacts = &self.inner.lock().contacts.nodes;
        let wired = view
            .nodes()
            .filter(|node| node.description.wired_subnet.is_some());
        let untried = wired.filter(|node| contacts.get(&node.id).is_some_and(|one| !one.has_answered(node)));
        untried.map(|node| node.id.clone()).collect()
    }

    /// Notes what a node's board answered to a probe at `address`.
    pub fn probed(&self, id: &NodeId, address: SocketAddr, probed: Probed) {
        let mut inner = self.inner.lock();
        let (is_heard, silence) = (inner.is_heard(id), inner.silence());
        if let Some(contact) = inner.contacts.nodes.get_mut(id) {
            contact.is_probed = contact.last.elapsed() >= silence;
            if probed != Probed::Silent {
                contact.answered_at = Some(address);
            }
        }
        let was_reachable = inner.reports.nodes.get(id).map(|report| !report.unreachable);
        let Some(was_reachable) = was_reachable.filter(|_| !is_heard) else {
            return;
        };
        let answers = probed.is_reachable(was_reachable);
        if answers != was_reachable
            && let Some(report) = Arc::make_mut(&mut inner.reports).nodes.get_mut(id)
        {
            report.unreachable = !answers;
            drop(inner);
            tracing::info!(node = %id, answers, "probed an unresponsive node");
            self.touch();
        }
    }

    /// A node that can confirm the loss of this one. It is chosen at random, so that one stalled witness holds nothing up.
    pub fn choose_witness(&self, view: &View, id: &NodeId) -> Option<NodeId> {
        let inner = self.inner.lock();
        let (suspect, since) = inner.suspect(view, id)?;
        let witnesses = view
            .nodes()
            .filter(|node| inner.is_witness(view, node, suspect, since));
        witnesses.choose(&mut rand::rng()).map(|node| node.id.clone())
    }

    /// Marks a node as down whose silence a witness has confirmed, unless there is a doubt.
    pub fn confirm_loss(&self, view: &View, id: &NodeId, witness: &NodeId) {
        let now = self.clock.now();
        let mut inner = self.inner.lock();
        let Some(((suspect, since), witness)) = inner.suspect(view, id).zip(view.node(witness)) else {
            return;
        };
        if since.elapsed() < GAP || !inner.is_witness(view, witness, suspect, since) || !inner.most_answer() {
            return;
        }
        let witness = &witness.description.hostname;
        if let Some(report) = Arc::make_mut(&mut inner.reports).nodes.get_mut(id) {
            (report.state, report.provisional, report.since) = (NodeState::Down, true, now);
            report.message = Some(format!("the board answers neither the leader nor {witness}"));
        }
        inner.raft_reports.remove(id);
        drop(inner);
        tracing::warn!(node = %id, witness, "node is down: a witness confirms its silence");
        self.touch();
    }
}

impl Inner {
    /// The time without a heartbeat after which a node is probed.
    fn silence(&self) -> Duration {
        session_pace(&self.pruned).silence()
    }

    /// True if the node has a session, and sends its heartbeats.
    fn is_heard(&self, id: &NodeId) -> bool {
        self.heard.get(id).is_some_and(|at| at.elapsed() < self.silence())
    }

    /// The node and its last sign of life, if a witness's word would make it down.
    fn suspect<'v>(&self, view: &'v View, id: &NodeId) -> Option<(&'v Node, Instant)> {
        let (node, report) = view.node(id).zip(self.reports.nodes.get(id))?;
        let contact = self.contacts.nodes.get(id)?;
        let is_suspect = report.unreachable
            && report.state != NodeState::Down
            && heartbeat_period(view) == HEARTBEAT_PERIOD
            && node.description.wired_subnet.is_some()
            && contact.has_answered(node)
            && self.contacts.readdressed.is_none_or(|at| at < contact.last);
        is_suspect.then_some((&**node, contact.last))
    }

    /// True if `node` can confirm that `suspect` has been silent since then.
    fn is_witness(&self, view: &View, node: &Node, suspect: &Node, since: Instant) -> bool {
        let contact = self.contacts.nodes.get(&node.id);
        node.id != suspect.id
            && self.reports.leader.as_ref() != Some(&node.id)
            && node.description.wired_subnet == suspect.description.wired_subnet
            && node.is_trusted_by(view.cluster().map(|cluster| &**cluster))
            && self.is_heard(&node.id)
            && contact.is_some_and(|contact| contact.since <= since)
    }

    /// True if most boards answer that have not missed their heartbeats. False while a silent board is yet to be probed: it may have lost
    /// power in the same moment, and its copies of volumes must not be opened then (`plan/src/volumes/last_writer.rs`).
    fn most_answer(&self) -> bool {
        let (mut all, mut silent) = (0, 0);
        for (id, report) in &self.reports.nodes {
            if report.state == NodeState::Down && !report.provisional {
                continue;
            }
            let contact = self.contacts.nodes.get(id);
            let is_unknown =
                contact.is_some_and(|one| !one.is_probed && one.last.elapsed() >= self.silence());
            if is_unknown && self.reports.leader.as_ref() != Some(id) {
                return false;
            }
            all += 1;
            silent += usize::from(report.unreachable);
        }
        2 * silent < all
    }
}

#[cfg(test)]
mod tests;

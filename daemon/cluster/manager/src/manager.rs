//! A manager of this board: made when its store opens, ended before it closes.

use crate::authors::Authors;
use crate::dispatcher::feed::Feed;
use crate::dispatcher::log_broker::LogBroker;
use crate::dispatcher::network_state::NetworkStates;
use crate::dispatcher::sessions::Sessions;
use crate::leader;
use crate::reported_state::ReportedState;
use crate::witnesses::Witnesses;
use controlapi::size_limits::Sizes;
use model::NodeId;
use pki::Clock;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use store::Store;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

/// A manager. Cheap to clone.
#[derive(Clone)]
pub struct Manager {
    pub(crate) inner: Arc<ManagerContext>,
}

impl Manager {
    /// Starts a manager's loops over a store that is open; they end with [`Manager::close`]. `address` is where others reach
    /// this board: its own session can't show that.
    pub fn start(store: Store, me: NodeId, address: watch::Receiver<SocketAddr>, clock: Clock) -> Self {
        let inner = Arc::new(ManagerContext {
            store,
            me,
            address,
            reported: ReportedState::new(clock.clone()),
            board_clocks: Default::default(),
            clock,
            arrivals: Default::default(),
            sessions: Sessions::default(),
            witnesses: Witnesses::default(),
            feed: Feed::default(),
            logs: LogBroker::default(),
            network_states: NetworkStates::default(),
            authors: Authors::default(),
            claims: tokio::sync::Mutex::default(),
            planned: watch::channel(0).0,
            sizes: tokio::sync::Mutex::default(),
            epoch: watch::Sender::default(),
            gave_up: watch::channel(None).0,
            tasks: TaskTracker::new(),
        });
        inner.tasks.spawn(leader::lead_whenever_elected(inner.clone()));
        Self { inner }
    }

    /// The store.
    pub fn store(&self) -> &Store {
        &self.inner.store
    }

    /// This node.
    pub fn node_id(&self) -> &NodeId {
        &self.inner.me
    }

    /// True while this node leads.
    pub fn leads(&self) -> bool {
        self.inner.store.status().borrow().is_leader
    }

    /// The milliseconds by which a node's clock is ahead of that of most nodes; 0 if that is not known, or this manager does not lead.
    pub fn clock_ahead(&self, node: &NodeId) -> i64 {
        self.inner.reported.ahead_ms(node)
    }

    /// The nodes that have no session with this manager, or have sent nothing for so long.
    pub fn silent_nodes(&self, time: Duration) -> Vec<NodeId> {
        self.inner.reported.silent(&self.inner.store.view(), time)
    }

    /// Counts a node without a session as down, without waiting for its heartbeats.
    pub fn give_up(&self, node: &NodeId) {
        self.inner.reported.give_up(node);
    }

    /// Ends everything, the store last.
    pub async fn close(&self) {
        self.inner.new_epoch();
        self.inner.store.close().await;
        self.inner.tasks.close();
        self.inner.tasks.wait().await;
    }
}

/// The parts of a manager that its loops, sessions and requests share.
pub(crate) struct ManagerContext {
    pub(crate) store: Store,
    pub(crate) me: NodeId,
    /// The address that others reach this board at.
    pub(crate) address: watch::Receiver<SocketAddr>,
    pub(crate) clock: Clock,
    pub(crate) board_clocks: crate::dispatcher::board_clocks::BoardClocks,
    pub(crate) reported: ReportedState,
    pub(crate) arrivals: crate::dispatcher::arrivals::Arrivals,
    pub(crate) sessions: Sessions,
    pub(crate) witnesses: Witnesses,
    pub(crate) feed: Feed,
    pub(crate) logs: LogBroker,
    pub(crate) network_states: NetworkStates,
    pub(crate) authors: Authors,
    /// Held from read to commit while subnets, VNIs, addresses or ports are allocated, so that the second of two concurrent requests
    /// for the same value is refused.
    pub(crate) claims: tokio::sync::Mutex<()>,
    /// The count of reports ([`ReportedState::changes`]) that the last plan was made from.
    pub(crate) planned: watch::Sender<u64>,
    /// The sizes of the store's objects.
    pub(crate) sizes: tokio::sync::Mutex<Sizes>,
    /// Changes when leadership begins or ends: what belongs to one epoch ends with it.
    pub(crate) epoch: watch::Sender<()>,
    /// The time at which this manager last gave up its lead by itself.
    pub(crate) gave_up: watch::Sender<Option<Instant>>,
    pub(crate) tasks: TaskTracker,
}

impl ManagerContext {
    pub(crate) fn new_epoch(&self) {
        self.epoch.send_replace(());
    }

    /// Ends when the epoch of this moment is over.
    pub(crate) fn epoch_over(&self) -> impl Future<Output = ()> + Send + 'static {
        let mut epoch = self.epoch.subscribe();
        epoch.mark_unchanged();
        async move {
            let _ = epoch.changed().await;
        }
    }
}

//! A manager of this board: made when its store opens, ended before it closes.

use crate::dispatcher::log_broker::LogBroker;
use crate::dispatcher::network_state::NetworkStates;
use crate::dispatcher::sessions::Sessions;
use crate::leader;
use crate::manager_context::ManagerContext;
use crate::reported_state::ReportedState;
use model::NodeId;
use pki::Clock;
use std::net::SocketAddr;
use std::sync::Arc;
use store::Store;
use tokio::sync::watch;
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
            clock,
            sessions: Sessions::default(),
            logs: LogBroker::default(),
            network_states: NetworkStates::default(),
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

    /// Ends everything, the store last.
    pub async fn close(&self) {
        self.inner.new_epoch();
        self.inner.store.close().await;
        self.inner.tasks.close();
        self.inner.tasks.wait().await;
    }
}

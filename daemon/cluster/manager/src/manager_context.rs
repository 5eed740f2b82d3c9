//! The parts of a manager that its loops, sessions and requests share.

use crate::dispatcher::log_broker::LogBroker;
use crate::dispatcher::network_state::NetworkStates;
use crate::dispatcher::sessions::Sessions;
use crate::reported_state::ReportedState;
use controlapi::size_limits::Sizes;
use model::NodeId;
use pki::Clock;
use std::net::SocketAddr;
use store::Store;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

/// The parts of a manager that its loops, sessions and requests share.
pub(crate) struct ManagerContext {
    pub(crate) store: Store,
    pub(crate) me: NodeId,
    /// The address that others reach this board at.
    pub(crate) address: watch::Receiver<SocketAddr>,
    pub(crate) clock: Clock,
    pub(crate) reported: ReportedState,
    pub(crate) sessions: Sessions,
    pub(crate) logs: LogBroker,
    pub(crate) network_states: NetworkStates,
    /// Held from looking to committing by whoever gives out what is only one's: subnets, VXLAN numbers, addresses, ports. So
    /// of two that ask for the same in one instant the second is refused.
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

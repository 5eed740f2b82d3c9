//! The DNS service by which boards announce themselves, and the handle of its responder.

use crate::Announcement;
use crate::cluster_name::ClusterName;
use crate::peers::{Peer, Peers};
use crate::responder::{Announced, Supervisor};
use mdns_sd::IfPredicate;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

/// Announces this board and finds others, until it is closed or dropped.
pub struct Discovery {
    peers: watch::Receiver<Arc<Vec<Peer>>>,
    duplicates: watch::Receiver<DuplicateAddresses>,
    announced: watch::Sender<Option<Announced>>,
    cluster_name: watch::Sender<Vec<ClusterName>>,
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

/// Addresses of boards with this board's own key: of it itself, and of one whose card is a copy of the one here.
pub type DuplicateAddresses = BTreeSet<IpAddr>;

/// The uses of mDNS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Only the host name and the cluster's name, which people use: the board neither announces nor browses `_bramble._tcp`.
    Names,
    /// Also finding other boards.
    NamesAndBoards,
}

impl Discovery {
    /// Starts to listen, where `chosen` says so of an interface's name and address; it is asked again when the board's `addresses` change.
    /// While another program has mDNS's port to itself, the board runs without mDNS.
    pub fn start(
        chosen: impl Fn(&str, IpAddr) -> bool + Send + Sync + 'static,
        addresses: watch::Receiver<Vec<IpAddr>>,
        me: String,
        scope: Scope,
    ) -> Self {
        let interfaces = IfPredicate::new(move |interface| chosen(&interface.name, interface.ip()));
        let (announced, cluster_name) = (watch::Sender::new(None), watch::Sender::new(Vec::new()));
        let supervisor = Supervisor {
            interfaces,
            addresses,
            me,
            scope,
            announced: announced.subscribe(),
            cluster_name: cluster_name.subscribe(),
            table: Peers::default(),
            peers: watch::Sender::default(),
            duplicates: watch::Sender::default(),
        };
        let (stop, stopped) = oneshot::channel();
        Self {
            peers: supervisor.peers.subscribe(),
            duplicates: supervisor.duplicates.subscribe(),
            announced,
            cluster_name,
            stop,
            task: tokio::spawn(supervisor.run(stopped)),
        }
    }

    /// Answers to exactly these names as well as to the host name, unless another machine does.
    pub fn answer_to(&self, names: impl IntoIterator<Item = ClusterName>) {
        set(&self.cluster_name, names.into_iter().collect());
    }

    /// Announces this board, which has these addresses and listens for other boards at `listen`.
    pub fn announce(&self, announcement: Announcement, addresses: Vec<IpAddr>, listen: IpAddr) {
        let announced = Announced {
            announcement,
            addresses,
            listen,
        };
        set(&self.announced, Some(announced));
    }

    /// Boards that announce themselves.
    pub fn peers(&self) -> watch::Receiver<Arc<Vec<Peer>>> {
        self.peers.clone()
    }

    /// Addresses of boards with this board's own key.
    pub fn duplicates(&self) -> watch::Receiver<DuplicateAddresses> {
        self.duplicates.clone()
    }

    /// Withdraws the announcement.
    pub async fn close(self) {
        drop(self.stop);
        let _ = self.task.await;
    }
}

/// Sets a value, and wakes its readers only if it has changed.
pub(crate) fn set<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|known| std::mem::replace(known, value) != *known);
}

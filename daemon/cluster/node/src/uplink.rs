//! The way to the managers: whoever of them answers first says where the leader is.

use crate::node::{Node, subscribe};
use crate::{addresses, candidates};
use async_trait::async_trait;
use parking_lot::Mutex;
use pki::Expected;
use rpc::{Dialer, Pace};
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use store::{Member, Store};
use tokio::sync::watch;
use tonic::transport::Channel;

/// The reason to stop a search.
const LED_ANEW: &str = "the leader has changed";
/// The reason why the only manager has no session with itself.
const NOT_LEADING_YET: &str = "this board is the only manager, and does not lead yet";

/// The way to the managers.
pub(crate) struct Uplink {
    node: Arc<Node>,
    /// Counts the searches for a manager.
    attempts: AtomicUsize,
    /// The places of the last one.
    sought: Mutex<Places>,
    unreached: watch::Sender<BTreeSet<Ipv4Addr>>,
}

#[async_trait]
impl agent::Uplink for Uplink {
    async fn connect(&self, hint: Option<SocketAddr>, pace: Pace) -> Result<Channel, String> {
        let node = &self.node;
        let places = self.places();
        *self.sought.lock() = places.clone();
        let me = node.id();
        // Others may know of the leader what this board's store does not yet; of itself nobody knows more.
        if let Some(leader) = places.leader.filter(|leader| hint.is_none() || *leader == me) {
            let pace = if leader == me { Pace::SLOW } else { pace };
            tokio::select! {
                dialed = self.dial(&places.at, Expected::Node(leader), pace) => if let Ok(channel) = dialed {
                    return Ok(channel);
                },
                () = self.led_anew() => return Err(LED_ANEW.to_owned()),
            }
        }
        let is_sole_successor = || node.membership.borrow().is_sole_successor(&me);
        if is_sole_successor() {
            return Err(NOT_LEADING_YET.to_owned());
        }
        let mut managers = places.managers;
        // Who answered the last time may be no manager any more: without word of the leader, another is asked first.
        let attempt = self.attempts.fetch_add(1, Ordering::Relaxed);
        let first = attempt.checked_rem(managers.len()).unwrap_or_default();
        managers.rotate_left(first);
        let all: Vec<SocketAddr> = hint.into_iter().chain(managers).collect();
        if all.is_empty() {
            return Err("no manager address is known".to_owned());
        }
        let found = tokio::select! {
            found = self.dial(&all, Expected::AnyManager, pace) => found,
            () = self.led_anew() => return Err(LED_ANEW.to_owned()),
        };
        // This board may have taken over meanwhile.
        if is_sole_successor() {
            return Err(NOT_LEADING_YET.to_owned());
        }
        if found.is_err() {
            if let Err(error) = dataplane::forget_neighbours().await {
                tracing::debug!(%error, "clearing the kernel's table of neighbours failed");
            }
            self.unreached.send_replace(candidates::of_all_managers(node));
        }
        found.map_err(|error| format!("{error:#}"))
    }

    async fn led_anew(&self) {
        tokio::select! {
            () = self.another_leads() => {}
            () = self.removed() => {}
        }
    }

    fn lost(&self) {
        if let Some(store) = self.node.store() {
            store.doubt_leader();
        }
    }

    async fn news(&self) {
        let node = &self.node;
        let (mut peers, mut saved) = (subscribe(&node.peers), subscribe(&node.membership));
        let (mut held, mut manager) = (subscribe(&node.own.held), subscribe(&node.manager));
        let mut status = node.store().map(|store| store.status());
        loop {
            if self.places() != *self.sought.lock() {
                return;
            }
            let elected = async {
                match &mut status {
                    Some(status) => status.changed().await,
                    None => std::future::pending().await,
                }
            };
            let changed = tokio::select! {
                changed = peers.changed() => changed,
                changed = saved.changed() => changed,
                changed = held.changed() => changed,
                changed = manager.changed() => changed,
                changed = elected => changed,
            };
            if changed.is_err() {
                // Something closes; whoever waits has a pause that ends.
                return std::future::pending().await;
            }
        }
    }
}

/// True if another manager has said of this store's node that it was removed.
fn is_removed(removed_manager: Option<&Member>, store: &Store) -> bool {
    removed_manager == Some(store.me())
}

/// Places of managers.
#[derive(Clone, Debug, Default, PartialEq)]
struct Places {
    /// The leader, if this board's own store knows it.
    leader: Option<String>,
    /// Addresses where the leader may be.
    at: Vec<SocketAddr>,
    /// Addresses where any manager may be.
    managers: Vec<SocketAddr>,
}

impl Uplink {
    /// `unreached`: takes the managers' addresses while none of them answers.
    pub fn new(node: Arc<Node>, unreached: watch::Sender<BTreeSet<Ipv4Addr>>) -> Self {
        Self {
            node,
            attempts: AtomicUsize::default(),
            sought: Mutex::default(),
            unreached,
        }
    }

    /// Ends once this board's store knows another leader than now.
    async fn another_leads(&self) {
        let managed = self.node.store().is_some();
        let mut manager = self.node.manager.clone();
        let store = manager.wait_for(Option::is_some).await;
        let Some(store) = store.ok().and_then(|here| Some(here.as_ref()?.store().clone())) else {
            // The board closes.
            return std::future::pending().await;
        };
        let mut status = store.status();
        if !managed {
            // A board that became a manager since: who led then is who it talks to.
            let _ = status.wait_for(|status| status.leader.is_some()).await;
        }
        let before = status.borrow().leader.clone();
        let another = |leader: &Option<_>| leader.is_some() && *leader != before;
        if status.wait_for(|status| another(&status.leader)).await.is_err() {
            // The store closes, and the session finds its own end.
            std::future::pending::<()>().await;
        }
    }

    /// Ends if this board was found as its own leader, and other managers say that it was removed from the cluster while it was cut off.
    async fn removed(&self) {
        let mut removed_manager = self.node.removed_manager.clone();
        let me = self.node.id();
        let out = |removed_manager: &Option<Member>| {
            let found_itself = self.sought.lock().leader.as_ref() == Some(&me);
            let store = self.node.store().filter(|_| found_itself);
            store.is_some_and(|store| is_removed(removed_manager.as_ref(), &store))
        };
        if removed_manager.wait_for(out).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    fn places(&self) -> Places {
        let node = &self.node;
        // One that was removed while it was cut off takes itself for the leader still. Whoever else is asked says what has become of it.
        let store = node.store();
        let store = store.filter(|store| !is_removed(node.removed_manager.borrow().as_ref(), store));
        let leader = store.and_then(|_| node.leader());
        let at = match &leader {
            // It needs no network to talk to itself.
            Some(leader) if leader == node.identity.borrow().node_id() => {
                addresses::itself(node.config.listen)
            }
            Some(leader) => candidates::of_node(node, leader),
            None => Vec::new(),
        };
        Places {
            leader,
            at,
            managers: candidates::of_managers(node),
        }
    }

    async fn dial(
        &self,
        addresses: &[SocketAddr],
        expected: Expected,
        pace: Pace,
    ) -> anyhow::Result<Channel> {
        let identity = self.node.identity.borrow().clone();
        let config = pki::tls::client_config(&identity, expected, &self.node.trust, &[rpc::ALPN])?;
        let dialer = Dialer {
            pace,
            ..self.node.connections.dialer.clone()
        };
        Ok(dialer.dial(addresses, config).await?.channel)
    }
}

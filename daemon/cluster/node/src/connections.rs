//! Connections to other members.

use manager::Callers;
use pki::{Clock, Expected, Identity, Trust};
use rpc::{Dialer, Pool};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The timeout for connecting to another member.
const DIAL_TIMEOUT: Duration = Duration::from_secs(2);

/// Connections to other members, made with the node's identity.
#[derive(Clone)]
pub struct Connections {
    /// Makes connections.
    pub(crate) dialer: Dialer,
    /// The store's connections.
    pub(crate) store: Pool,
    /// Connections for users' requests to other boards, kept separate so that their streams never block the store.
    pub requests: Pool,
    /// Connections that only show that a member answers.
    probes: Pool,
}

impl Connections {
    pub(crate) fn new(
        identity: watch::Receiver<Arc<Identity>>,
        trust: Trust,
        clock: Clock,
        own: watch::Receiver<Arc<BTreeSet<IpAddr>>>,
    ) -> Self {
        let dialer = Dialer {
            pace: rpc::Pace::default(),
            clock,
            timeout: DIAL_TIMEOUT,
            own,
        };
        let config = move |node: &str| {
            let expected = Expected::Node(node.to_owned());
            let identity = identity.borrow().clone();
            pki::tls::client_config(&identity, expected, &trust, &[rpc::ALPN])
                .map_err(|error| error.to_string())
        };
        let pool = || Pool::new(dialer.clone(), config.clone());
        Self {
            store: pool(),
            requests: pool(),
            probes: pool(),
            dialer,
        }
    }

    /// True if a member accepts a new connection. A pooled one would still look open after the member has lost its power.
    pub async fn probe(&self, node: &str, addresses: &[SocketAddr]) -> bool {
        let answers = self.probes.get(node, addresses).await.is_ok();
        self.probes.cut(node).await;
        answers
    }

    /// Closes all, so that new ones are made with the newest identity.
    pub(crate) async fn clear(&self) {
        self.store.clear().await;
        self.requests.clear().await;
    }

    /// Closes the connections to a node, and fails their pending requests.
    pub(crate) async fn cut(&self, node: &str) {
        self.store.cut(node).await;
        self.requests.cut(node).await;
    }

    /// Tracks members' source addresses. Connections to a member that has moved are reopened without waiting for a timeout.
    pub(crate) fn callers(&self) -> Callers {
        let pools = [self.store.clone(), self.requests.clone()];
        Callers::new(move |node| {
            tracing::info!(%node, "a node connected from a new address");
            for pool in pools.clone() {
                let node = node.clone();
                tokio::spawn(async move { pool.cut(node.as_str()).await });
            }
        })
    }
}

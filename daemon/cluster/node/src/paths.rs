//! Checks the paths to boards behind routers: measures their MTU, and reports blocked ports.
//!
//! ```text
//!  this board ── SendProbes, 2377/tcp ──→ other board
//!             ←─ probes, 4789/udp, 4790/udp ─┘
//!             ←─ reply: "sent" ──────────────┘
//! ```
//! Only the reply makes a missing probe count, so a board that is off, slow or of an earlier release changes nothing. The MTU that is measured
//! towards this board is used for the way back. While all boards share a link, this task only waits.

mod check;
mod evidence;
mod service;
mod trial;

pub use service::ProbeService;
pub use trial::try_all;

use crate::node::{Node, changed};
use appliance::conditions::Source;
use check::Checker;
use dataplane::{Network, RoutedPeer};
use evidence::{Evidence, local_names};
use model::{NodeId, VolumePeer};
use rpc::proto::Board;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The interval between checks of a path. Large clusters take longer, and check one path each second.
const CHECK_INTERVAL: Duration = Duration::from_secs(15);
/// The interval while a finding is not confirmed yet, or the leader does not answer.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Checks the paths until shutdown. `boards` asks the leader for the boards that are up, and `copies` lists the other copies that this
/// board's replicated volumes are waiting for.
pub async fn follow<F: Future<Output = Option<Vec<Board>>>>(
    node: Arc<Node>,
    network: Network,
    boards: impl Fn() -> F,
    copies: impl Fn() -> Vec<VolumePeer>,
    shutdown: CancellationToken,
) {
    let mut routed = network.routed_peers();
    let mut paths = Paths {
        checker: Checker::new(node.clone()),
        node,
        network,
        known: BTreeMap::new(),
    };
    let following = async {
        loop {
            let peers = routed.borrow_and_update().clone();
            paths.retain(&peers);
            if peers.is_empty() {
                paths.checker.close().await;
                paths.node.conditions.set(Source::Paths, []);
                changed(&mut routed).await;
                continue;
            }
            if let Some(boards) = boards().await {
                paths.check_due(&peers, &boards, &copies()).await;
                paths.report(&boards);
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
            let due = paths.known.values().map(|path| path.due).min();
            tokio::select! {
                () = tokio::time::sleep_until(due.unwrap_or_else(Instant::now)) => {}
                () = changed(&mut routed) => {}
            }
        }
    };
    // Boxed, because the future is large.
    shutdown.run_until_cancelled(Box::pin(following)).await;
    paths.checker.close().await;
}

/// The paths to all boards behind routers.
struct Paths {
    node: Arc<Node>,
    network: Network,
    checker: Checker,
    known: BTreeMap<NodeId, Path>,
}

/// The path to one board.
struct Path {
    address: Ipv4Addr,
    due: Instant,
    evidence: Evidence,
}

impl Paths {
    /// Forgets the paths to boards that have left or moved.
    fn retain(&mut self, peers: &[RoutedPeer]) {
        self.known.retain(|id, path| {
            peers
                .iter()
                .any(|peer| peer.node == *id && peer.address == path.address)
        });
    }

    async fn check_due(&mut self, peers: &[RoutedPeer], boards: &[Board], copies: &[VolumePeer]) {
        let interval = CHECK_INTERVAL.max(Duration::from_secs(peers.len() as u64));
        for peer in peers {
            let path = self.known.entry(peer.node.clone()).or_insert_with(|| Path {
                address: peer.address,
                due: Instant::now(),
                evidence: Evidence::default(),
            });
            let board = boards.iter().find(|board| board.node == peer.node.as_str());
            let Some(board) = board.filter(|board| board.in_contact != Some(false)) else {
                path.evidence = Evidence::default();
                // A board that is just joining is in contact a moment later.
                path.due = Instant::now() + board.map_or(interval, |_| RETRY_INTERVAL);
                continue;
            };
            if path.due > Instant::now() {
                continue;
            }
            let probes = path.evidence.probes(peer);
            let outcome = self.checker.check(peer, board, &probes, copies).await;
            if let Some(mtu) = path.evidence.add(peer, &outcome, Instant::now()) {
                tracing::info!(node = %peer.node, address = %peer.address, mtu, "the path to a board has another MTU");
                if let Err(error) = self.network.set_path_mtu(peer.address, mtu).await {
                    tracing::warn!(%error, "applying the MTU of a path failed, retrying");
                }
            }
            let is_urgent = path.evidence.is_urgent(peer);
            path.due = Instant::now() + if is_urgent { RETRY_INTERVAL } else { interval };
        }
    }

    fn report(&self, boards: &[Board]) {
        let me = self.node.id();
        let own = boards.iter().find(|board| board.node == me);
        let own = own.map_or(&self.node.config.hostname, |board| &board.hostname);
        let (mut conditions, mut names) = (Vec::new(), Vec::new());
        for board in boards {
            if let Some(path) = self.known.get(&NodeId::from(board.node.as_str())) {
                conditions.extend(path.evidence.conditions(own, &board.hostname));
                names.push(board.hostname.clone());
            }
        }
        // The hint applies to all boards alike, so only the leader gives it.
        if self.node.leader() == Some(me) {
            names.sort();
            conditions.extend(local_names(self.node.config.cluster.as_deref(), &names));
        }
        self.node.conditions.set(Source::Paths, conditions);
    }
}

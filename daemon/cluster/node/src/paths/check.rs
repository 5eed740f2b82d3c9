//! One check of the path to a board.

use super::evidence::Outcome;
use crate::node::Node;
use dataplane::RoutedPeer;
use dataplane::probes::{Listener, Probe};
use futures::future::join_all;
use model::{LastMessage, VolumePeer};
use pki::Expected;
use rpc::proto::paths_client::PathsClient;
use rpc::proto::{Board, PathProbe, SendProbesCall};
use rpc::{Dialed, Probed};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// The timeout for the other board to send its probes.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of replicated volumes whose ports one check tries.
const MAX_COPIES: usize = 8;

pub(super) struct Checker {
    node: Arc<Node>,
    last_error: LastMessage,
}

impl Checker {
    pub fn new(node: Arc<Node>) -> Self {
        Self {
            node,
            last_error: LastMessage::default(),
        }
    }

    pub async fn close(&self) {
        close(&mut *self.node.probe_listener.lock().await).await;
    }

    pub async fn check(
        &mut self,
        peer: &RoutedPeer,
        board: &Board,
        probes: &[Probe],
        copies: &[VolumePeer],
    ) -> Outcome {
        let listens_at = board
            .address
            .parse::<SocketAddr>()
            .unwrap_or(self.node.config.listen);
        let address = SocketAddr::from((peer.address, listens_at.port()));
        let Ok(dialed) = self.dial(&board.node, address).await else {
            // A slow board's kernel still accepts connections. Only the leader can tell that the board is not simply off.
            let is_closed = board.in_contact == Some(true) && rpc::probe(address).await != Probed::Connected;
            return match is_closed {
                true => Outcome::Closed(address.port()),
                false => Outcome::Unknown,
            };
        };
        let arrived = self.receive(&dialed, probes).await;
        dialed.cut();

        let copies = copies.iter().filter(|copy| copy.node == peer.node);
        let ports = copies.map(|copy| copy.address.port()).take(MAX_COPIES);
        let tried: Vec<_> = ports
            .map(|port| silent_port((peer.address, port).into()))
            .collect();
        Outcome::Connected {
            arrived,
            silent_volumes: join_all(tried).await.into_iter().flatten().collect(),
        }
    }

    /// Makes a new connection: a firewall may pass only those that it already knows.
    pub async fn dial(&self, id: &str, address: SocketAddr) -> Result<Dialed, String> {
        let (identity, expected) = (self.node.identity.borrow().clone(), Expected::Node(id.to_owned()));
        let config = pki::tls::client_config(&identity, expected, &self.node.trust, &[rpc::ALPN]);
        let (config, addresses) = (config.map_err(|error| error.to_string())?, [address]);
        let dialed = self.node.connections.dialer.dial(&addresses, config).await;
        dialed.map_err(|error| error.to_string())
    }

    /// The probes that have arrived; none unless the other board has sent them all, and this board was able to receive them.
    pub async fn receive(&mut self, dialed: &Dialed, probes: &[Probe]) -> Option<BTreeSet<Probe>> {
        let mut slot = self.node.probe_listener.lock().await;
        if slot.is_none() {
            match Listener::open().await {
                Ok(listener) => *slot = Some(listener),
                Err(error) if self.last_error.is_news(&error.to_string()) => {
                    tracing::warn!(%error, "listening for path probes failed, retrying");
                }
                Err(_) => {}
            }
        }
        let listener = slot.as_ref()?;
        listener.clear();
        let nonce = rand::random();
        let probes = probes.iter().map(|probe| PathProbe {
            port: probe.port.into(),
            size: probe.size.into(),
        });
        let call = SendProbesCall {
            nonce,
            probes: probes.collect(),
        };
        let mut client = PathsClient::new(dialed.channel.clone());
        let sent = tokio::time::timeout(CALL_TIMEOUT, client.send_probes(call)).await;
        sent.ok()?.ok()?;
        let arrived = listener.collect(nonce).await;
        if arrived.is_none() {
            // Another program may have flushed the rule.
            close(&mut slot).await;
        }
        arrived
    }
}

async fn close(listener: &mut Option<Listener>) {
    if let Some(listener) = listener.take()
        && let Err(error) = listener.close().await
    {
        tracing::warn!(%error, "removing the rule for path probes failed");
    }
}

/// The port of a volume, if nothing answers there. DRBD listens only while it has no connection, so a refusal does not show a firewall.
async fn silent_port(address: SocketAddr) -> Option<u16> {
    (rpc::probe(address).await == Probed::Silent).then_some(address.port())
}

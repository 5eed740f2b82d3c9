//! Reachability of other boards while no leader tells of it.
//!
//! A silent leader is probed. If its kernel answers, the daemon is only busy or killed, and nothing changes. Otherwise the session
//! ends, and this node routes no new connections to that board ([`NetworkState`]) until it is back or the managers take over. Until a
//! leader sends a network map again, the node also probes its peers, to notice boards that are lost or return meanwhile.

use crate::network_state::NetworkState;
use crate::session_state::SessionState;
use futures::future::join_all;
use model::NodeId;
use rpc::Probed;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The interval between probes of a board whose state is known.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Peers that are probed in one interval: in a large cluster all nodes lose their leader at once.
const PEERS_AT_ONCE: usize = 8;

/// The leader, and its address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Leader {
    pub node: NodeId,
    pub address: SocketAddr,
}

/// Returns the leader once its board is silent and fails a probe. `heartbeats` is the time of its last heartbeat; a leader that never
/// sent one is not monitored.
pub(crate) async fn unreachable(
    mut heartbeats: watch::Receiver<Option<Instant>>,
    session_state: &watch::Sender<SessionState>,
) -> Leader {
    let pace = session_state.borrow().pace;
    loop {
        let last = *heartbeats.borrow_and_update();
        let silence = async {
            match last {
                Some(at) => tokio::time::sleep_until(at + pace.silence()).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            changed = heartbeats.changed() => match changed {
                Ok(()) => continue,
                // The session has ended by itself.
                Err(_) => std::future::pending().await,
            },
            () = silence => {}
        }
        // Release the borrow before probing: the concurrent session would deadlock when it writes the state.
        let known = leader(&session_state.borrow());
        if let Some(leader) = known
            && rpc::probe(leader.address).await == Probed::Silent
            && !heartbeats.has_changed().unwrap_or(true)
        {
            return leader;
        }
        tokio::select! {
            _ = heartbeats.changed() => {}
            () = tokio::time::sleep(PROBE_INTERVAL) => {}
        }
    }
}

/// The leader is the first of the managers.
fn leader(session_state: &SessionState) -> Option<Leader> {
    let first = session_state.managers.first()?;
    Some(Leader {
        node: first.node.as_str().into(),
        address: first.address.parse().ok()?,
    })
}

/// Probes the peers of which no leader tells, in turn. `listen` has the port that they are expected at.
pub(crate) async fn watch_peers(
    networks: &NetworkState,
    listen: &watch::Receiver<SocketAddr>,
) -> std::convert::Infallible {
    let (mut answered, mut next) = (BTreeSet::new(), 0_usize);
    loop {
        if networks.is_settled() {
            answered.clear();
            networks.unsettled().await;
        }
        tokio::time::sleep(PROBE_INTERVAL).await;
        let mut peers = networks.peers_to_probe(listen.borrow().port());
        let first = next.checked_rem(peers.len()).unwrap_or_default();
        peers.rotate_left(first);
        peers.truncate(PEERS_AT_ONCE);
        next = first + peers.len();
        let probes = join_all(peers.iter().map(|(_, address)| rpc::probe(*address))).await;
        for ((node, address), probed) in peers.into_iter().zip(probes) {
            match probed {
                // A peer that has never answered may be behind a firewall.
                Probed::Silent if answered.remove(&node) => networks.mark_unreachable(&node, address.port()),
                Probed::Silent => continue,
                Probed::Refused => {}
                Probed::Connected => networks.mark_reachable(&node),
            }
            if probed != Probed::Silent {
                answered.insert(node);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rpc::proto::Manager;
    use std::pin::pin;
    use std::sync::Arc;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn the_session_state_can_be_written_during_a_probe() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let leader = Manager {
            node: "leader".to_owned(),
            address: listener.local_addr().unwrap().to_string(),
        };
        let session_state = Arc::new(watch::Sender::new(SessionState {
            managers: vec![leader],
            ..SessionState::default()
        }));
        let silent_since = Instant::now().checked_sub(rpc::SILENCE).unwrap();
        let (_sender, heartbeats) = watch::channel(Some(silent_since));
        let mut probing = pin!(unreachable(heartbeats, &session_state));
        // The probe has connected, and has no answer yet.
        tokio::select! {
            biased;
            called = listener.accept() => drop(called.unwrap()),
            leader = &mut probing => panic!("{leader:?} answers"),
        }
        let session = session_state.clone();
        // On a thread of its own: a writer that has to wait blocks its thread.
        let written =
            tokio::task::spawn_blocking(move || session.send_modify(|state| state.connected = true));
        let written = tokio::time::timeout(Duration::from_secs(10), written).await;
        assert!(matches!(written, Ok(Ok(()))), "the session waits for the probe");
    }
}

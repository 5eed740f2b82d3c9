//! Heartbeats of a leader whose card takes its time.
//!
//! openraft's core waits for each write, and sends nothing meanwhile. A card may pause for seconds, and large entries take long: the others
//! would elect another leader, who has the same entries to write.

use crate::codec;
use crate::elections::{LONGEST_ELECTION, is_of_leader};
use crate::network::heartbeat;
use crate::runtime;
use crate::transport::{Transport, Verb};
use crate::types::{Member, Metrics, Raft, is_majority};
use bytes::Bytes;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// After so long, another manager is better off with the lead.
const MAX_SILENCE: Duration = Duration::from_secs(5);
/// After so long, the others have had the time to elect it. Before, a card that answers again finds its manager leading on: sessions and plans would
/// have ended for nothing.
const REPLACED_AFTER: Duration = MAX_SILENCE.saturating_add(LONGEST_ELECTION);

/// Sends heartbeats while this manager leads and openraft's core does not answer, until Raft ends. `transferring`: true while the others are
/// to elect another leader. `replaced`: set once they have heard nothing from this one for so long that they have elected another, if they can.
pub(crate) async fn bridge_pauses(
    raft: Raft,
    mut metrics: watch::Receiver<Metrics>,
    transport: Arc<dyn Transport>,
    transferring: watch::Receiver<bool>,
    replaced: Arc<AtomicBool>,
    interval: Duration,
) {
    loop {
        let is_due = |metrics: &Metrics| leads_others(metrics) || metrics.running_state.is_err();
        let closed = metrics.wait_for(is_due).await.is_err();
        if closed || metrics.borrow().running_state.is_err() {
            return;
        }
        tokio::time::sleep(interval).await;
        let (mut answer, since) = (Box::pin(raft.with_raft_state(|_| ())), Instant::now());
        while timeout(interval, &mut answer).await.is_err() {
            let silence = since.elapsed();
            if silence < MAX_SILENCE && !*transferring.borrow() {
                send(&metrics.borrow(), &transport, 4 * interval);
            }
            if silence >= REPLACED_AFTER {
                replaced.store(others_can_elect(&metrics.borrow()), Relaxed);
            }
        }
        replaced.store(false, Relaxed);
    }
}

/// True if this manager leads, and is not the only one with a vote.
fn leads_others(metrics: &Metrics) -> bool {
    metrics.state.is_leader() && metrics.membership_config.voter_ids().any(|id| id != metrics.id)
}

/// True if the managers are a majority without this one.
fn others_can_elect(metrics: &Metrics) -> bool {
    let others = metrics.membership_config.voter_ids();
    let others = others.filter(|id| *id != metrics.id).collect();
    is_majority(metrics.membership_config.membership(), &others)
}

/// Sends one to each of the others that vote. Nobody waits for the answers: a newer leader is for openraft to find out.
fn send(metrics: &Metrics, transport: &Arc<dyn Transport>, limit: Duration) {
    // This manager may have voted for another since it last led.
    if !is_of_leader(&metrics.vote, metrics.id) {
        return;
    }
    let Ok(body) = codec::encode(&heartbeat(metrics.vote)).map(Bytes::from) else {
        return;
    };
    let others = metrics
        .membership_config
        .voter_ids()
        .filter(|id| *id != metrics.id);
    for peer in others.filter_map(|id| Member::of(metrics, id)) {
        let (transport, body) = (transport.clone(), body.clone());
        runtime::spawn(async move { transport.call(&peer, Verb::Append, body, limit).await });
    }
}

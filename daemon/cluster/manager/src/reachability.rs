//! Finds lost boards sooner than by missed heartbeats.
//!
//! Silence has two causes. A daemon that is killed or busy leaves a kernel that answers at once, and containers that go on serving:
//! nothing is to change. A board without power or cable doesn't answer at all.
//!
//! ```text
//!  no heartbeat for 0.9 s ── the leader's probe gets no answer ──→ out of the mesh, until its daemon answers
//!                                  └── nor does a second one, nor a witness's ──→ down: its tasks are replaced
//! ```
//! `reported_state/losses.rs` decides when a witness's word counts.

use crate::ManagerContext;
use crate::reported_state::{ReportedState, session_pace};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use model::NodeId;
use rpc::Probed;
use state::View;
use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The least time between two looks for silent nodes.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// Time until a silent node that has answered is probed again: a daemon that hangs does not take its callers in, and the kernel
/// answers only for as many as may wait for that.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Time until a node that sends heartbeats, but has not answered a probe, is probed again.
const TRIAL_INTERVAL: Duration = Duration::from_secs(10);
/// Probes at the same time.
const AT_ONCE: usize = 64;

/// The time and the result of each node's last probe.
type RecentProbes = HashMap<NodeId, (Instant, Probed)>;

/// Probes nodes for as long as this node leads.
pub(crate) async fn watch(manager: &ManagerContext) {
    let (mut views, mut reports) = (manager.store.watch(), manager.reported.changes());
    let (mut earliest, mut next) = (Instant::now(), Some(Instant::now()));
    let mut results = RecentProbes::new();
    let (mut probes, mut probing) = (FuturesUnordered::new(), HashSet::new());
    loop {
        let round = async {
            tokio::select! {
                () = sleep_until(next.unwrap_or(earliest)), if next.is_some() => {}
                Ok(()) = views.changed() => {}
                Ok(()) = reports.changed() => {}
                else => std::future::pending().await,
            }
            if Instant::now() < earliest {
                sleep_until(earliest).await;
            }
        };
        tokio::select! {
            Some((id, probed)) = probes.next() => {
                probing.remove(&id);
                results.insert(id, (Instant::now(), probed));
                continue;
            }
            () = round => {}
        }

        reports.mark_unchanged();
        let view = views.borrow_and_update().clone();
        results.retain(|_, (at, _)| at.elapsed() < TRIAL_INTERVAL);
        let due = due_for_probe(&manager.reported, &view, &results);
        // This board is there, whatever becomes of its own session.
        for id in due.into_iter().filter(|id| *id != manager.me) {
            if probing.len() < AT_ONCE
                && let Some(address) = view.node(&id).and_then(|node| node.membership.address)
                && probing.insert(id.clone())
            {
                probes.push(examine(manager, id, address));
            }
        }

        earliest = Instant::now() + CHECK_INTERVAL;
        next = match probing.is_empty() && results.is_empty() {
            true => manager
                .reported
                .next_silence(&view, session_pace(&view).silence()),
            false => Some(earliest),
        };
    }
}

/// The nodes to probe now, the most urgent first.
pub(crate) fn due_for_probe(reported: &ReportedState, view: &View, results: &RecentProbes) -> Vec<NodeId> {
    let has_just_answered = |id: &NodeId| {
        let result = results.get(id);
        result.is_some_and(|(at, probed)| *probed != Probed::Silent && at.elapsed() < PROBE_INTERVAL)
    };
    let mut due = reported.silent(view, session_pace(view).silence());
    due.retain(|id| !has_just_answered(id));
    // Boards that are off for good must not keep others from being probed.
    due.sort_by_key(|id| results.get(id).map(|(at, _)| *at));
    let untried = reported.never_answered(view).into_iter();
    // Only silence delays a trial: an answer from before the node's first session was not recorded.
    let was_silent = |id: &NodeId| matches!(results.get(id), Some((_, Probed::Silent)));
    due.extend(untried.filter(|id| !was_silent(id)));
    due
}

/// Probes a node, and has a witness confirm its silence.
async fn examine(manager: &ManagerContext, id: NodeId, address: SocketAddr) -> (NodeId, Probed) {
    let reported = &manager.reported;
    let mut probed = rpc::probe(address).await;
    reported.probed(&id, address, probed);
    if let Some(witness) = reported.choose_witness(&manager.store.view(), &id) {
        let confirmation = manager
            .witnesses
            .confirms_silence(&manager.sessions, &witness, address);
        let is_confirmed;
        (probed, is_confirmed) = tokio::join!(rpc::probe(address), confirmation);
        reported.probed(&id, address, probed);
        if is_confirmed {
            reported.confirm_loss(&manager.store.view(), &id, &witness);
        }
    }
    (id, probed)
}

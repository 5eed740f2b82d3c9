//! The boards that can be reached, known sooner than by missed heartbeats: the mesh sends no connection to a board that is gone.
//!
//! Silence has two causes. A daemon that was killed leaves a kernel behind which refuses connections at once, and containers that
//! go on serving: nothing is to change. A board without power or cable doesn't answer at all. So silent
//! boards are probed: a refusal means that the board is still there. One that was gone is back when its daemon is.
//!
//! Only the mesh looks at this. Tasks are not moved before a node is down by its heartbeats.

use crate::ManagerContext;
use futures::StreamExt as _;
use model::NodeId;
use rpc::Probed;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior};

/// Time between two looks for silent nodes.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// Time until a node that has answered is probed again: a daemon that hangs does not take its callers in, and the kernel
/// answers only for as many as may wait for that.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Probes at the same time.
const AT_ONCE: usize = 64;

/// Probes silent nodes for as long as this node leads.
pub(crate) async fn watch(manager: &ManagerContext) {
    let mut rounds = tokio::time::interval(CHECK_INTERVAL);
    rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut answered: BTreeMap<NodeId, Instant> = BTreeMap::new();
    loop {
        rounds.tick().await;
        let view = manager.store.view();
        answered.retain(|_, at| at.elapsed() < PROBE_INTERVAL);
        let silent = manager.reported.silent(&view, rpc::SILENCE).into_iter();
        // This board is there, whatever becomes of its own session.
        let silent = silent.filter(|id| *id != manager.me && !answered.contains_key(id));
        let address = |id: NodeId| Some((view.node(&id)?.membership.address?, id));
        let addresses: Vec<_> = silent.filter_map(address).collect();
        let mut answers = futures::stream::iter(addresses)
            .map(|(address, id)| async move { (id, rpc::probe(address).await) })
            .buffer_unordered(AT_ONCE);
        while let Some((id, probed)) = answers.next().await {
            manager.reported.probed(&id, probed);
            if probed != Probed::Silent {
                answered.insert(id, Instant::now());
            }
        }
    }
}

//! Probes that the leader asks for: a second board has to confirm that a board is lost.

use rpc::Probed;
use rpc::proto::{FromNode, ProbeRequest, ProbeResult, from_node};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// Concurrent probes. Further requests get no result, which confirms nothing.
const MAX_PROBES: usize = 64;

/// The probes of one session; they end with it.
#[derive(Default)]
pub(super) struct Witness(JoinSet<()>);

impl Witness {
    /// Starts a probe, whose result goes to `out`.
    pub fn probe(&mut self, request: &ProbeRequest, out: mpsc::Sender<FromNode>) {
        while self.0.try_join_next().is_some() {}
        let address = request.address.parse().ok();
        let Some(address) = address.filter(|_| self.0.len() < MAX_PROBES) else {
            return;
        };
        let number = request.number;
        self.0.spawn(async move {
            let silent = rpc::probe(address).await == Probed::Silent;
            let message = Some(from_node::Message::ProbeResult(ProbeResult { number, silent }));
            // Fails only if the session has ended.
            let _ = out.send(FromNode { message }).await;
        });
    }
}

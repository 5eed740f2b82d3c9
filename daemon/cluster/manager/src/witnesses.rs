//! The leader's requests to other nodes to probe a board, and their results.

use crate::dispatcher::sessions::Sessions;
use model::NodeId;
use parking_lot::Mutex;
use rpc::proto::{ProbeRequest, ProbeResult, from_leader};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::oneshot;

/// The timeout for a result: a probe, and as long again for a busy witness.
const TIMEOUT: Duration = Duration::from_millis(1500);

/// The requests that wait for a result, by witness and number.
#[derive(Default)]
pub(crate) struct Witnesses {
    waiting: Mutex<HashMap<(NodeId, u64), oneshot::Sender<bool>>>,
    count: AtomicU64,
}

impl Witnesses {
    /// True if the witness probes the address in time, and gets no answer.
    pub async fn confirms_silence(&self, sessions: &Sessions, witness: &NodeId, address: SocketAddr) -> bool {
        let number = self.count.fetch_add(1, Ordering::Relaxed);
        let (sender, result) = oneshot::channel();
        {
            let mut waiting = self.waiting.lock();
            waiting.retain(|_, sender| !sender.is_closed());
            waiting.insert((witness.clone(), number), sender);
        }
        let address = address.to_string();
        let request = from_leader::Message::ProbeRequest(ProbeRequest { number, address });
        sessions.send(witness, request) && matches!(tokio::time::timeout(TIMEOUT, result).await, Ok(Ok(true)))
    }

    /// Takes a node's result. One that the node was not asked for is ignored.
    pub fn take(&self, witness: &NodeId, result: ProbeResult) {
        if let Some(sender) = self.waiting.lock().remove(&(witness.clone(), result.number)) {
            // The request may have timed out.
            let _ = sender.send(result.silent);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rpc::proto::CardHistory;
    use tokio::sync::mpsc;

    #[tokio::test(start_paused = true)]
    async fn only_the_node_that_was_asked_can_confirm() {
        let (witnesses, sessions, asked) = (Witnesses::default(), Sessions::default(), NodeId::from("n1"));
        let (out, mut sent) = mpsc::channel(1);
        let _session = sessions.register(&asked, CardHistory::default(), out);
        for (node, silent, expected) in [("n2", true, false), ("n1", false, false), ("n1", true, true)] {
            let answer = async {
                let message = sent.recv().await.unwrap().unwrap().message;
                let Some(from_leader::Message::ProbeRequest(ProbeRequest { number, .. })) = message else {
                    panic!("{message:?}");
                };
                witnesses.take(&node.into(), ProbeResult { number, silent });
            };
            let confirmed = witnesses.confirms_silence(&sessions, &asked, ([10, 0, 0, 3], 2377).into());
            assert_eq!(tokio::join!(confirmed, answer).0, expected, "{node}");
        }
    }
}

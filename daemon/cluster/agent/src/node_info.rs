//! A node as it introduces itself to its managers, beside its description.

use exec::Engine;
use model::{Condition, NodeDescription, Subnet, TlsInfo, Unfit};
use rpc::proto;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::watch;

/// The node's identity, and those of its properties that managers need.
#[derive(Clone)]
pub struct NodeInfo {
    /// The board's own key.
    pub board: String,
    /// The public half of the key pair that proves it.
    pub board_public: String,
    /// The machines that the card is and was in.
    pub card_history: proto::CardHistory,
    /// The address at which others are to call it; an unspecified one lets the leader take the one that we call from.
    pub listen: watch::Receiver<SocketAddr>,
    /// The address that it calls other boards from.
    pub address: watch::Receiver<SocketAddr>,
    /// The subnet of that address, if it is on a cable.
    pub wired_subnet: watch::Receiver<Option<Subnet>>,
    /// The numbers in Raft of its part of the cluster's store.
    pub raft_numbers: watch::Receiver<RaftNumbers>,
    /// The root certificate that it trusts, and the one that has signed its own.
    pub tls: watch::Receiver<TlsInfo>,
    /// The id of the rotated join key that it has saved.
    pub join_key_id: watch::Receiver<Option<String>>,
    /// Its settings in effect, if it runs the image.
    pub settings: watch::Receiver<Option<model::board_settings::SettingsReport>>,
    /// Its conditions, which also say whether it is to get new tasks.
    pub conditions: watch::Receiver<Vec<Condition>>,
    /// Takes the milliseconds by which this board's clock is ahead of most boards' clocks, from the leader.
    pub clock_ahead: watch::Sender<i64>,
    /// What has set its clock, and the time that it is to take.
    pub clock_sync: crate::ClockSync,
    /// Counts the turns of the session's loop.
    pub turns: Arc<LoopCounter>,
}

/// Turns of the session's loop: it goes on with and without a leader, so a number that stands still shows a loop that hangs.
#[derive(Debug, Default)]
pub struct LoopCounter(AtomicU64);

impl LoopCounter {
    /// The turns so far.
    pub fn count(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    pub(crate) fn one_more(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

/// The numbers in Raft of a node's part of the cluster's store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RaftNumbers {
    /// The number under which its store is open.
    pub open: Option<u64>,
    /// The number whose store is damaged. Its votes are not known any more, so it must never vote under this number again.
    pub lost: Option<u64>,
}

impl NodeInfo {
    pub(crate) fn unfit(&self) -> bytes::Bytes {
        let unfit = Unfit::of(&self.conditions.borrow());
        unfit.as_ref().map(rpc::encode).unwrap_or_default()
    }

    pub(crate) fn encoded_conditions(&self) -> bytes::Bytes {
        let conditions = self.conditions.borrow();
        match conditions.is_empty() {
            true => bytes::Bytes::new(),
            false => rpc::encode(&*conditions),
        }
    }

    pub(crate) async fn describe(&self, engine: &Engine) -> Result<NodeDescription, exec::Error> {
        let description = engine.describe().await?;
        Ok(NodeDescription {
            tls_info: Some(self.tls.borrow().clone()),
            join_key_id: self.join_key_id.borrow().clone(),
            settings: self.settings.borrow().clone().map(Box::new),
            machine: Some(self.card_history.machine.clone()).filter(|machine| !machine.is_empty()),
            wired_subnet: self.wired_subnet.borrow().map(|subnet| subnet.to_string()),
            ..description
        })
    }
}

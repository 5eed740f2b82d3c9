//! The devices' contacts.

use crate::Backend;
use containers::Cluster as _;
use model::remote::Contacts;
use server::peers::{Target, calls};
use std::time::Duration;
use tokio::time::timeout;

/// The stored contacts will do if the holder does not answer in this time.
const HOLDER_TIMEOUT: Duration = Duration::from_secs(2);

impl Backend {
    /// The contacts that the holder of the floating address reports to this manager.
    pub async fn contacts_of_holder(&self) -> Option<Contacts> {
        let holder = self.node.floating.status().holder?;
        let holder = self
            .node
            .store()?
            .view()
            .node(&holder.id.as_str().into())?
            .clone();
        if self.is_me(&holder) {
            return node::gateway::contacts(&self.node).await;
        }
        let peers = self.peers();
        let report = timeout(
            HOLDER_TIMEOUT,
            peers.call(Target::Node(&holder), calls::board_report()),
        )
        .await;
        report.ok()?.ok()?.device_contacts
    }
}

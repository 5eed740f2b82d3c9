//! The devices' contacts.

use super::ClusterAccess;
use containers::Cluster as _;
use model::remote::Contacts;
use server::peers::{Target, calls};
use std::time::Duration;
use tokio::time::timeout;

/// The stored contacts will do if the holder does not answer in this time.
const HOLDER_TIMEOUT: Duration = Duration::from_secs(2);

/// The contacts that the holder of the floating address reports to this manager.
pub async fn contacts_of_holder(cluster: &ClusterAccess) -> Option<Contacts> {
    let node = &cluster.node;
    let holder = node.floating.status().holder?;
    let holder = node.store()?.view().node(&holder.id.as_str().into())?.clone();
    if cluster.is_me(&holder) {
        return node::gateway::contacts(node).await;
    }

    let peers = cluster.peers();
    let report = peers.call(Target::Node(&holder), calls::board_report());
    timeout(HOLDER_TIMEOUT, report).await.ok()?.ok()?.device_contacts
}

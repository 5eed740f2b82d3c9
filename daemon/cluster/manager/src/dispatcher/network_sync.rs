//! Sends network maps to one node, for as long as its session lasts.

use super::confirmation::Confirmation;
use super::network_map;
use crate::ManagerContext;
use model::NodeId;
use model::network_map::{NetworkMap, NetworkMapChange};
use rpc::proto::{self, FromLeader, from_leader};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tonic::Status;

/// Changes are gathered for so long: thirty tasks that come up together are one network map.
const BATCH_DELAY: Duration = Duration::from_millis(10);

/// Of a large cluster the gathering takes longer: of all time, at most one part in so many is spent on seeing what differs.
const SHARE: u32 = 6;

/// Begins once it is confirmed that this manager leads; until then the node goes on with the map that it has. Ends when the store does, or
/// nobody listens.
pub(super) async fn run(
    inner: &ManagerContext,
    node: &NodeId,
    out: &mpsc::Sender<Result<FromLeader, Status>>,
    (session, takes_changes): (u64, bool),
    confirmed: Confirmation<'_>,
) -> Status {
    confirmed.await;
    let mut views = inner.store.watch();
    let mut reports = inner.reported.changes();
    let mut network_states = inner.network_states.changes();
    loop {
        let view = views.borrow_and_update().clone();
        reports.mark_unchanged();
        network_states.mark_unchanged();
        let begun = Instant::now();
        let network_map = network_map::of_node(&view, &inner.reported.reports(), node);
        let next = inner
            .network_states
            .update(node, session, network_map, Instant::now());
        let update = next
            .send
            .map(|network_map| message(&network_map, next.before.as_deref().filter(|_| takes_changes)));
        let gather = BATCH_DELAY.max(begun.elapsed() * SHARE);
        if let Some(update) = update
            && let Err(status) = super::outgoing::send(out, from_leader::Message::NetworkUpdate(update)).await
        {
            return status;
        }
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return Status::unavailable("the store is closed") },
            changed = reports.changed() => if changed.is_err() { return Status::unavailable("closing") },
            changed = network_states.changed() => if changed.is_err() { return Status::unavailable("closing") },
            () = until(next.look_again) => {}
        }
        tokio::time::sleep(gather).await;
    }
}

/// The map, whole the first time and then as its differences from the one before.
fn message(network_map: &NetworkMap, before: Option<&NetworkMap>) -> proto::NetworkUpdate {
    let mut update = proto::NetworkUpdate {
        number: network_map.number,
        ..proto::NetworkUpdate::default()
    };
    match before {
        Some(before) => {
            let change = NetworkMapChange::between(before, network_map);
            update.change = rpc::encode(&change);
            update.before = before.number;
        }
        None => update.network_map = rpc::encode(network_map),
    }
    update
}

/// Never, if there is no such time.
pub(super) async fn until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}

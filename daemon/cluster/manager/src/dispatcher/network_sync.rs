//! Sends network maps to one node, for as long as its session lasts.

use super::confirmation::Confirmation;
use super::feed::Subscription;
use super::network_map::NodeMap;
use super::network_state::TIMEOUT;
use super::outgoing::send;
use super::sessions::Out;
use crate::ManagerContext;
use rpc::proto::{NetworkUpdate, from_leader};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};
use tonic::Status;

/// Changes are gathered for so long: thirty tasks that come up together are one network map.
const BATCH_DELAY: Duration = Duration::from_millis(10);

/// Sends the whole map, and then its changes if the node takes them. Begins once it is confirmed that this manager leads; until then the
/// node goes on with the map that it has. Ends when nobody listens.
pub(super) async fn run(
    inner: &ManagerContext,
    feed: &Subscription<'_>,
    out: &Out,
    (session, mut acknowledged): (u64, watch::Receiver<u64>),
    takes_changes: bool,
    confirmed: Confirmation<'_>,
) -> Status {
    confirmed.await;
    let oldest = inner.store.view().index();
    let mut sent: Option<(Arc<NodeMap>, u64)> = None;
    loop {
        let moment = feed.since(oldest).await;
        let map = Arc::new(NodeMap::of(&moment.topology, feed.node()));
        let rested = Instant::now() + moment.pause();
        drop(moment);
        let difference = sent.as_ref().and_then(|(before, _)| map.since(before));
        if sent.is_none() || difference.is_some() {
            let number = inner
                .network_states
                .send(feed.node(), session, map.clone(), Instant::now());
            let mut update = NetworkUpdate {
                number,
                ..NetworkUpdate::default()
            };
            match difference.zip(sent).filter(|_| takes_changes) {
                Some((difference, (_, before))) => {
                    (update.change, update.before) = (rpc::encode(&difference.change(number)), before);
                }
                None => update.network_map = rpc::encode(&map.whole(number)),
            }
            sent = Some((map, number));
            if let Err(status) = send(out, from_leader::Message::NetworkUpdate(update)).await {
                return status;
            }
            let _ = timeout(TIMEOUT, acknowledged.wait_for(|applied| *applied == number)).await;
        }
        feed.networks_changed().await;
        sleep_until(rested.max(Instant::now() + BATCH_DELAY)).await;
    }
}

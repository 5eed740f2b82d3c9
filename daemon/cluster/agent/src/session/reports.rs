//! Reports of a node to its leader.

use super::Session;
use super::heartbeats::heartbeat;
use model::network_map::NetworkMap;
use rpc::proto::{self, FromNode, from_node};
use std::sync::Arc;
use std::time::Duration;

/// Statuses are batched for this long, so that a burst becomes one message.
const BATCH_DELAY: Duration = Duration::from_millis(50);
/// The timeout for listing the volumes on the card.
const INVENTORY_TIMEOUT: Duration = Duration::from_secs(2);
/// Statuses are sent in pieces of about so many bytes.
const CHUNK_SIZE: usize = 256 << 10;

fn pieces(statuses: Vec<proto::Status>) -> Vec<Vec<proto::Status>> {
    let (mut pieces, mut size) = (Vec::new(), CHUNK_SIZE);
    for status in statuses {
        if size >= CHUNK_SIZE {
            pieces.push(Vec::new());
            size = 0;
        }
        size += status.status.len();
        if let Some(piece) = pieces.last_mut() {
            piece.push(status);
        }
    }
    pieces
}

impl Session<'_> {
    /// Reports that the newest map is in effect.
    pub(super) async fn acknowledge(&self, applied: Option<Arc<NetworkMap>>) -> Result<(), ()> {
        match applied.filter(|applied| {
            self.network_map
                .as_ref()
                .is_some_and(|newest| Arc::ptr_eq(newest, applied))
        }) {
            Some(network_map) => {
                let number = network_map.number;
                self.send(from_node::Message::NetworkApplied(proto::NetworkApplied {
                    number,
                }))
                .await
            }
            None => Ok(()),
        }
    }

    /// Sends the inventory of local volumes, if it has changed.
    async fn report_inventory(&mut self) -> Result<(), ()> {
        let inventory =
            tokio::time::timeout(INVENTORY_TIMEOUT, self.worker.state.engine.executor.inventory());
        // On timeout, send an incomplete inventory, which makes the leader forget no volume.
        let inventory = inventory.await.unwrap_or_default();
        if *self.inventory.get_or_insert_default() == inventory {
            return Ok(());
        }
        let encoded = rpc::encode(&inventory);
        self.inventory = Some(inventory);
        self.send(from_node::Message::Inventory(encoded)).await
    }

    pub(super) async fn describe(&mut self) -> Result<(), ()> {
        self.report_inventory().await?;
        match self.me.describe(&self.worker.state.engine).await {
            Ok(description) if description != self.description => {
                self.description = description;
                self.send(heartbeat(self.me, Some(&self.description))).await
            }
            Ok(_) => Ok(()),
            Err(error) => {
                tracing::warn!(%error, "collecting this board's description failed");
                Ok(())
            }
        }
    }

    pub(super) async fn report(&mut self) -> Result<(), ()> {
        tokio::time::sleep(BATCH_DELAY).await;
        let now = self.worker.reportable();
        let news = now
            .iter()
            .filter(|(id, status)| self.reported.get(*id) != Some(*status));
        let has_ended = news.clone().any(|(_, status)| status.state.is_final());
        let statuses: Vec<_> = news
            .map(|(id, status)| proto::Status {
                task: id.to_string(),
                status: rpc::encode(status),
            })
            .collect();
        self.reported = now;
        // The leader lets a service leave a volume that is empty once its task has ended, so the inventory must not be older than that end.
        if has_ended || self.inventory.is_none() {
            self.report_inventory().await?;
        }
        // The leader ignores statuses of tasks that it doesn't list: they are sent once it does.
        let unlisted = self.worker.unlisted();
        self.reported.retain(|id, _| !unlisted.borrow().contains_key(id));
        for statuses in pieces(statuses) {
            self.send(from_node::Message::Statuses(proto::Statuses { statuses }))
                .await?;
        }
        Ok(())
    }

    pub(super) async fn send(&self, message: from_node::Message) -> Result<(), ()> {
        self.out
            .send(FromNode {
                message: Some(message),
            })
            .await
            .map_err(|_| ())
    }
}

//! Subscribers to a container's live output: `docker attach`, and `docker run` without `-d`.

use bytes::Bytes;
use model::log::Source;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::sync::mpsc::{self, Receiver, Sender};

/// Pieces that may wait for a subscriber: a slow one slows the container down (Docker's way) …
const QUEUE: usize = 16;
/// … but one that takes nothing for so long is dropped.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

type Piece = (Source, Bytes);

/// Subscribers by the ids of containers.
#[derive(Default)]
pub(crate) struct OutputSubscribers(Mutex<HashMap<String, Vec<Sender<Piece>>>>);

impl OutputSubscribers {
    /// Adds a subscriber.
    pub fn subscribe(&self, id: &str) -> Receiver<Piece> {
        let (subscriber, pieces) = mpsc::channel(QUEUE);
        let mut all = self.0.lock();
        // Those that disconnected before the container wrote anything.
        all.retain(|_, subscribers| {
            subscribers.retain(|subscriber| !subscriber.is_closed());
            !subscribers.is_empty()
        });
        all.entry(id.to_owned()).or_default().push(subscriber);
        pieces
    }

    /// Sends a piece to all subscribers of a container.
    pub async fn publish(&self, id: &str, source: Source, piece: &[u8]) {
        let Some(subscribers) = self.0.lock().get(id).cloned() else {
            return;
        };
        if piece.is_empty() {
            return;
        }
        let piece = Bytes::copy_from_slice(piece);
        for subscriber in subscribers {
            let sent = subscriber
                .send_timeout((source, piece.clone()), STALL_TIMEOUT)
                .await;
            if sent.is_err() {
                let mut all = self.0.lock();
                if let Some(subscribers) = all.get_mut(id) {
                    subscribers.retain(|other| !other.same_channel(&subscriber));
                }
            }
        }
    }

    /// Ends the output of a container for its subscribers.
    pub fn close(&self, id: &str) {
        self.0.lock().remove(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_subscriber_that_takes_nothing_holds_up_nobody() {
        let all = OutputSubscribers::default();
        let (mut reads, gone, mut stalled) = (all.subscribe("a"), all.subscribe("a"), all.subscribe("a"));
        drop(gone);
        let read = tokio::spawn(async move {
            let mut bytes = Vec::new();
            while let Some((_, piece)) = reads.recv().await {
                bytes.extend_from_slice(&piece);
            }
            bytes.len()
        });
        for _ in 0..QUEUE + 3 {
            all.publish("a", Source::Stdout, b"x").await;
        }
        assert_eq!(all.0.lock()["a"].len(), 1);
        all.close("a");
        assert_eq!(read.await.unwrap(), QUEUE + 3);
        let mut left = 0;
        while stalled.recv().await.is_some() {
            left += 1;
        }
        assert_eq!(left, QUEUE);
    }
}

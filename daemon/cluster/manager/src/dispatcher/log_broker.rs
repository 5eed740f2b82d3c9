//! Subscriptions to the logs of nodes' tasks, and the lines that nodes send for them (swarmkit's log broker).

use futures::stream::{self, BoxStream, StreamExt as _};
use model::{LogLine, NodeId};
use parking_lot::Mutex;
use rpc::proto::{Lines, LinesEnd, UnsubscribeLogs, from_leader};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;

/// Batches that may wait for a reader, of each subscription.
pub(super) const QUEUE: usize = 64;
/// The longest that a node's session waits for a reader before the subscription is cut.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Lines, or the reason why there are no more.
pub(super) type Batch = Result<Vec<LogLine>, String>;

/// Queries of logs that nodes are answering.
#[derive(Default)]
pub struct LogBroker {
    next: AtomicU64,
    pub(super) subscriptions: Mutex<HashMap<u64, Subscription>>,
}

/// A query of logs that a node is answering. Dropping it cuts it.
pub(super) struct Subscription {
    node: NodeId,
    lines: mpsc::Sender<Vec<LogLine>>,
    /// Apart from the lines: however many wait, there is room for the end.
    end: oneshot::Sender<Result<(), String>>,
}

/// An event of a subscription: lines, then one of the others.
pub(super) enum LogEvent {
    Lines(Vec<LogLine>),
    /// All lines are there, or the node's reason why some are not.
    End(Result<(), String>),
    /// There may be more.
    Cut,
}

pub(super) type Answer = BoxStream<'static, (u64, LogEvent)>;

impl LogBroker {
    /// Opens a subscription to a node.
    pub(super) fn open(&self, node: &NodeId) -> (u64, Answer) {
        let number = self.next.fetch_add(1, Ordering::Relaxed) + 1;
        let ((lines, event), (end, ended)) = (mpsc::channel(QUEUE), oneshot::channel());
        let node = node.clone();
        self.subscriptions
            .lock()
            .insert(number, Subscription { node, lines, end });
        let ended = stream::once(ended).map(|end| end.map_or(LogEvent::Cut, LogEvent::End));
        let event = ReceiverStream::new(event).map(LogEvent::Lines).chain(ended);
        (number, event.map(move |event| (number, event)).boxed())
    }

    fn reader(&self, node: &NodeId, subscription: u64) -> Option<mpsc::Sender<Vec<LogLine>>> {
        let subscriptions = self.subscriptions.lock();
        let known = subscriptions
            .get(&subscription)
            .filter(|known| known.node == *node)?;
        Some(known.lines.clone())
    }

    pub(super) fn cut(&self, subscription: u64) {
        self.subscriptions.lock().remove(&subscription);
    }

    /// Cuts the subscriptions of a session that is over: they get no answer any more.
    pub(crate) fn session_ended(&self, node: &NodeId) {
        self.subscriptions
            .lock()
            .retain(|_, subscription| subscription.node != *node);
    }

    /// Takes lines from a node; those that nobody asked it for are dropped. False if it need not send more of them.
    pub(super) async fn take(&self, node: &NodeId, lines: Lines) -> bool {
        let subscription = lines.subscription;
        let Some(reader) = self.reader(node, subscription) else {
            return true;
        };
        let lines = lines.lines.into_iter().filter_map(|line| line.of_node(node));
        let lines = lines.collect();
        let taken = reader.send_timeout(lines, TIMEOUT).await.is_ok();
        if !taken {
            self.cut(subscription);
        }
        taken
    }

    /// Ends a subscription: the node has sent all lines, or explains why it can't.
    pub(crate) fn end(&self, node: &NodeId, end: LinesEnd) {
        let mut subscriptions = self.subscriptions.lock();
        if subscriptions
            .get(&end.subscription)
            .is_none_or(|known| known.node != *node)
        {
            return;
        }
        if let Some(subscription) = subscriptions.remove(&end.subscription) {
            let outcome = if end.error.is_empty() {
                Ok(())
            } else {
                Err(end.error)
            };
            // The reader may have gone.
            let _ = subscription.end.send(outcome);
        }
    }
}

pub(super) fn unsubscribe(subscription: u64) -> from_leader::Message {
    from_leader::Message::UnsubscribeLogs(UnsubscribeLogs { subscription })
}

//! Publishes this node's container logs to the leader.

use exec::Executor;
use futures::StreamExt as _;
use rpc::proto::{FromNode, Line, Lines, LinesEnd, SubscribeLogs, from_node};
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;

/// Requests answered at the same time; one more is rejected with an explanation.
const MAX_REQUESTS: usize = 64;
/// Lines and bytes of one message.
const MAX_LINES: usize = 128;
const MAX_BYTES: usize = 64 << 10;

/// The running log requests, which are aborted on drop.
pub(crate) struct LogPublisher {
    executor: Arc<dyn Executor>,
    out: mpsc::Sender<FromNode>,
    running: HashMap<u64, AbortHandle>,
}

impl Drop for LogPublisher {
    fn drop(&mut self) {
        self.running.values().for_each(AbortHandle::abort);
    }
}

impl LogPublisher {
    pub fn new(executor: Arc<dyn Executor>, out: mpsc::Sender<FromNode>) -> Self {
        Self {
            executor,
            out,
            running: HashMap::new(),
        }
    }

    pub fn begin(&mut self, call: SubscribeLogs) {
        self.running.retain(|_, reader| !reader.is_finished());
        let (id, out, executor) = (call.subscription, self.out.clone(), self.executor.clone());
        let busy = self.running.len() >= MAX_REQUESTS;
        let reader = tokio::spawn(async move {
            let error = match busy {
                true => "too many log readers on this node".to_owned(),
                false => publish(&*executor, call, &out).await.err().unwrap_or_default(),
            };
            let _ = out
                .send(message(from_node::Message::LinesEnd(LinesEnd {
                    subscription: id,
                    error,
                })))
                .await;
        });
        self.running.insert(id, reader.abort_handle());
    }

    pub fn end(&mut self, subscription: u64) {
        if let Some(reader) = self.running.remove(&subscription) {
            reader.abort();
        }
    }
}

fn message(message: from_node::Message) -> FromNode {
    FromNode {
        message: Some(message),
    }
}

async fn publish(
    executor: &dyn Executor,
    call: SubscribeLogs,
    out: &mpsc::Sender<FromNode>,
) -> Result<(), String> {
    let options = call.options();
    let tasks = call.tasks.into_iter().map(Into::into).collect();
    let mut stream = executor.logs(tasks, options).ready_chunks(MAX_LINES);
    let mut outcome = Ok(());
    while let Some(chunk) = stream.next().await {
        let mut batch = Vec::new();
        let mut bytes = 0;
        for line in chunk {
            let line = match line {
                Ok(line) => line,
                // Reported at the end, so that it hides no lines.
                Err(error) => {
                    outcome = Err(error);
                    continue;
                }
            };
            bytes += line.data.len();
            batch.push(Line::from(line));
            if bytes >= MAX_BYTES {
                send(out, call.subscription, std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
        }
        if !batch.is_empty() {
            send(out, call.subscription, batch).await?;
        }
    }
    outcome
}

async fn send(out: &mpsc::Sender<FromNode>, subscription: u64, lines: Vec<Line>) -> Result<(), String> {
    let lines = message(from_node::Message::Lines(Lines { subscription, lines }));
    out.send(lines)
        .await
        .map_err(|_| "the session has ended".to_owned())
}

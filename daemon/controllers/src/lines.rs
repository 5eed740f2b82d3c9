//! Responses of long-running work, as lines of JSON.

use bytes::Bytes;
use serde_json::{Value, json};
use server::backend::Stream;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// The sender of a response's lines, until the client disconnects.
#[derive(Clone)]
pub(super) struct Lines(mpsc::Sender<Result<Bytes, String>>);

fn line(line: &Value) -> Bytes {
    Bytes::from(format!("{line}\r\n"))
}

impl Lines {
    /// A sender and its lines. Dropping the stream counts as a disconnect.
    pub fn channel() -> (Self, Stream<Bytes>) {
        let (out, lines) = mpsc::channel(16);
        (Self(out), Box::pin(ReceiverStream::new(lines)))
    }

    /// A sender whose lines are dropped while the future runs.
    pub fn ignored() -> (Self, impl Future<Output = std::convert::Infallible>) {
        let (out, mut lines) = mpsc::channel(1);
        (Self(out), async move {
            while lines.recv().await.is_some() {}
            std::future::pending().await
        })
    }

    /// Sends a line, once the reader has room for it.
    pub async fn send(&self, value: &Value) -> Result<(), String> {
        let sent = self.0.send(Ok(line(value))).await;
        sent.map_err(|_| "the client disconnected".to_owned())
    }

    /// Waits until the client has disconnected.
    pub async fn closed(&self) {
        self.0.closed().await;
    }
}

/// Streams the lines of work that runs until it is done or the client disconnects.
pub(super) fn lines<Working: Future<Output = Result<(), String>> + Send + 'static>(
    work: impl FnOnce(Lines) -> Working,
) -> Stream<Bytes> {
    let (out, lines) = Lines::channel();
    let working = work(out.clone());
    tokio::spawn(async move {
        if let Err(error) = working.await {
            let _ = out.send(&json!({ "error": error })).await;
        }
    });
    lines
}

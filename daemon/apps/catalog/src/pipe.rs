//! Feeds an asynchronous stream to a blocking reader.

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use std::io::{self, Read};
use tokio::sync::mpsc;

/// Ends with an error unless the stream itself has ended, so a cancelled transfer is never taken for a whole one.
pub(crate) struct Pipe {
    /// `None` marks the stream's end.
    chunks: mpsc::Receiver<Option<io::Result<Bytes>>>,
    rest: Bytes,
    has_ended: bool,
}

impl Read for Pipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() && !self.has_ended {
            match self.chunks.blocking_recv().ok_or(io::ErrorKind::BrokenPipe)? {
                Some(chunk) => self.rest = chunk?,
                None => self.has_ended = true,
            }
        }
        let length = buffer.len().min(self.rest.len());
        buffer[..length].copy_from_slice(&self.rest.split_to(length));
        Ok(length)
    }
}

/// Runs `work` on a blocking thread. If the future is dropped, the next read fails.
pub(crate) async fn read<T: Send + 'static>(
    mut stream: BoxStream<'_, io::Result<Bytes>>,
    work: impl FnOnce(Pipe) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let (sender, chunks) = mpsc::channel(1);
    let pipe = Pipe {
        chunks,
        rest: Bytes::new(),
        has_ended: false,
    };
    let working = tokio::task::spawn_blocking(move || work(pipe));
    loop {
        let chunk = tokio::select! {
            chunk = stream.next() => chunk,
            () = sender.closed() => break,
        };
        let is_last = !matches!(chunk, Some(Ok(_)));
        if sender.send(chunk).await.is_err() || is_last {
            break;
        }
    }
    drop(sender);
    working.await?
}

//! A client's socket, which is closed gently after an upload.
//!
//! Closing a socket with unread data resets the connection, and a client that is still sending then loses the response that refuses its upload.

use crate::handler::Client;
use std::io::{IoSlice, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// How long the rest of an upload is discarded, and the longest pause in it. Both are nginx's.
const LINGER: Duration = Duration::from_secs(30);
const SILENCE: Duration = Duration::from_secs(5);

/// A client's socket.
pub struct Lingering {
    /// Only taken on drop.
    stream: Option<TcpStream>,
    client: Arc<Client>,
}

impl Lingering {
    pub fn new(stream: TcpStream, client: Arc<Client>) -> Self {
        let stream = Some(stream);
        Self { stream, client }
    }

    fn with<T>(&mut self, poll: impl FnOnce(Pin<&mut TcpStream>) -> Poll<T>) -> Poll<T> {
        self.stream
            .as_mut()
            .map_or(Poll::Pending, |stream| poll(Pin::new(stream)))
    }
}

impl Drop for Lingering {
    fn drop(&mut self) {
        let stream = self.stream.take();
        let stream = stream.filter(|_| self.client.may_be_uploading.load(Ordering::Relaxed));
        if let (Some(stream), Ok(runtime)) = (stream, tokio::runtime::Handle::try_current()) {
            let client = self.client.clone();
            runtime.spawn(async move {
                tokio::select! {
                    _ = timeout(LINGER, discard(stream)) => {}
                    () = client.ticket.ended() => {}
                }
            });
        }
    }
}

async fn discard(mut stream: TcpStream) {
    let _ = stream.shutdown().await;
    let mut buffer = vec![0; 16 << 10];
    while let Ok(Ok(1..)) = timeout(SILENCE, stream.read(&mut buffer)).await {}
}

impl AsyncRead for Lingering {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        self.with(|stream| stream.poll_read(cx, buf))
    }
}

impl AsyncWrite for Lingering {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<Result<usize>> {
        self.with(|stream| stream.poll_write(cx, buf))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        self.with(|stream| stream.poll_write_vectored(cx, bufs))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        self.with(|stream| stream.poll_flush(cx))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        self.with(|stream| stream.poll_shutdown(cx))
    }
}

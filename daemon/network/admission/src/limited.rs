//! A stream that enforces its ticket.

use crate::Ticket;
use std::io::{Error, ErrorKind, IoSlice, Result};
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A stream that fails once its connection is evicted, outlives its lifetime or has sent too much. It holds the connection's seat, also after
/// an upgrade to another protocol.
pub struct Limited<S> {
    stream: S,
    ticket: Ticket,
    /// None once the ticket has ended.
    ended: Option<Pin<Box<dyn Future<Output = ()> + Send + Sync>>>,
}

impl<S> Limited<S> {
    /// Limits a stream.
    pub fn new(stream: S, ticket: Ticket) -> Self {
        let watched = ticket.clone();
        Self {
            stream,
            ticket,
            ended: Some(Box::pin(async move { watched.ended().await })),
        }
    }

    /// The stream itself.
    pub fn get_ref(&self) -> &S {
        &self.stream
    }

    /// The connection's ticket.
    pub fn ticket(&self) -> &Ticket {
        &self.ticket
    }

    /// Fails if the ticket has ended, and else has the task woken when it does.
    fn check(&mut self, cx: &mut Context<'_>) -> Result<()> {
        if let Some(ended) = &mut self.ended
            && (!self.ticket.is_limited() || ended.as_mut().poll(cx).is_pending())
        {
            return Ok(());
        }
        self.ended = None;
        Err(Error::new(
            ErrorKind::TimedOut,
            "the connection was evicted, or exceeded its lifetime",
        ))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Limited<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        self.check(cx)?;
        let before = buf.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, buf);
        if self.ticket.receive(buf.filled().len() - before) {
            return read;
        }
        buf.set_filled(before);
        Poll::Ready(Err(Error::other("an unauthenticated client sent too much data")))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Limited<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<Result<usize>> {
        self.check(cx)?;
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        self.check(cx)?;
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Limits, Overflow, Pool, Source};
    use std::time::Duration;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
    use tokio::time::timeout;

    const LIFETIME: Duration = Duration::from_secs(30);
    const BYTES: usize = 10;

    fn strangers() -> Pool {
        let limits = Limits {
            total: 1,
            per_source: 1,
            overflow: Overflow::Evict,
            lifetime: Some(LIFETIME),
            bytes: Some(BYTES),
        };
        Pool::new("strangers", limits)
    }

    fn connect(pool: &Pool) -> (DuplexStream, Limited<DuplexStream>) {
        let (client, server) = duplex(100);
        (client, Limited::new(server, pool.admit(Source::LOCAL).unwrap()))
    }

    #[tokio::test(start_paused = true)]
    async fn a_stranger_that_neither_sends_nor_reads_is_closed() {
        let (_client, mut server) = connect(&strangers());
        assert!(timeout(LIFETIME / 2, server.read_u8()).await.is_err());
        let written = timeout(LIFETIME, server.write_all(&[0; 101])).await.unwrap();
        assert_eq!(written.unwrap_err().kind(), ErrorKind::TimedOut);
        assert!(server.read_u8().await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn an_evicted_stranger_is_closed_at_once() {
        let pool = strangers();
        let (_client, mut server) = connect(&pool);
        let (read, _newer) = tokio::join!(timeout(LIFETIME / 2, server.read_u8()), async { connect(&pool) });
        assert!(read.unwrap().is_err());
    }

    #[tokio::test]
    async fn a_stranger_may_send_up_to_its_limit() {
        let (mut client, mut server) = connect(&strangers());
        client.write_all(&[0; BYTES + 1]).await.unwrap();
        assert!(server.read_exact(&mut [0; BYTES]).await.is_ok());
        assert!(server.read_u8().await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn an_authenticated_client_has_no_such_limits() {
        let (pool, members) = (strangers(), Pool::new("members", Limits::trusted(1, 1)));
        let (mut client, mut server) = connect(&pool);
        server.ticket().move_to(&members, Duration::ZERO).await.unwrap();
        let _stranger = connect(&pool);
        assert!(timeout(LIFETIME * 2, server.ticket().ended()).await.is_err());
        client.write_all(&[0; BYTES * 2]).await.unwrap();
        assert!(server.read_exact(&mut [0; BYTES * 2]).await.is_ok());
    }
}

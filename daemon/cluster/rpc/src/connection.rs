//! One connection to a node: HTTP/2 over TLS, until it is closed or this board loses the source address.

use crate::Pace;
use futures::future::BoxFuture;
use hyper_util::rt::TokioIo;
use pki::{Clock, Peer, PeerCertificate};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::{Notify, watch};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint};

/// The addresses that this board has.
pub type OwnAddresses = watch::Receiver<Arc<BTreeSet<IpAddr>>>;

/// Connecting failed.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    /// The node's address is unknown.
    #[error("the node's address is unknown")]
    NoAddress,
    /// Connecting timed out.
    #[error("{0} does not answer")]
    TimedOut(SocketAddr),
    /// Refused, no route, or the handshake failed.
    #[error("connecting to {0}: {1}")]
    Io(SocketAddr, std::io::Error),
    /// The TLS handshake succeeded, but HTTP/2 failed.
    #[error("connecting to {0}: {1}")]
    Http(SocketAddr, #[source] tonic::transport::Error),
}

/// An established connection. It never reconnects: [`crate::Pool`] does, so that each new connection is authenticated again.
#[derive(Clone, Debug)]
pub struct Dialed {
    /// For the generated clients.
    pub channel: Channel,
    /// The channel's exporter, for proofs bound to it.
    pub exporter: [u8; 32],
    /// The certificate of the member that answered; none if it was not of a cluster.
    certificate: Option<PeerCertificate>,
    clock: Clock,
    alive: Arc<AtomicBool>,
    cut: Arc<Notify>,
}

impl Dialed {
    /// False once the connection is gone, or the certificate at its other end has expired.
    pub fn is_alive(&self) -> bool {
        let expired = self
            .certificate
            .as_ref()
            .is_some_and(|certificate| certificate.expired(&self.clock));
        self.alive.load(Ordering::Relaxed) && !expired
    }

    /// The member that answered; none if it was not of a cluster.
    pub fn peer(&self) -> Option<&Peer> {
        self.certificate.as_ref().map(|certificate| &certificate.peer)
    }

    /// Closes the connection and aborts its requests.
    pub fn cut(&self) {
        self.cut.notify_one();
    }
}

/// Connects to `address`; `config` says whom to expect there.
pub(crate) async fn connect(
    address: SocketAddr,
    config: Arc<rustls::ClientConfig>,
    clock: &Clock,
    own: Option<OwnAddresses>,
    pace: Pace,
) -> Result<Dialed, DialError> {
    let stream = crate::segments::connect(address).await;
    let stream = stream.map_err(|error| DialError::Io(address, error))?;
    handshake(stream, address, config, clock, own, pace).await
}

/// Begins TLS and HTTP/2 on a TCP connection to `address`.
///
/// # Errors
/// [`DialError`]: all of them may pass.
pub async fn handshake(
    stream: TcpStream,
    address: SocketAddr,
    config: Arc<rustls::ClientConfig>,
    clock: &Clock,
    own: Option<OwnAddresses>,
    pace: Pace,
) -> Result<Dialed, DialError> {
    let io = |error| DialError::Io(address, error);
    prepare(&stream).map_err(io)?;
    let from = stream.local_addr().map_err(io)?.ip().to_canonical();
    // Nodes are identified by their keys: the server name is ignored.
    let stream = TlsConnector::from(config)
        .connect(pki::tls::server_name(), stream)
        .await
        .map_err(|error| io(own_reason(error)))?;
    let (_, session) = stream.get_ref();
    let certificate = PeerCertificate::of(session.peer_certificates().unwrap_or_default());
    let exporter = pki::exporter(session).map_err(|error| io(std::io::Error::other(error)))?;
    let alive = Arc::new(AtomicBool::new(true));
    let cut = Arc::new(Notify::new());
    let watched = WatchedStream {
        stream,
        over: Some(Box::pin(over(from, own, cut.clone()))),
        _end: End(alive.clone()),
    };
    let channel = channel(watched, pace)
        .await
        .map_err(|error| DialError::Http(address, error))?;
    Ok(Dialed {
        channel,
        exporter,
        certificate,
        clock: clock.clone(),
        alive,
        cut,
    })
}

/// Disables Nagle's algorithm, and discards unsent data on close. The kernel would otherwise retransmit for a minute or two, and a
/// briefly partitioned board would receive a request that its sender has already retried elsewhere.
fn prepare(stream: &TcpStream) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    stream.set_zero_linger()
}

/// Completes when the connection must close: it is cut, or its source address is gone.
async fn over(from: IpAddr, own: Option<OwnAddresses>, cut: Arc<Notify>) {
    let gone = async {
        if let Some(mut own) = own.filter(|_| !from.is_loopback()) {
            // A newly acquired address may not be in the list yet.
            let listed = own.wait_for(|own| own.contains(&from)).await.is_ok();
            if listed && own.wait_for(|own| !own.contains(&from)).await.is_ok() {
                return;
            }
        }
        std::future::pending().await
    };
    tokio::select! {
        () = gone => {}
        () = cut.notified() => {}
    }
}

/// Unwraps our own reason for rejecting a certificate from the rustls error.
fn own_reason(error: std::io::Error) -> std::io::Error {
    use rustls::{CertificateError, Error};
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    let why = match inner {
        Some(Error::InvalidCertificate(CertificateError::Other(why))) => Some(why.0.to_string()),
        _ => None,
    };
    why.map_or(error, std::io::Error::other)
}

/// HTTP/2 over the one stream; pings notice a peer that was cut off.
async fn channel(stream: WatchedStream, pace: Pace) -> Result<Channel, tonic::transport::Error> {
    let once = parking_lot::Mutex::new(Some(stream));
    let connector = tower::service_fn(move |_| {
        let stream = once.lock().take();
        async move {
            stream
                .map(TokioIo::new)
                .ok_or_else(|| std::io::Error::other("connection lost"))
        }
    });
    Endpoint::from_static("http://node")
        .http2_keep_alive_interval(pace.scale(Duration::from_secs(1)))
        .keep_alive_timeout(pace.scale(Duration::from_secs(2)))
        .keep_alive_while_idle(true)
        .initial_stream_window_size(crate::STREAM_WINDOW)
        .initial_connection_window_size(crate::CONNECTION_WINDOW)
        .connect_with_connector(connector)
        .await
}

struct End(Arc<AtomicBool>);

impl Drop for End {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Relaxed);
    }
}

/// A stream that signals when HTTP/2 drops it, and fails once the connection must close.
struct WatchedStream {
    stream: TlsStream<TcpStream>,
    /// None once it has ended.
    over: Option<BoxFuture<'static, ()>>,
    _end: End,
}

mod io {
    use super::WatchedStream;
    use std::io::{Error, ErrorKind, Result};
    use std::pin::Pin;
    use std::task::{Context, Poll};
    use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

    impl AsyncRead for WatchedStream {
        fn poll_read(
            mut self: Pin<&mut Self>,
            cx: &mut Context<'_>,
            buf: &mut ReadBuf<'_>,
        ) -> Poll<Result<()>> {
            // HTTP/2 always reads, so this is polled as long as the connection lives.
            if let Some(over) = &mut self.over {
                if over.as_mut().poll(cx).is_pending() {
                    return Pin::new(&mut self.stream).poll_read(cx, buf);
                }
                self.over = None;
            }
            Poll::Ready(Err(Error::new(
                ErrorKind::ConnectionAborted,
                "the peer's address has changed",
            )))
        }
    }

    impl AsyncWrite for WatchedStream {
        fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<Result<usize>> {
            Pin::new(&mut self.stream).poll_write(cx, buf)
        }

        fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
            Pin::new(&mut self.stream).poll_flush(cx)
        }

        fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
            Pin::new(&mut self.stream).poll_shutdown(cx)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncReadExt as _;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn what_was_not_delivered_goes_with_the_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (mut accepted, _) = listener.accept().await.unwrap();
        prepare(&stream).unwrap();
        stream.writable().await.unwrap();
        // More than the other end takes while it reads nothing.
        while stream.try_write(&[0; 4096]).is_ok() {}
        drop(stream);
        let read = accepted.read_to_end(&mut Vec::new()).await;
        assert!(read.is_err(), "all of it came: {read:?}");
    }

    fn own(addresses: &[&str]) -> Arc<BTreeSet<IpAddr>> {
        Arc::new(addresses.iter().map(|address| address.parse().unwrap()).collect())
    }

    #[tokio::test]
    async fn a_connection_is_over_when_its_address_is_gone() {
        let (held, addresses) = watch::channel(own(&["10.0.0.2"]));
        let from = "10.0.0.7".parse().unwrap();
        let over = tokio::spawn(over(from, Some(addresses), Arc::default()));
        for (now, is_over) in [
            (&["10.0.0.2"][..], false),
            (&["10.0.0.2", "10.0.0.7"], false),
            (&["10.0.0.7"], false),
            (&["10.0.0.2"], true),
        ] {
            held.send_replace(own(now));
            for _ in 0..10 {
                tokio::task::yield_now().await;
            }
            assert_eq!(over.is_finished(), is_over, "{now:?}");
        }
    }
}

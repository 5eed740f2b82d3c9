//! The listeners for other boards, and their connections.
//!
//! ```text
//!  accept ──→ handshake ──┬─→ members
//!                         ├─→ strangers: no certificate, or that of a removed node
//!                         └─→ refused: every call gets RESOURCE_EXHAUSTED
//! ```
//! Each of the three has an HTTP/2 server of its own, as streams and windows are settings of a server. `daemon/docs/reference/boards.md` lists the limits.

use crate::Caller;
use crate::reserved::{Reservation, Reserved};
use admission::{Limited, Overflow, Pool, Source};
use futures::FutureExt as _;
use model::LastMessage;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::Connected;

/// Bytes that a handshake may take, and again a stranger's calls: a request to join has about 2 KiB. Handlers check their caller only once a
/// whole message is in memory.
const STRANGER_BYTES: usize = 32 << 10;
/// Concurrent calls on a stranger's connection.
const STRANGER_STREAMS: u32 = 4;
/// A stranger's flow control windows: the smallest that HTTP/2 has for a connection.
const STRANGER_WINDOW: u32 = 65_535;
/// A stranger's headers of one call, uncompressed, in bytes.
const STRANGER_HEADERS: u32 = 4 << 10;
/// For a refused caller to make its call, and again to read the refusal.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);
/// The interval and the timeout of keepalive pings to members.
const PING_INTERVAL: Duration = Duration::from_secs(5);
/// The delay after a failed accept.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The limits of connections, by what is known of their callers.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// During the TLS handshake.
    pub handshakes: admission::Limits,
    /// Of callers that are no members.
    pub strangers: admission::Limits,
    /// Of members, beyond their reserved connections.
    pub members: admission::Limits,
    /// Connections that each member has for itself: by default one for its session, and one for its requests.
    pub reserved: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            handshakes: admission::Limits {
                total: 256,
                per_source: 64,
                overflow: Overflow::Evict,
                lifetime: Some(Duration::from_secs(5)),
                bytes: Some(STRANGER_BYTES),
            },
            strangers: admission::Limits {
                total: 128,
                per_source: 32,
                overflow: Overflow::RefuseSource,
                lifetime: Some(Duration::from_secs(30)),
                bytes: Some(STRANGER_BYTES),
            },
            members: admission::Limits::trusted(512, 128),
            reserved: 2,
        }
    }
}

/// The listeners of a board, for other boards and for itself.
pub struct Listeners {
    /// At the address of its settings.
    pub first: TcpListener,
    /// At loopback, unless the first one listens there as well: a leader reaches itself also while its board lacks that address.
    pub loopback: Option<TcpListener>,
    /// At the address that its user has added.
    pub second: watch::Receiver<Option<Arc<TcpListener>>>,
}

impl Listeners {
    /// Accepts a connection at any of them.
    async fn accept(&mut self) -> std::io::Result<(TcpStream, SocketAddr)> {
        loop {
            let second = self.second.borrow_and_update().clone();
            tokio::select! {
                accepted = self.first.accept() => return accepted,
                accepted = accept_at(self.loopback.as_ref()) => return accepted,
                accepted = accept_at(second.as_deref()) => return accepted,
                Ok(()) = self.second.changed() => {}
            }
        }
    }
}

/// Accepts a connection at a listener, if there is one.
async fn accept_at(listener: Option<&TcpListener>) -> std::io::Result<(TcpStream, SocketAddr)> {
    match listener {
        Some(listener) => listener.accept().await,
        None => std::future::pending().await,
    }
}

/// Accepts connections until `shutdown` ends, and lets `routes` answer. A new identity in `tls` holds for connections made after it; a node
/// that `trust` bars, or whose certificate expires, is refused from its next request on.
///
/// # Errors
/// Those of the HTTP server; a connection that fails only ends itself.
pub async fn serve(
    listeners: Listeners,
    tls: watch::Receiver<Arc<rustls::ServerConfig>>,
    trust: pki::Trust,
    routes: Routes,
    limits: Limits,
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> Result<(), tonic::transport::Error> {
    let shutdown = shutdown.shared();
    let start = |mut server: Server, routes: Routes| {
        let (ready, incoming) = mpsc::channel::<Connection>(16);
        let incoming = tokio_stream::StreamExt::map(ReceiverStream::new(incoming), Ok::<_, std::io::Error>);
        let router = server.add_routes(routes);
        let serving = router.serve_with_incoming_shutdown(incoming, shutdown.clone());
        (ready, Box::pin(serving))
    };
    let (to_members, members) = start(member_server(), routes.clone());
    let (to_strangers, strangers) = start(stranger_server(), routes);
    let refusing = stranger_server()
        .max_connection_age(REFUSAL_TIMEOUT)
        .max_connection_age_grace(REFUSAL_TIMEOUT);
    let (to_refused, refused) = start(refusing, refusals());
    let gate = Gate {
        trust,
        handshakes: Pool::new("TLS handshakes on the cluster port", limits.handshakes),
        strangers: Pool::new(
            "unauthenticated connections on the cluster port",
            limits.strangers,
        ),
        members: Pool::new("connections from cluster members", limits.members),
        sessions: Pool::new(
            "reserved connections from cluster members",
            admission::Limits::trusted(usize::MAX, limits.members.per_source),
        ),
        reserved: (Reserved::default(), limits.reserved),
        to_members,
        to_strangers,
        to_refused,
    };
    let accepting = tokio::spawn(accept(listeners, tls, Arc::new(gate)));
    let served = tokio::try_join!(members, strangers, refused);
    accepting.abort();
    served.map(drop)
}

fn member_server() -> Server {
    Server::builder()
        .http2_keepalive_interval(Some(PING_INTERVAL))
        .http2_keepalive_timeout(Some(PING_INTERVAL))
        .max_concurrent_streams(crate::MAX_STREAMS)
        .initial_stream_window_size(crate::STREAM_WINDOW)
        .initial_connection_window_size(crate::CONNECTION_WINDOW)
}

fn stranger_server() -> Server {
    Server::builder()
        .max_concurrent_streams(STRANGER_STREAMS)
        .initial_stream_window_size(STRANGER_WINDOW)
        .initial_connection_window_size(STRANGER_WINDOW)
        .http2_max_header_list_size(STRANGER_HEADERS)
}

/// Routes that refuse every call.
fn refusals() -> Routes {
    let refuse = || {
        let status = Status::resource_exhausted(
            "the board has too many connections, from this address or in total: try again in a moment",
        );
        std::future::ready(status.into_http::<tonic::body::Body>())
    };
    Routes::default().into_axum_router().fallback(refuse).into()
}

/// The pools of connections, and the ways to their servers.
struct Gate {
    trust: pki::Trust,
    handshakes: Pool,
    strangers: Pool,
    members: Pool,
    /// Limits the reserved connections by address.
    sessions: Pool,
    /// Limits them by node.
    reserved: (Reserved, usize),
    to_members: mpsc::Sender<Connection>,
    to_strangers: mpsc::Sender<Connection>,
    to_refused: mpsc::Sender<Connection>,
}

async fn accept(mut listeners: Listeners, tls: watch::Receiver<Arc<rustls::ServerConfig>>, gate: Arc<Gate>) {
    let mut last_error = LastMessage::default();
    loop {
        let (stream, address) = match listeners.accept().await {
            Ok(accepted) => {
                last_error.clear();
                accepted
            }
            // Most likely out of file descriptors: wait for some to be freed.
            Err(error) => {
                if last_error.is_news(&error.to_string()) {
                    tracing::warn!(%error, "accepting connections failed, retrying");
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
                continue;
            }
        };
        let Ok(local) = stream.local_addr() else { continue };
        let Ok(ticket) = gate.handshakes.admit(Source::new(address.ip(), local.ip())) else {
            continue;
        };
        let (config, gate) = (tls.borrow().clone(), gate.clone());
        tokio::spawn(async move {
            match handshake(Limited::new(stream, ticket), address, config, &gate.trust).await {
                Ok(connection) => gate.pass(connection).await,
                Err(error) => tracing::debug!(%address, %error, "handshake failed"),
            }
        });
        // A burst waits in the kernel's queue while the processors are busy. Otherwise its last handshakes would evict its first.
        tokio::task::yield_now().await;
    }
}

impl Gate {
    /// Hands a connection to the server for its kind of caller.
    async fn pass(&self, mut connection: Connection) {
        let peer = connection.caller.member_or_expired();
        let member = peer.filter(|peer| !(self.trust.barred)(&peer.node_id));
        let (reserved, most) = &self.reserved;
        let reservation = member.map(|member| reserved.take(&member.node_id, *most));
        let (pool, server) = match reservation {
            Some(Some(_)) => (&self.sessions, &self.to_members),
            Some(None) => (&self.members, &self.to_members),
            None => (&self.strangers, &self.to_strangers),
        };
        connection._reservation = reservation.flatten();
        let ticket = connection.stream.get_ref().0.ticket().clone();
        let server = match ticket.move_to(pool, Duration::ZERO).await {
            Ok(()) => server,
            Err(_) => &self.to_refused,
        };
        // Fails only at shutdown.
        let _ = server.send(connection).await;
    }
}

async fn handshake(
    stream: Limited<TcpStream>,
    address: SocketAddr,
    config: Arc<rustls::ServerConfig>,
    trust: &pki::Trust,
) -> std::io::Result<Connection> {
    stream.get_ref().set_nodelay(true)?;
    let stream = Box::new(TlsAcceptor::from(config).accept(stream).await?);
    let (_, session) = stream.get_ref();
    let chain = session.peer_certificates().unwrap_or_default();
    let certificate = pki::PeerCertificate::of(chain);
    let exporter = pki::exporter(session).map_err(std::io::Error::other)?;
    Ok(Connection {
        stream,
        caller: Caller {
            certificate,
            exporter,
            address,
            trust: trust.clone(),
        },
        _reservation: None,
    })
}

/// An accepted connection; its seat is freed when it is dropped.
struct Connection {
    stream: Box<TlsStream<Limited<TcpStream>>>,
    caller: Caller,
    _reservation: Option<Reservation>,
}

impl Connected for Connection {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        self.caller.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<std::io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
#[path = "server_tests.rs"]
mod tests;

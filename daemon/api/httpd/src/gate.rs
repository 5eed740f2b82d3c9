//! The limits of each kind of HTTP listener, and the admission of its connections. `daemon/docs/reference/boards.md` lists the same numbers.

use crate::refusal::{self, Format};
use admission::{Limited, Limits, Overflow, Pool, Refusal, Source, Ticket, is_on_lan};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use model::route::{FALLBACK_ADDRESS, Routing};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Semaphore, watch};

/// Largest request head of the Engine API, in bytes. `X-Registry-Config` has the logins of all registries, and a build's URL its arguments.
pub(crate) const API_HEAD: usize = 128 << 10;
/// Largest request head of a browser, in bytes.
pub(crate) const BROWSER_HEAD: usize = 16 << 10;
/// The longest wait of an authenticated client for a seat.
const PATIENCE: Duration = Duration::from_secs(2);
/// Refusals that are being sent at the same time. Beyond that, connections are closed without an answer.
const MAX_REFUSALS: usize = 256;

/// Browsers that have not signed in. One address may be a household's router or a reverse proxy.
pub(crate) const BROWSERS: Limits = Limits {
    total: 256,
    per_source: 96,
    overflow: Overflow::RefuseSource,
    lifetime: Some(Duration::from_secs(30)),
    bytes: None,
};
const SIGNED_IN: Limits = Limits::trusted(256, 128);
/// Browsers at port 80, which close after one response.
const REDIRECTS: Limits = Limits {
    total: 128,
    per_source: 64,
    ..BROWSERS
};
/// Compose opens a connection for each container at once.
const HANDSHAKES: Limits = Limits {
    total: 320,
    per_source: 256,
    overflow: Overflow::Evict,
    lifetime: Some(Duration::from_secs(15)),
    bytes: Some(32 << 10),
};
const CERTIFICATE_HOLDERS: Limits = Limits::trusted(512, 384);
const SOCKET_QUEUE: Limits = Limits::trusted(1024, 1024);
pub(crate) const SOCKET_CLIENTS: Limits = Limits::trusted(512, 512);

/// The clients that a listener answers.
pub enum Audience {
    /// All clients.
    Everybody,
    /// Clients on the LAN, except the tunnels and named proxies of this routing.
    Lan(watch::Receiver<Arc<Routing>>),
    /// The same, and the routes' proxy, which shares its own address with a tunnel in the board's network.
    LanAndProxy(watch::Receiver<Arc<Routing>>),
}

impl Audience {
    pub(crate) fn includes(&self, peer: SocketAddr, local: IpAddr) -> bool {
        match self {
            Self::Everybody => true,
            Self::LanAndProxy(_) if local == IpAddr::V4(FALLBACK_ADDRESS) => true,
            Self::Lan(routing) | Self::LanAndProxy(routing) => {
                is_on_lan(peer.ip())
                    && !routing
                        .borrow()
                        .proxies
                        .is_proxy_to_page(peer, local.to_canonical())
            }
        }
    }
}

/// The pools of one listener.
pub(crate) struct Gate {
    /// New connections.
    strangers: Pool,
    /// Connections of authenticated clients.
    trusted: Pool,
    format: Format,
    refusals: Arc<Semaphore>,
    pub audience: Audience,
}

impl Gate {
    fn new(strangers: Pool, trusted: Pool, format: Format) -> Self {
        Self {
            strangers,
            trusted,
            format,
            refusals: Arc::new(Semaphore::new(MAX_REFUSALS)),
            audience: Audience::Everybody,
        }
    }

    pub fn page(audience: Audience) -> Self {
        let gate = Self::new(
            Pool::new("connections to the web page", BROWSERS),
            Pool::new("signed-in connections to the web page", SIGNED_IN),
            Format::Text,
        );
        Self { audience, ..gate }
    }

    /// Nobody signs in there.
    pub fn port_80(audience: Audience) -> Self {
        let pool = Pool::new("connections to port 80", REDIRECTS);
        let gate = Self::new(pool.clone(), pool, Format::Text);
        Self { audience, ..gate }
    }

    pub fn api_tls() -> Self {
        Self::new(
            Pool::new("TLS handshakes with the Engine API", HANDSHAKES),
            Pool::new("connections to the Engine API", CERTIFICATE_HOLDERS),
            Format::Json,
        )
    }

    pub fn api_socket() -> Self {
        Self::new(
            Pool::new("clients waiting at the Engine API's socket", SOCKET_QUEUE),
            Pool::new("connections to the Engine API's socket", SOCKET_CLIENTS),
            Format::Json,
        )
    }

    /// The task for a new connection: what `serve` makes of it, or its refusal. Without a task the connection is closed.
    pub fn admit<T, S>(
        &self,
        stream: T,
        source: Source,
        serve: impl FnOnce(Limited<T>, Admission) -> Option<S>,
    ) -> Option<BoxFuture<'static, ()>>
    where
        T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        S: Future<Output = ()> + Send + 'static,
    {
        let ticket = match self.strangers.admit(source) {
            Ok(ticket) => ticket,
            Err(refusal) => {
                let permit = self.refusals.clone().try_acquire_owned().ok()?;
                let sent = refusal::send(stream, refusal, self.format);
                return Some(sent.map(move |()| drop(permit)).boxed());
            }
        };
        let admission = Admission {
            ticket: ticket.clone(),
            trusted: self.trusted.clone(),
        };
        let serving = Box::pin(serve(Limited::new(stream, ticket.clone()), admission)?);
        // The stream is not polled while a handler waits.
        let limited = async move {
            tokio::select! {
                () = serving => {}
                () = ticket.ended() => {}
            }
        };
        Some(limited.boxed())
    }
}

/// A connection's admission. Requests of browsers have it in their extensions.
#[derive(Clone)]
pub struct Admission {
    pub(crate) ticket: Ticket,
    trusted: Pool,
}

impl Admission {
    /// True if the connection counts as that of an authenticated client.
    pub fn is_trusted(&self) -> bool {
        self.ticket.is_in(&self.trusted)
    }

    /// Counts the connection as that of an authenticated client: it can't be evicted, and may stay open.
    ///
    /// # Errors
    /// If authenticated clients are at their limit.
    pub async fn trust(&self) -> Result<(), Refusal> {
        self.ticket.move_to(&self.trusted, PATIENCE).await
    }
}

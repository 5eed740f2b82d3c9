//! The proxy's two ports: admission, TLS, HTTP/1.1 and HTTP/2, and the drain before the process exits.

use crate::backends::{BUFFER, shared};
use crate::certificates::provider;
use crate::handler::{self, Client};
use crate::linger::Lingering;
use crate::process::RETRY_DELAY;
use crate::sign_in::SignIn;
use crate::site::Site;
use crate::table::Update;
use crate::visitor::{PeerKind, Visitor};
use admission::{Limits, Pool, Source, is_on_lan};
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use model::route::{ProxyPorts, TrustedProxies};
use parking_lot::Mutex;
use rustls::ServerConfig;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use socket2::{Domain, SockRef, Socket, TcpKeepalive, Type};
use std::convert::Infallible;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use std::{fmt, io};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Clients on the LAN have a pool of their own, so that the internet can't lock them out.
const LAN: Limits = shared(1024, 256);
const INTERNET: Limits = shared(512, 64);
/// A proxy opens a connection for each concurrent request. Each connection counts for its latest client, whose requests are limited.
const PROXIES: Limits = shared(512, usize::MAX);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// For a request's head, and between two requests of HTTP/1.1.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);
/// The silence after which a client is probed.
const KEEPALIVE: Duration = Duration::from_secs(60);
const MAX_STREAMS: u32 = 100;
/// Requests that are cancelled before the proxy has seen them. After a stall, a gallery's requests for some screens arrive with their cancellations.
const MAX_CANCELLED: usize = 400;
/// Handshakes that were redirected here before the packet filter changed complete within this time.
const LAST_ARRIVALS: Duration = Duration::from_secs(1);
/// For uploads and WebSockets of a proxy that was replaced.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(600);

/// The proxy's ports, which are served from the moment that they are open.
pub struct Listeners {
    pub ports: ProxyPorts,
    shared: Arc<Shared>,
}

struct Shared {
    site: Mutex<Arc<Site>>,
    lan: Pool,
    internet: Pool,
    proxied: Pool,
    /// Open connections follow this, and take no more requests once their [`PeerKind`] is outdated. None during the drain.
    proxies: watch::Sender<Option<TrustedProxies>>,
    connections: TaskTracker,
    draining: CancellationToken,
}

struct Tls {
    lan: TlsAcceptor,
    internet: TlsAcceptor,
}

impl Listeners {
    /// Listens at two free ports.
    pub fn open() -> io::Result<Self> {
        let shared = Arc::new(Shared {
            site: Mutex::default(),
            lan: Pool::new("connections from the LAN", LAN),
            internet: Pool::new("connections from the internet", INTERNET),
            proxied: Pool::new("connections from tunnels and proxies", PROXIES),
            proxies: watch::Sender::new(Some(TrustedProxies::default())),
            connections: TaskTracker::new(),
            draining: CancellationToken::new(),
        });
        let acceptor = |is_on_lan| -> io::Result<TlsAcceptor> {
            let shared = shared.clone();
            let mut tls = ServerConfig::builder_with_provider(provider())
                .with_safe_default_protocol_versions()
                .map_err(io::Error::other)?
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(Resolver { shared, is_on_lan }));
            tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
            Ok(Arc::new(tls).into())
        };
        let tls = Tls {
            lan: acceptor(true)?,
            internet: acceptor(false)?,
        };
        let start = |tls| -> io::Result<u16> {
            let listener =
                listen(Ipv6Addr::UNSPECIFIED.into()).or_else(|_| listen(Ipv4Addr::UNSPECIFIED.into()))?;
            let port = listener.local_addr()?.port();
            tokio::spawn(shared.clone().accept(listener, tls));
            Ok(port)
        };
        let ports = ProxyPorts {
            http: start(None)?,
            https: start(Some(tls))?,
        };
        Ok(Self { ports, shared })
    }

    /// Applies an update to all later requests. Returns the problems of its certificates.
    pub fn update(&self, update: Update) -> Vec<String> {
        let (site, problems) = self.shared.site().updated(update);
        self.shared
            .proxies
            .send_if_modified(|old| old.replace(site.proxies.clone()).as_ref() != Some(&site.proxies));
        *self.shared.site.lock() = Arc::new(site);
        problems
    }

    pub fn sign_in(&self) -> Arc<SignIn> {
        self.shared.site().sign_in.clone()
    }

    /// Stops accepting connections, and waits for the requests in flight.
    pub async fn drain(self) {
        sleep(LAST_ARRIVALS).await;
        self.shared.draining.cancel();
        self.shared.proxies.send_replace(None);
        self.shared.connections.close();
        let _ = timeout(DRAIN_TIMEOUT, self.shared.connections.wait()).await;
    }
}

fn listen(address: IpAddr) -> io::Result<TcpListener> {
    let address = SocketAddr::new(address, 0);
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(1024)?;
    TcpListener::from_std(socket.into())
}

impl Shared {
    fn site(&self) -> Arc<Site> {
        self.site.lock().clone()
    }

    async fn accept(self: Arc<Self>, listener: TcpListener, tls: Option<Tls>) {
        while let Some(accepted) = self.draining.run_until_cancelled(listener.accept()).await {
            let Ok((stream, peer)) = accepted else {
                sleep(RETRY_DELAY).await;
                continue;
            };
            let Some(client) = self.admit(&stream, peer, tls.is_some()) else {
                continue;
            };
            let client = Arc::new(client);
            let tls = tls.as_ref().map(|tls| {
                if client.peer.is_on_lan {
                    &tls.lan
                } else {
                    &tls.internet
                }
            });
            let serving = self.clone().serve(stream, client.clone(), tls.cloned());
            tokio::spawn(async move {
                tokio::select! {
                    biased;
                    _ = serving => {}
                    () = client.ticket.ended() => {}
                    // A television on the LAN may pause a film for hours.
                    () = client.progress.stalled(), if !client.peer.is_on_lan => {}
                }
            });
        }
    }

    fn admit(&self, stream: &TcpStream, peer: SocketAddr, is_tls: bool) -> Option<Client> {
        let (address, local) = (peer.ip().to_canonical(), stream.local_addr().ok()?.ip());
        let (site, ends) = (
            self.site(),
            (SocketAddr::new(address, peer.port()), local.to_canonical()),
        );
        let kind = PeerKind::of(&site.proxies, ends.0, ends.1);
        let is_on_lan = kind != PeerKind::Proxy && is_on_lan(address);
        let pool = match kind {
            PeerKind::Proxy => &self.proxied,
            _ if is_on_lan => &self.lan,
            _ if site.is_public() => &self.internet,
            _ => return None,
        };
        let ticket = pool.admit(Source::new(address, local)).ok()?;
        stream.set_nodelay(true).ok()?;
        let keepalive = TcpKeepalive::new().with_time(KEEPALIVE);
        SockRef::from(stream).set_tcp_keepalive(&keepalive).ok()?;
        Some(Client {
            peer: Visitor {
                address,
                is_on_lan,
                is_tls,
            },
            kind,
            ends,
            ticket,
            progress: Arc::default(),
            may_be_uploading: AtomicBool::new(false),
            _open: self.connections.token(),
        })
    }

    /// Serves a connection. Its errors only concern the client, which sees it close.
    async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        client: Arc<Client>,
        tls: Option<TlsAcceptor>,
    ) -> Option<()> {
        let stream = Lingering::new(stream, client.clone());
        // Boxed, so that the binary has each protocol once.
        let (stream, is_http2): (Box<dyn Stream>, bool) = match tls {
            Some(tls) => {
                let handshake = Box::pin(timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)));
                let stream = handshake.await.ok()?.ok()?;
                let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
                (Box::new(stream), is_http2)
            }
            None => (Box::new(stream), false),
        };
        let (shared, served) = (self.clone(), client.clone());
        let service = service_fn(move |request| {
            let (site, client) = (shared.site(), served.clone());
            Box::pin(async move { Ok::<_, Infallible>(handler::answer(&site, &client, request).await) })
        });
        if is_http2 {
            let connection = http2::Builder::new(TokioExecutor::new())
                .timer(TokioTimer::new())
                .max_concurrent_streams(MAX_STREAMS)
                .max_pending_accept_reset_streams(MAX_CANCELLED)
                .max_header_list_size(u32::try_from(BUFFER).ok()?)
                .max_send_buf_size(BUFFER)
                .serve_connection(TokioIo::new(stream), service);
            self.drive(connection, &client, |open| open.graceful_shutdown())
                .await;
        } else {
            let connection = http1::Builder::new()
                .timer(TokioTimer::new())
                .header_read_timeout(HEAD_TIMEOUT)
                .max_buf_size(BUFFER)
                .serve_connection(TokioIo::new(stream), service)
                .with_upgrades();
            self.drive(connection, &client, |open| open.graceful_shutdown())
                .await;
        }
        Some(())
    }

    /// Drives a connection to its end. `finish` asks it to take no more requests.
    fn drive<C: Future + Send + 'static>(
        &self,
        connection: C,
        client: &Client,
        finish: fn(Pin<&mut C>),
    ) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let (mut proxies, kind, (peer, local)) = (self.proxies.subscribe(), client.kind, client.ends);
        let is_outdated = move |now: &Option<TrustedProxies>| {
            now.as_ref()
                .is_none_or(|now| PeerKind::of(now, peer, local) != kind)
        };
        Box::pin(async move {
            let mut connection = pin!(connection);
            let outdated = async { proxies.wait_for(is_outdated).await.is_ok() };
            tokio::select! {
                biased;
                _ = &mut connection => return,
                _ = outdated => finish(connection.as_mut()),
            }
            connection.await;
        })
    }
}

/// Finds the certificates for the clients of one side.
struct Resolver {
    shared: Arc<Shared>,
    is_on_lan: bool,
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let (site, name) = (self.shared.site(), hello.server_name()?);
        // A route that is out of the client's reach must look like no route.
        let is_shown = self.is_on_lan || site.backends(name, false).is_some();
        site.certificates.of(name).filter(|_| is_shown).cloned()
    }
}

impl fmt::Debug for Resolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Resolver").finish_non_exhaustive()
    }
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

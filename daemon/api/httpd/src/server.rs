//! Listeners and their connections.

use crate::gate::{API_HEAD, Admission, Audience, BROWSER_HEAD, Gate};
use crate::hijack;
use crate::refusal::{self, Format};
use crate::unread_body::UnreadBody;
use admission::{Limited, Source};
use axum::Router;
use axum::extract::ConnectInfo;
use axum::http::{Method, Request, Version};
use axum::response::Response;
use futures::future::BoxFuture;
use hyper::body::Incoming;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use model::LastMessage;
use nix::sys::socket::{setsockopt, sockopt};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UnixListener, UnixStream};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// A stranger's connection takes no new request this long before its lifetime ends, so that a sign-in is not cut off.
const LAST_REQUEST_MARGIN: Duration = Duration::from_secs(10);
/// For a request's head, and between two requests.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);
/// The TCP keepalive interval in seconds, and the number of unanswered probes (Go's values, and so Docker's).
const KEEP_ALIVE: (u32, u32) = (15, 9);
/// The retry interval for listening on an address that another program uses.
const LISTEN_INTERVAL: Duration = Duration::from_secs(10);
/// The delay after a failed accept.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Connections that wait to be accepted.
const BACKLOG: u32 = 1024;
/// For answers that are under way at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// Listens at an address, even while no interface has it: DHCP may assign it later, or take it away for a while.
///
/// # Errors
/// If another program listens there.
pub fn listen(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4(),
        SocketAddr::V6(_) => TcpSocket::new_v6(),
    }?;
    if address.is_ipv6() {
        // `[::]` includes IPv4, whatever `net.ipv6.bindv6only` says.
        setsockopt(&socket, sockopt::Ipv6V6Only, &false)?;
    }
    socket.set_reuseaddr(true)?;
    setsockopt(&socket, sockopt::IpFreebind, &true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Listens at an address as soon as no other program does.
pub async fn listen_when_free(address: SocketAddr) -> TcpListener {
    let mut last_error = LastMessage::default();
    loop {
        match listen(address) {
            Ok(listener) => return listener,
            Err(error) => {
                if last_error.is_news(&error.to_string()) {
                    tracing::warn!(%error, %address, "listening failed, retrying");
                }
            }
        }
        tokio::time::sleep(LISTEN_INTERVAL).await;
    }
}

/// Accepts connections until shutdown, each served by a task of its own; those for which `serve` has no task are closed.
async fn accept_each<T, A>(
    shutdown: &CancellationToken,
    accept: impl Fn() -> A,
    serve: impl Fn(T) -> Option<BoxFuture<'static, ()>>,
) where
    A: Future<Output = std::io::Result<T>>,
{
    let connections = TaskTracker::new();
    while let Some(accepted) = shutdown.run_until_cancelled(accept()).await {
        match accepted {
            Ok(stream) => {
                if let Some(connection) = serve(stream) {
                    connections.spawn(connection);
                }
            }
            Err(error) => {
                // Most likely out of file descriptors: wait for some to be freed.
                tracing::warn!(%error, "accepting a connection failed");
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
    connections.close();
    connections.wait().await;
}

/// The same for a TCP port, whose connections pass `gate`.
pub(crate) async fn accept_each_tcp<S>(
    listener: TcpListener,
    gate: Gate,
    shutdown: &CancellationToken,
    serve: impl Fn(Limited<TcpStream>, SocketAddr, Admission) -> Option<S>,
) where
    S: Future<Output = ()> + Send + 'static,
{
    if let Err(error) = notice_lost_clients(&listener) {
        tracing::warn!(%error, "enabling TCP keepalive failed: connections of dead clients will stay open");
    }
    let admit = |(stream, from): (TcpStream, SocketAddr)| {
        // A socket for both families shows IPv4 clients as `::ffff:192.0.2.7`.
        let from = SocketAddr::new(from.ip().to_canonical(), from.port());
        let local = stream.local_addr().ok()?.ip();
        if !gate.audience.includes(from, local) {
            return None;
        }
        let source = Source::new(from.ip(), local);
        gate.admit(stream, source, |stream, admission| serve(stream, from, admission))
    };
    accept_each(shutdown, || listener.accept(), admit).await;
}

/// Enables TCP keepalive for clients that vanish, such as a laptop that goes to sleep. Otherwise a client that follows events would
/// hold its slot forever, and one that uploads files would hold its container's lock.
fn notice_lost_clients(listener: &TcpListener) -> nix::Result<()> {
    let (seconds, questions) = KEEP_ALIVE;
    // Linux gives a listener's options to its connections.
    setsockopt(listener, sockopt::KeepAlive, &true)?;
    setsockopt(listener, sockopt::TcpKeepIdle, &seconds)?;
    setsockopt(listener, sockopt::TcpKeepInterval, &seconds)?;
    setsockopt(listener, sockopt::TcpKeepCount, &questions)
}

/// Serves the Engine API at a unix socket until shutdown.
pub async fn serve(listener: UnixListener, router: Router, shutdown: CancellationToken) {
    let gate = Gate::api_socket();
    let admit = |(stream, _): (UnixStream, _)| admit_local(&gate, stream, &router, &shutdown);
    accept_each(&shutdown, || listener.accept(), admit).await;
}

/// The task for a client of a unix socket, whose permissions have authenticated it.
fn admit_local(
    gate: &Gate,
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    router: &Router,
    shutdown: &CancellationToken,
) -> Option<BoxFuture<'static, ()>> {
    let (router, shutdown) = (router.clone(), shutdown.clone());
    gate.admit(stream, Source::LOCAL, |stream, admission| {
        Some(authenticated(stream, admission, router, shutdown))
    })
}

/// Serves short answers to strangers at a TCP port until shutdown, with the limits of port 80.
pub async fn serve_tcp(
    listener: TcpListener,
    audience: Audience,
    router: Router,
    shutdown: CancellationToken,
) {
    let serve = |stream: Limited<TcpStream>, from: SocketAddr, admission: Admission| {
        let browser = Some(Browser { from, admission });
        Some(answer_all(stream, router.clone(), browser, shutdown.clone()))
    };
    accept_each_tcp(listener, Gate::port_80(audience), &shutdown, serve).await;
}

/// Serves an authenticated client of the Engine API, or refuses it if there are too many.
pub(crate) async fn authenticated(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    admission: Admission,
    router: Router,
    shutdown: CancellationToken,
) {
    match admission.trust().await {
        Ok(()) => Box::pin(connection(stream, router, shutdown)).await,
        Err(refusal) => refusal::send(stream, refusal, Format::Json).await,
    }
}

/// Answers the requests on one connection to the Engine API.
pub async fn connection(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    router: Router,
    shutdown: CancellationToken,
) {
    answer_all(stream, router, None, shutdown).await;
}

/// A client that is a stranger until a handler trusts its [`Admission`].
#[derive(Clone)]
pub(crate) struct Browser {
    pub from: SocketAddr,
    pub admission: Admission,
}

/// Answers the requests on one connection: of a browser, or else of a client of the Engine API.
pub(crate) async fn answer_all(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    router: Router,
    browser: Option<Browser>,
    shutdown: CancellationToken,
) {
    let max_head = if browser.is_some() { BROWSER_HEAD } else { API_HEAD };
    let ticket = browser.as_ref().map(|browser| browser.admission.ticket.clone());
    let service = tower::service_fn(move |request| answer(router.clone(), browser.clone(), request));
    let mut connection = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT)
        .max_header_size(max_head)
        .max_buf_size(max_head)
        .serve_connection(TokioIo::new(stream), TowerToHyperService::new(service))
        .with_upgrades();
    let mut expiring = pin!(async {
        if let Some(ticket) = &ticket {
            ticket.ends_within(LAST_REQUEST_MARGIN).await;
        }
    });
    let mut may_expire = ticket.is_some();
    let done = loop {
        tokio::select! {
            done = &mut connection => break done,
            () = &mut expiring, if may_expire => {
                may_expire = false;
                std::pin::Pin::new(&mut connection).graceful_shutdown();
            }
            () = shutdown.cancelled() => {
                std::pin::Pin::new(&mut connection).graceful_shutdown();
                break tokio::time::timeout(SHUTDOWN_TIMEOUT, &mut connection).await.unwrap_or(Ok(()));
            }
        }
    };
    let Err(error) = done else { return };
    tracing::debug!(%error, "connection ended");
    if error.is_parse_too_large() {
        let stream = connection.into_parts().map(|parts| parts.io.into_inner());
        if let Some(stream) = stream {
            Box::pin(refusal::linger(stream)).await;
        }
    }
}

async fn answer(
    router: Router,
    browser: Option<Browser>,
    request: Request<Incoming>,
) -> Result<Response, Infallible> {
    let method = request.method().clone();
    let (mut request, unread_body) = UnreadBody::of(request);
    if let Some(Browser { from, admission }) = browser {
        request.extensions_mut().insert(ConnectInfo(from));
        request.extensions_mut().insert(admission);
    }
    let mut answer = tower::ServiceExt::oneshot(router, request).await?;
    if method == Method::POST && hijack::is_session(&answer) {
        // Then hyper sends the body without a frame around its pieces, and closes the connection behind it.
        *answer.version_mut() = Version::HTTP_10;
    }
    unread_body.discard(&method, answer.status()).await;
    Ok(answer)
}

#[cfg(test)]
#[path = "server_tests.rs"]
mod tests;

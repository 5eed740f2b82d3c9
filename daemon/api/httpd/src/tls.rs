//! TLS: with client certificates, and for browsers.

use crate::gate::{Admission, Audience, Gate};
use crate::server::{self, Browser};
use admission::Limited;
use axum::Router;
use nix::sys::socket::{setsockopt, sockopt};
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;

/// For a handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The kernel's send buffer for each browser, in bytes. It would grow to megabytes for a client that sends requests and reads no answers.
const BROWSER_SEND_BUFFER: usize = 32 << 10;

/// Gives the router for whoever holds the certificate at the head of a chain that TLS has verified; none if it is nobody's.
pub type Authenticate = Arc<dyn Fn(&[CertificateDer<'_>]) -> Option<Router> + Send + Sync>;

/// Serves holders of client certificates until shutdown. While there are no settings (this board is in no cluster,
/// or is locked) connections are closed at once; new settings hold for connections made after them.
pub async fn serve_tls(
    listener: TcpListener,
    tls: watch::Receiver<Option<Arc<ServerConfig>>>,
    authenticate: Authenticate,
    shutdown: CancellationToken,
) {
    let serve = |stream: Limited<TcpStream>, from: SocketAddr, admission: Admission| {
        let config = tls.borrow().clone()?;
        let (authenticate, shutdown) = (authenticate.clone(), shutdown.clone());
        Some(async move {
            let Some(stream) = handshake(config, stream, from, &shutdown).await else {
                return;
            };
            let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
            let Some(router) = authenticate(chain) else {
                return tracing::debug!(%from, "a certificate without a role");
            };
            server::authenticated(stream, admission, router, shutdown).await;
        })
    };
    server::accept_each_tcp(listener, Gate::api_tls(), &shutdown, serve).await;
}

/// Begins TLS on a connection; none if that fails, takes too long, or has not happened before shutdown.
async fn handshake(
    config: Arc<ServerConfig>,
    stream: Limited<TcpStream>,
    from: SocketAddr,
    shutdown: &CancellationToken,
) -> Option<Box<TlsStream<Limited<TcpStream>>>> {
    let accepted = Box::pin(TlsAcceptor::from(config).accept(stream));
    let accepted = tokio::select! {
        () = shutdown.cancelled() => return None,
        accepted = timeout(HANDSHAKE_TIMEOUT, accepted) => accepted,
    };
    match accepted {
        Ok(Ok(stream)) => return Some(Box::new(stream)),
        Ok(Err(error)) => tracing::debug!(%from, %error, "handshake failed"),
        Err(_) => tracing::debug!(%from, "handshake took too long"),
    }
    None
}

/// The first byte of a TLS connection.
pub(crate) const HANDSHAKE_RECORD: u8 = 0x16;

/// Serves a router at a TCP port until shutdown, by HTTP, and by HTTPS while there are settings for that: a connection's first byte tells
/// which. Requests have their address ([`axum::extract::ConnectInfo`]) and their [`Admission`] as extensions. Connections of clients outside `audience` are closed unread.
pub async fn serve_both(
    listener: TcpListener,
    audience: Audience,
    tls: watch::Receiver<Option<Arc<ServerConfig>>>,
    router: Router,
    shutdown: CancellationToken,
) {
    if let Err(error) = setsockopt(&listener, sockopt::SndBuf, &BROWSER_SEND_BUFFER) {
        tracing::warn!(%error, "limiting the web page's send buffers failed");
    }
    let serve = |stream: Limited<TcpStream>, from: SocketAddr, admission: Admission| {
        let (router, browser) = (router.clone(), Some(Browser { from, admission }));
        let (config, shutdown) = (tls.borrow().clone(), shutdown.clone());
        Some(async move {
            let mut first = [0];
            // Browsers open connections in advance, and say nothing on them: none of these may hold up the end.
            let begun = tokio::select! {
                () = shutdown.cancelled() => return,
                begun = timeout(HANDSHAKE_TIMEOUT, stream.get_ref().peek(&mut first)) => begun,
            };
            match (begun, config) {
                (Ok(Ok(_)), _) if first[0] != HANDSHAKE_RECORD => {
                    server::answer_all(stream, router, browser, shutdown).await
                }
                (Ok(Ok(_)), Some(config)) => {
                    if let Some(stream) = handshake(config, stream, from, &shutdown).await {
                        server::answer_all(stream, router, browser, shutdown).await;
                    }
                }
                _ => tracing::debug!(%from, "a connection without a request"),
            }
        })
    };
    server::accept_each_tcp(listener, Gate::page(audience), &shutdown, serve).await;
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    #[tokio::test]
    async fn a_connection_without_a_request_does_not_hold_up_the_end() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (shutdown, tls) = (CancellationToken::new(), watch::Sender::default());
        let serving = serve_both(
            listener,
            Audience::Everybody,
            tls.subscribe(),
            Router::new(),
            shutdown.clone(),
        );
        let serving = tokio::spawn(serving);
        let _silent = TcpStream::connect(address).await.unwrap();
        // Accepted after the silent one.
        let mut client = TcpStream::connect(address).await.unwrap();
        let request = b"GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
        client.write_all(request).await.unwrap();
        let mut answer = String::new();
        client.read_to_string(&mut answer).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 404"), "{answer}");
        tokio::time::pause();
        shutdown.cancel();
        timeout(HANDSHAKE_TIMEOUT / 2, serving).await.unwrap().unwrap();
    }
}

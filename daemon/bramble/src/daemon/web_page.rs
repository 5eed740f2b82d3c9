//! The web page: the address that it listens at, and port 80, which leads to it.

use crate::tcp::{self, BoardTls};
use anyhow::Context as _;
use axum::Router;
use dataplane::PagePort;
use node::Node;
use node::settings::{Config, Listen};
use rustls::ServerConfig;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The page's address unless the settings say otherwise.
const USUAL: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 2378);

/// The web page of this board.
pub struct WebPage {
    listen: Listen,
    /// The Engine API's.
    socket: PathBuf,
    /// The usual port, which is left to those who publish it.
    pub port: Arc<PagePort>,
    /// The address while the page is shown on the LAN.
    pub shown: watch::Sender<Option<SocketAddr>>,
    /// The packet filter leads callers of port 80 here while nobody else has that.
    port_80: Option<TcpListener>,
}

impl WebPage {
    /// Gets ready. Port 80 leads to the page only if nobody chose another address for it.
    ///
    /// # Errors
    /// If the board has no port left.
    pub async fn open(config: &Config) -> anyhow::Result<Self> {
        let port_80 = match config.web {
            Listen::Usual => Some(
                TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0))
                    .await
                    .context("listening for port 80")?,
            ),
            Listen::Off | Listen::At(_) => None,
        };
        Ok(Self {
            listen: config.web,
            socket: config.api.clone(),
            port: Arc::new(PagePort::new(USUAL.port())),
            shown: watch::Sender::default(),
            port_80,
        })
    }

    /// The port that port 80 is to lead to.
    pub fn port_80(&self) -> Option<u16> {
        let address = self.port_80.as_ref()?.local_addr().ok()?;
        Some(address.port())
    }

    /// Serves the page until `shutdown`: at an address that somebody chose, or at the usual port while nobody publishes it.
    pub async fn serve(
        self,
        node: Arc<Node>,
        tls: Arc<BoardTls>,
        engine_api: Router,
        shutdown: CancellationToken,
    ) {
        let settings = web::Settings {
            cluster: node.config.cluster.clone(),
            join_key: node.join_key_text.clone(),
            hostname: node.config.hostname.clone(),
            run_dir: node.config.run_dir.clone(),
            state_dir: node.config.state_dir.clone(),
            socket: self.socket.clone(),
            authority: tls.authority.subscribe(),
        };
        let page = match web::router(settings, engine_api) {
            Ok(page) => page,
            Err(error) => {
                tracing::error!(error, "the web page is not served");
                return shutdown.cancelled().await;
            }
        };
        let Self {
            listen,
            socket: _,
            port,
            shown,
            port_80,
        } = self;
        let redirecting = serve_port_80(port_80, shown.subscribe(), shutdown.clone());
        let page = Page {
            router: page,
            tls: tls.page.subscribe(),
            shown: &shown,
        };
        let serve = |stop: CancellationToken| page.serve_once(listen, stop);
        let serving = async {
            match listen {
                Listen::Usual => port.serve_while_free(&shutdown, serve).await,
                Listen::Off => shutdown.cancelled().await,
                Listen::At(_) => serve(shutdown.clone()).await,
            }
        };
        tokio::join!(redirecting, serving);
    }
}

async fn serve_port_80(
    listener: Option<TcpListener>,
    shown: watch::Receiver<Option<SocketAddr>>,
    shutdown: CancellationToken,
) {
    if let Some(listener) = listener {
        server::http::serve_tcp(listener, web::port_80(shown), shutdown).await;
    }
}

/// The page, and the settings of its server.
struct Page<'a> {
    router: Router,
    tls: watch::Receiver<Option<Arc<ServerConfig>>>,
    shown: &'a watch::Sender<Option<SocketAddr>>,
}

impl Page<'_> {
    /// Serves the page until `stop`. A program of the board may have the port: it keeps the usual one, and the page waits for one that
    /// somebody chose.
    async fn serve_once(&self, listen: Listen, stop: CancellationToken) {
        let listener = match listen {
            Listen::At(address) => tokio::select! {
                listener = server::http::listen_when_free(address) => Some(listener),
                () = stop.cancelled() => None,
            },
            Listen::Usual | Listen::Off => tcp::listen("web", listen, USUAL).ok().flatten(),
        };
        let Some(listener) = listener else {
            return stop.cancelled().await;
        };
        let address = listener.local_addr().ok();
        let address = address.filter(|address| !address.ip().is_loopback());
        self.shown.send_replace(address);
        server::http::serve_both(listener, self.tls.clone(), self.router.clone(), stop).await;
        self.shown.send_replace(None);
    }
}

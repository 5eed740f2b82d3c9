//! The web page's listener, and the household's at port 80.

use crate::tcp::{self, BoardTls};
use anyhow::Context as _;
use axum::Router;
use controllers::Backend;
use dataplane::PagePort;
use httpd::Audience;
use model::route::{PAGE_PORT, Routing};
use node::settings::{Config, Listen};
use rustls::ServerConfig;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The page's default address on a board without IPv6.
const USUAL: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), PAGE_PORT);

/// The web page of this board.
pub struct WebPage {
    listen: Listen,
    /// The Engine API's socket.
    socket: PathBuf,
    /// The default port. The page releases it when a service or container publishes it.
    pub port: Arc<PagePort>,
    /// The page's address while it is reachable from the LAN.
    pub shown: watch::Sender<Option<SocketAddr>>,
    /// Names the tunnels and proxies, which the page does not answer at its default port.
    pub routing: watch::Receiver<Arc<Routing>>,
    /// The apps' titles and icons, for the household's page and the proxy's pages.
    pub faces: watch::Sender<proxy::Faces>,
    /// The packet filter redirects port 80 to this listener while that port is not otherwise in use.
    port_80: Option<TcpListener>,
}

impl WebPage {
    /// Prepares the page. Port 80 is served only if the page has its default address.
    ///
    /// # Errors
    /// If no port is free.
    pub async fn open(config: &Config) -> anyhow::Result<Self> {
        let port_80 = match config.web {
            Listen::Usual => Some(
                TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0))
                    .await
                    .context("listening for the requests to port 80")?,
            ),
            Listen::Off | Listen::At(_) => None,
        };
        Ok(Self {
            listen: config.web,
            socket: config.api.clone(),
            port: Arc::new(PagePort::new(USUAL.port())),
            shown: watch::Sender::default(),
            routing: watch::channel(Arc::default()).1,
            faces: watch::Sender::default(),
            port_80,
        })
    }

    /// The port that the packet filter redirects port 80 to.
    pub fn port_80(&self) -> Option<u16> {
        let address = self.port_80.as_ref()?.local_addr().ok()?;
        Some(address.port())
    }

    /// Serves the page until `shutdown`: at the configured address, or on the default port while that is not published.
    pub async fn serve(
        self,
        backend: Arc<Backend>,
        tls: Arc<BoardTls>,
        engine_api: Router,
        shutdown: CancellationToken,
    ) {
        let node = backend.node.clone();
        let (named, kept) = (node.clone(), node.kept_join_key.clone());
        let settings = web::Settings {
            title: Arc::new(move || named.cluster_title()),
            kept_key: Arc::new(move |cluster| kept.borrow().as_ref()?.key_of(cluster)),
            cluster: node.config.cluster.clone(),
            join_key: node.join_key_text.clone(),
            hostname: node.config.hostname.clone(),
            run_dir: node.config.run_dir.clone(),
            state_dir: node.config.state_dir.clone(),
            manual: manual_folder(),
            socket: self.socket.clone(),
            authority: tls.authority.subscribe(),
            record: Arc::new(move |entry| backend.history.add(entry)),
        };
        // A configured address answers everybody.
        let household = matches!(self.listen, Listen::Usual).then(|| web::HouseholdSources {
            routing: self.routing.clone(),
            faces: self.faces.subscribe(),
            admin: self.shown.subscribe(),
        });
        let routers = match web::routers(settings, engine_api.clone(), household) {
            Ok(routers) => routers,
            Err(error) => {
                tracing::error!(error, "cannot serve the web page");
                return shutdown.cancelled().await;
            }
        };
        let Self {
            listen,
            socket: _,
            port,
            shown,
            routing,
            faces,
            port_80,
        } = self;
        let naming =
            shutdown.run_until_cancelled(Box::pin(web::follow_faces(engine_api, routing.clone(), faces)));
        let audience = Audience::LanAndProxy(routing.clone());
        let welcoming = serve_port_80(port_80, audience, routers.port_80, shutdown.clone());
        let page = Page {
            router: routers.page,
            tls: tls.page.subscribe(),
            shown: &shown,
            routing,
        };
        let serve = |stop: CancellationToken| page.serve_once(listen, stop);
        let serving = async {
            match listen {
                Listen::Usual => port.serve_while_free(&shutdown, serve).await,
                Listen::Off => shutdown.cancelled().await,
                Listen::At(_) => serve(shutdown.clone()).await,
            }
        };
        tokio::join!(naming, welcoming, serving);
    }
}

async fn serve_port_80(
    listener: Option<TcpListener>,
    audience: Audience,
    router: Router,
    shutdown: CancellationToken,
) {
    if let Some(listener) = listener {
        httpd::serve_tcp(listener, audience, router, shutdown).await;
    }
}

/// The page, and the settings of its server.
struct Page<'a> {
    router: Router,
    tls: watch::Receiver<Option<Arc<ServerConfig>>>,
    routing: watch::Receiver<Arc<Routing>>,
    shown: &'a watch::Sender<Option<SocketAddr>>,
}

impl Page<'_> {
    /// Serves the page until `stop`. If another program has the port, the page gives up the default port, but waits for a configured one.
    async fn serve_once(&self, listen: Listen, stop: CancellationToken) {
        let listener = match listen {
            Listen::At(address) => tokio::select! {
                listener = httpd::listen_when_free(address) => Some(listener),
                () = stop.cancelled() => None,
            },
            Listen::Usual => httpd::listen((Ipv6Addr::UNSPECIFIED, USUAL.port()).into())
                .ok()
                .or_else(|| tcp::listen("web", listen, USUAL).ok().flatten()),
            Listen::Off => None,
        };
        // No NAT shields an IPv6 address or a router's "exposed host", so only an address that the owner has configured answers everybody.
        let audience = match listen {
            Listen::At(_) => Audience::Everybody,
            Listen::Usual | Listen::Off => Audience::Lan(self.routing.clone()),
        };
        let Some(listener) = listener else {
            return stop.cancelled().await;
        };
        let address = listener.local_addr().ok();
        let address = address.filter(|address| !address.ip().is_loopback());
        self.shown.send_replace(address);
        httpd::serve_both(listener, audience, self.tls.clone(), self.router.clone(), stop).await;
        self.shown.send_replace(None);
    }
}

/// `/usr/share/bramble/manual` for `/usr/bin/bramble`, and likewise below any other prefix.
fn manual_folder() -> std::path::PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    let prefix = program.ancestors().nth(2).unwrap_or("/usr".as_ref());
    prefix.join("share/bramble/manual")
}

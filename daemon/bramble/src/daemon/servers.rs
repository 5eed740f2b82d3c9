//! The daemon's servers: for other boards, the Engine API, and the web page.

use super::api_socket;
use super::web_page::WebPage;
use crate::tcp;
use adapter::{Adapter, ForwardedRequests};
use anyhow::Context as _;
use builder::Builder;
use controllers::Backend;
use deployer::Uploads;
use manager::CurrentManager;
use node::Node;
use node::daemon_tasks::Tasks;
use node::join_requests::JoinRequests;
use node::settings::Config;
use node::survey::IntroductionService;
use rpc::proto::images_server::ImagesServer;
use rpc::proto::paths_server::PathsServer;
use rpc::{Limits, Listeners};
use server::roles::Client;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, UnixListener};
use tokio_util::sync::CancellationToken;

/// Grace period after the node has stopped, for streams that never end on their own (sessions, logs).
const STREAMS_TIMEOUT: Duration = Duration::from_secs(1);

/// The daemon's listening sockets.
pub struct Sockets {
    boards: TcpListener,
    loopback: Option<TcpListener>,
    api: UnixListener,
    api_tls: Option<TcpListener>,
    web: WebPage,
    /// The image of BuildKit.
    buildkit: String,
}

impl Sockets {
    /// Binds the sockets.
    ///
    /// # Errors
    /// If a socket cannot be bound.
    pub fn bind(config: &Config, web: WebPage) -> anyhow::Result<Self> {
        let listen = config.node.listen;
        let boards = httpd::listen(listen);
        let buildkit = config.buildkit_image.clone();
        Ok(Self {
            boards: boards.with_context(|| format!("listening on {listen}"))?,
            loopback: listen_at_loopback(listen),
            api: api_socket::listen(&config.api)?,
            api_tls: tcp::listen("api-tls", config.api_tls, tcp::DEFAULT_LISTEN)?,
            web,
            buildkit: buildkit.unwrap_or_else(|| builder::IMAGE.to_owned()),
        })
    }

    /// Serves all sockets until `shutdown`. Streams from other boards stay open until shortly after `ended`. Returns the Engine API
    /// for clients within the daemon.
    pub fn serve(
        self,
        backend: Arc<Backend>,
        engine: exec::Engine,
        tasks: &mut Tasks,
        shutdown: &CancellationToken,
        ended: CancellationToken,
    ) -> axum::Router {
        let node = backend.node.clone();
        let images = backend.runtime.images().clone();
        let registries = images.registries().clone();
        let adapter = Arc::new(Adapter::new(backend.clone(), engine));
        let builder = Builder::new(adapter.clone(), images, self.buildkit, registries);
        let uploads = Arc::new(Uploads::new(&node.config.run_dir));
        let router = server::router_with(adapter.clone(), Arc::new(builder.clone()), uploads.clone());
        builder.set_engine_api(&router);
        uploads.set_engine_api(&router);
        let idle = builder.clone().stop_when_idle(shutdown.clone());
        tasks.spawn_optional("BuildKit", idle);
        let listeners = Listeners {
            first: self.boards,
            loopback: self.loopback,
            second: node.also.clone(),
        };
        let boards = serve_boards(&node, listeners, router.clone(), backend.clone(), shutdown, ended);
        tasks.spawn("server for other boards", boards);
        // Every client that can open the socket is an administrator.
        let owner = Client {
            author: Some(format!("a command on {}", node.config.hostname)),
            ..Client::local()
        };
        let local = server::for_client(server::router_with(adapter, Arc::new(builder), uploads), owner);
        tasks.spawn("Engine API", httpd::serve(self.api, local, shutdown.clone()));
        let tls = Arc::new(tcp::BoardTls::default());
        let certifying = tcp::certify(node.clone(), tls.clone(), shutdown.clone());
        tasks.spawn("certificates", certifying);
        let page = self
            .web
            .serve(backend, tls.clone(), router.clone(), shutdown.clone());
        tasks.spawn("web page", page);
        if let Some(listener) = self.api_tls {
            let serving = tcp::serve(tls.api.subscribe(), listener, router.clone(), shutdown.clone());
            tasks.spawn("Engine API over TCP", serving);
        }
        router
    }
}

/// Serves other boards until `shutdown`. Open streams continue until shortly after `ended`.
fn serve_boards(
    node: &Arc<Node>,
    listeners: Listeners,
    router: axum::Router,
    backend: Arc<Backend>,
    shutdown: &CancellationToken,
    ended: CancellationToken,
) -> impl Future<Output = ()> + Send + use<> {
    let images = ImagesServer::new(controllers::image_sharing::ImagesService(backend.clone()));
    let adoption = backend.newcomer.clone().server();
    let services = manager::services(
        CurrentManager(node.manager.clone()),
        node.standby.clone(),
        node.callers.clone(),
        Arc::new(JoinRequests(node.clone())),
        Arc::new(ForwardedRequests { router, backend }),
    )
    .add_service(IntroductionService::server(node.clone()))
    .add_service(adoption)
    .add_service(PathsServer::new(node::paths::ProbeService).max_decoding_message_size(4 << 10))
    .add_service(images.max_decoding_message_size(64 << 10));
    let stop = shutdown.clone();
    let serving = rpc::serve(
        listeners,
        node.tls.clone(),
        node.trust.clone(),
        services,
        Limits::default(),
        async move { stop.cancelled().await },
    );
    async move {
        tokio::select! {
            served = serving => if let Err(error) = served {
                tracing::error!(%error, "serving other boards failed");
            },
            () = async { ended.cancelled().await; tokio::time::sleep(STREAMS_TIMEOUT).await } => {}
        }
    }
}

/// Binds the loopback address, which the node uses to call itself, unless `listen` covers it.
fn listen_at_loopback(listen: SocketAddr) -> Option<TcpListener> {
    let loopback = SocketAddr::from((Ipv4Addr::LOCALHOST, listen.port()));
    if listen.ip().is_unspecified() || listen == loopback {
        return None;
    }
    let listener = httpd::listen(loopback);
    listener
        .inspect_err(|error| tracing::warn!(%error, %loopback, "cannot listen on the loopback address"))
        .ok()
}

//! Wires the daemon's parts together, and shuts them down in order.
//!
//! ```text
//!  sensors ─┐
//!  engine ──┼──→ the node's life ─┬─ servers: other boards, the Engine API
//!  survey ──┘                     └─ the board's loops
//! ```
//! The node's lifecycle decides when the daemon exits. Everything else is in [`Tasks`], and must not end earlier.

mod api_socket;
mod engine;
mod loops;
mod new_password;
mod servers;
mod signals;
mod web_page;

use appliance::board::Files;
use appliance::conditions::BoardConditions;
use appliance::sensors::Sensors;
use controllers::Backend;
use controllers::loops::Loops;
use discovery::Discovery;
use futures::FutureExt;
use history::History;
use node::Life;
use node::addresses::Watcher;
use node::daemon_tasks::Tasks;
use node::life::{Inputs, Next};
use node::settings::Config;
use node::statedir::BoardIdentity;
use node::survey::Survey;
use servers::Sockets;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;
use web_page::WebPage;

/// Runs this board until a signal stops or restarts the daemon.
///
/// # Errors
/// If the daemon cannot start, or one of its parts has failed.
pub async fn run(config: Config, history: Arc<History>) -> anyhow::Result<Next> {
    let own = &config.node;
    let board = BoardIdentity::open(&own.state_dir, &own.run_dir, &own.board_root)?;
    history.start(&own.state_dir, &own.hostname);
    tracing::info!(board = %board.key, version = env!("CARGO_PKG_VERSION"), commit = env!("BUILT_COMMIT"), "bramble");
    for problem in &own.problems {
        tracing::warn!(%problem, "invalid setting on the card");
    }
    let shutdown = CancellationToken::new();
    let signalled = signals::follow(shutdown.clone())?;
    let mut tasks = Tasks::new(shutdown.clone());

    let conditions = BoardConditions::default();
    let (files, data) = (Files::below(&own.board_root), own.state_dir.clone());
    let sensors = Sensors::open(files, data, config.labels.clone(), conditions.clone()).await;
    let mut page = WebPage::open(&config).await?;
    let page_port = page.shown.subscribe();
    let opened = engine::open(&config, sensors.labels(), &page, &conditions).await?;
    page.routing = opened.routing.clone();
    let watcher = Watcher::new(own);
    let addresses = watcher.addresses();
    let reached = addresses.reached.clone();
    let chosen = move |_: &str, address| reached.borrow().contains(&address);
    let discovery = Discovery::start(
        chosen,
        addresses.reached.clone(),
        board.key.clone(),
        own.mdns_scope(),
    );
    let (survey, sources) = Survey::new(own, &discovery, shutdown.clone());
    let sockets = Sockets::bind(&config, page)?;
    let inputs = Inputs {
        engine: opened.engine.clone(),
        survey,
        hardware: sensors.hardware(),
        conditions,
        installer: appliance::slots::Installer::new(appliance::slots::Paths::below(&own.board_root)),
    };
    let life = Life::open(own.clone(), addresses, board, inputs)?;
    let node = life.node().clone();

    let backend = Backend::open(&config, node, opened.runtime, history).await;
    let ended = CancellationToken::new();
    let engine_api = sockets.serve(
        backend.clone(),
        opened.engine,
        &mut tasks,
        &shutdown,
        ended.clone(),
    );
    let parts = loops::Parts {
        engine_api,
        sensors,
        addresses: watcher,
        network: opened.network,
        routing: opened.routing,
        sign_in: opened.sign_in,
        replicated: opened.replicated,
        discovery,
        sources: sources.map(FutureExt::boxed),
        page_port,
    };
    loops::start(
        &mut Loops {
            backend,
            tasks: &mut tasks,
            shutdown: shutdown.clone(),
        },
        &config,
        parts,
    );

    let lived = run_node(life, &mut tasks, &shutdown).await;
    shutdown.cancel();
    ended.cancel();
    tasks.join().await;
    tracing::info!("stopped; containers keep running");
    Ok(match lived? {
        Next::Stop => *signalled.borrow(),
        next => next,
    })
}

/// Runs the node until it exits, or shuts it down when one of the daemon's tasks has ended.
async fn run_node(life: Life, tasks: &mut Tasks, shutdown: &CancellationToken) -> anyhow::Result<Next> {
    // Boxed, because the future is large.
    let mut living = Box::pin(life.run(shutdown.clone()));
    let name = tokio::select! {
        lived = &mut living => return lived,
        name = tasks.failed() => name,
    };
    shutdown.cancel();
    living.await?;
    anyhow::bail!("the task \"{name}\" ended unexpectedly: see the preceding log entries")
}

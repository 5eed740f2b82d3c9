//! The board's LED and its hardware watchdog, which depend on the node.

use appliance::board::Files;
use appliance::{led, watchdog};
use controllers::Backend;
use futures::FutureExt as _;
use model::BoardState;
use node::daemon_tasks::Tasks;
use node::report;
use node::settings::Config;
use std::sync::Arc;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Follows the node's state, and starts both as far as the settings want them.
pub fn start(config: &Config, backend: Arc<Backend>, tasks: &mut Tasks, shutdown: &CancellationToken) {
    let (node, files) = (backend.node.clone(), Files::below(&config.node.board_root));
    let watchdog_status = backend.watchdog.clone();
    let (state, followed) = watch::channel(BoardState::default());
    tasks.spawn("state", report::follow(node.clone(), state, shutdown.clone()));
    if config.led {
        let (warnings, elsewhere) = watch::channel(false);
        let inputs = led::Inputs {
            state: followed,
            conditions: node.conditions.subscribe(),
            elsewhere,
            blinking: backend.blinking(),
        };
        let following = shutdown
            .clone()
            .run_until_cancelled_owned(backend.follow_warnings(warnings));
        tasks.spawn_optional("warnings for the LED", following.map(drop));
        let (files, before, stop) = (files.clone(), config.node.run_dir.join("led"), shutdown.clone());
        let showing = async move { led::show(files, &before, inputs, stop).await };
        tasks.spawn_optional("LED", showing);
    }
    if config.watchdog {
        let look = move || {
            let node = node.clone();
            async move { node.liveness().await }.boxed()
        };
        let feeding = watchdog::feed(
            files.path(watchdog::DEVICE),
            look,
            watchdog_status,
            shutdown.clone(),
        );
        tasks.spawn_optional("hardware watchdog", feeding);
    }
}

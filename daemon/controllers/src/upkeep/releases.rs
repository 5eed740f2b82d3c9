//! On the leader, looks for a new release once a day, and reports the answer to the planner.
//!
//! The URL names the latest release's bundle. RAUC reads only its signed manifest, so a server can't announce what the boards would refuse.

use crate::Backend;
use crate::access::updates::{manifest, refused};
use containers::Cluster as _;
use management::BundleManifest;
use management::rollout::catch_up::{self, Search};
use manager::Manager;
use model::Node;
use node::loop_inputs::Inputs;
use server::peers::{Target, calls};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// A board gives the server 25 seconds.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

/// Has a board read the manifest whenever that is due.
pub async fn follow(backend: Arc<Backend>, manager: Manager, mut inputs: Inputs) {
    loop {
        inputs.changed().await;
        if !manager.leads() {
            continue;
        }
        if let Err(error) = Box::pin(manager.record_release_obstacle()).await {
            tracing::debug!(%error, "storing the obstacle to new releases failed");
        }

        let seen = manager.seen();
        let Some((latest, board)) = controlapi::polls::release(&seen) else {
            continue;
        };
        let boards = controlapi::release_obstacle::boards(&seen);
        drop(seen);

        let mut answers = Vec::new();
        let next = loop {
            let url = match catch_up::search(&latest, &boards, &answers) {
                Search::Ask(url) => url,
                Search::Done(next) => break next,
            };
            let found = timeout(ANSWER_TIMEOUT, Box::pin(ask(&backend, &board, &url))).await;
            let silent = |_| Err(format!("{} does not answer", board.description.hostname));
            answers.push(found.unwrap_or_else(silent));
        };
        manager.report_release_check(latest, next);
    }
}

async fn ask(backend: &Backend, board: &Node, url: &str) -> Result<BundleManifest, String> {
    let found = match backend.cluster.is_me(board) {
        true => backend
            .node
            .installer
            .look(url)
            .await
            .map(manifest)
            .map_err(refused),
        false => {
            backend
                .cluster
                .peers()
                .call(Target::Node(board), calls::bundle_manifest(url))
                .await
        }
    };
    found.map_err(|error| error.to_string())
}

//! On the leader, looks for a new release once a day, and reports the answer to the planner.
//!
//! The URL names the latest release's bundle. RAUC reads only its signed manifest, so a server can't announce what the boards would refuse.

use crate::Backend;
use containers::Cluster as _;
use controlapi::ClusterView;
use manager::Manager;
use model::{BundleManifest, Node, NodeRole, NodeState};
use server::backend::updates::Updates as _;
use server::peers::{Target, calls};
use spec::rollout::ReleasePolicy;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(24 * 3600);
const RETRY_INTERVAL: Duration = Duration::from_secs(3600);
/// Between two looks at the settings.
const PAUSE: Duration = Duration::from_secs(5);
/// A board gives the server 25 seconds.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) async fn follow(backend: Arc<Backend>) {
    loop {
        sleep(PAUSE).await;
        let Some(manager) = backend.manager().ok().filter(Manager::leads) else {
            continue;
        };
        let Some((url, board)) = due(&manager.seen()) else {
            continue;
        };
        let found = timeout(ANSWER_TIMEOUT, Box::pin(ask(&backend, &board, &url))).await;
        let silent = |_| Err(format!("{} does not answer", board.description.hostname));
        manager.report_release_check(url, found.unwrap_or_else(silent));
    }
}

/// The URL that is due, and a board that can verify its bundle.
fn due(cluster: &ClusterView) -> Option<(String, Node)> {
    let policy = ReleasePolicy::of(
        &cluster.view.cluster()?.spec,
        cluster.view.nodes().map(AsRef::as_ref),
    );
    let url = policy.polled_url()?;
    let is_fresh = cluster.reports.release.as_ref().is_some_and(|last| {
        let interval = if last.found.is_ok() {
            INTERVAL
        } else {
            RETRY_INTERVAL
        };
        last.url == url && cluster.now.duration_since(last.at).unsigned_abs() < interval
    });
    let boards = cluster.view.nodes().filter(|node| !is_fresh && node.runs_image());
    let ready = boards
        .map(|node| cluster.node(node))
        .filter(|node| node.status.state == NodeState::Ready);
    Some((
        url.to_owned(),
        ready.max_by_key(|node| node.spec.role == NodeRole::Manager)?,
    ))
}

async fn ask(backend: &Backend, board: &Node, url: &str) -> Result<BundleManifest, String> {
    let found = match backend.is_me(board) {
        true => backend.bundle_manifest(url).await,
        false => {
            backend
                .peers()
                .call(Target::Node(board), calls::bundle_manifest(url))
                .await
        }
    };
    found.map_err(|error| error.to_string())
}

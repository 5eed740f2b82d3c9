//! Gives an adopted board the cluster's release, by an ordinary system update.

use client::ApiClient;
use management::rollout::{NewcomerRelease, ReleasePolicy, for_newcomer};
use management::{BundlePlaces, OperationSpec, UPDATE_STEP_MINUTES, UpdateSystem, api};
use model::{Cluster, Node, NodeState, OperationId};
use std::time::Duration;

/// The time for the board to join, and for other operations to let the update begin.
const PATIENCE: Duration = Duration::from_secs(1800);

/// The delay between two attempts to begin.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Arranges the update of the board `name`, whose image has `version`. Returns a note for the owner, if the releases differ.
pub(super) async fn bring_up_to_date(
    api_client: &ApiClient,
    nodes: &[Node],
    name: &str,
    version: &str,
) -> Option<String> {
    let cluster: Option<Cluster> = api_client.get("/swarm").await.ok();
    let latest = cluster.and_then(|cluster| ReleasePolicy::of(&cluster.spec, nodes.iter()).url);

    Some(match for_newcomer(version, nodes.iter(), latest.as_deref()) {
        NewcomerRelease::Same => return None,
        NewcomerRelease::Newer => {
            "Its release is newer than the cluster's: update the other boards.".to_owned()
        }
        NewcomerRelease::Lacks(release) => {
            format!(
                "The cluster's release {release} can't be downloaded for it: install that release's bundle as an update."
            )
        }
        NewcomerRelease::Gets(bundle) => {
            let note = format!(
                "It then installs the cluster's release {}, and restarts once.",
                bundle.version
            );
            let updating = update_after_join(api_client.clone(), name.to_owned(), bundle);
            tokio::spawn(tokio::time::timeout(PATIENCE, updating));
            note
        }
    })
}

async fn update_after_join(api_client: ApiClient, name: String, bundle: BundlePlaces) {
    let id = OperationId::generate(&mut rand::rng());
    let spec = OperationSpec::UpdateSystem(UpdateSystem {
        bundle,
        minutes: UPDATE_STEP_MINUTES,
        to_latest: false,
    });

    loop {
        tokio::time::sleep(RETRY_INTERVAL).await;
        let nodes: Vec<Node> = api_client.get("/nodes").await.unwrap_or_default();
        let has_joined =
            |node: &Node| node.description.hostname == name && node.status.state == NodeState::Ready;
        if !nodes.iter().any(has_joined) {
            continue;
        }

        match api_client.call(api::start_operation(id.as_str(), &spec)).await {
            Ok(()) => return,
            Err(error) => tracing::debug!(%error, "starting the update of an adopted board failed, retrying"),
        }
    }
}

//! The default network's containers on other boards, which alone know their addresses.

use super::show;
use crate::peers::calls::{self, ContainerQuery};
use crate::state::ApiState;
use httpd::body::MAX_ANSWER;
use model::{BRIDGE, Node};
use serde_json::Value;
use std::time::Duration;

/// The time that another board has to list its containers.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Adds them to the network as `docker network inspect` shows it. Boards that don't answer are left out.
pub(super) async fn add_other_boards(state: &ApiState, shown: &mut Value) {
    let mut known = state.containers.list().await.unwrap_or_default();
    known.retain(|container| !container.here && container.task.is_in_default_network());
    let has_some = |node: &Node| known.iter().any(|container| container.node.id == node.id);
    let running = calls::containers(&ContainerQuery::default(), MAX_ANSWER);
    let answers = state.peers().call_all(has_some, running, TIMEOUT).await;
    for (node, listed) in answers {
        let listed = listed.unwrap_or_default();
        for container in known.iter().filter(|container| container.node.id == node.id) {
            let summary = listed
                .iter()
                .find(|summary| summary["Id"] == container.id.as_str());
            if let Some(summary) = summary {
                let endpoint = &summary["NetworkSettings"]["Networks"][BRIDGE];
                shown["Containers"][container.id.as_str()] = show::member(&container.task, endpoint);
            }
        }
    }
}

//! The default network's containers on other boards, which alone know their addresses.

use super::show;
use crate::engine_client::ask_those;
use crate::state::ApiState;
use model::{BRIDGE, Node};
use serde_json::Value;
use std::time::Duration;

/// The time that another board has to list its containers.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Running containers with the filter `{"is-task":["false"]}`.
const STANDALONE: &str = "/containers/json?filters=%7B%22is-task%22%3A%5B%22false%22%5D%7D";

/// Adds them to the network as `docker network inspect` shows it. Boards that don't answer are left out.
pub(super) async fn add_other_boards(state: &ApiState, shown: &mut Value) {
    let mut known = state.containers.list().await.unwrap_or_default();
    known.retain(|container| !container.here && container.task.is_in_default_network());
    let has_some = |node: &Node| known.iter().any(|container| container.node.id == node.id);
    let answers = ask_those::<Vec<Value>>(&*state.backend, has_some, "GET", STANDALONE, TIMEOUT).await;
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

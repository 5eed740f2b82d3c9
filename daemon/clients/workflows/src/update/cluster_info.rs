//! The cluster as the Engine API tells it, and what is done to its nodes.

use super::step::{Cluster, ClusterNode};
use client::ApiClient;
use client::change;
use model::{Availability, Node, NodeSpec, NodeState, Reachability, Service, Task, UPDATING};
use serde_json::Value;
use std::collections::BTreeSet;

/// Labels of its engine (see `appliance::slots::facts`, which writes them).
const IMPOSSIBLE: &str = "bramble.update.impossible";
const FAILED: &str = "bramble.update.failed";

/// The cluster now. `lacking_before`: services that lacked tasks when the run began, by id.
pub(crate) async fn look(
    api_client: &ApiClient,
    lacking_before: &BTreeSet<String>,
) -> anyhow::Result<Cluster> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let mut boards: Vec<ClusterNode> = nodes.iter().map(board).collect();
    for board in boards.iter_mut().filter(|board| board.mark.is_some()) {
        board.tasks = tasks(api_client, &board.id).await?;
    }
    let lacking = lacking(api_client).await?;
    let lacking = lacking.into_iter().filter(|(id, _)| !lacking_before.contains(id));
    Ok(Cluster {
        boards,
        lacking: lacking.map(|(_, words)| words).collect(),
    })
}

/// Services that lack tasks: id, and words.
pub(crate) async fn lacking(api_client: &ApiClient) -> anyhow::Result<Vec<(String, String)>> {
    let services: Vec<Service> = api_client.get("/services?status=true").await?;
    let lacks = |service: Service| {
        let status = service.service_status?;
        let (runs, wanted) = (status.running_tasks, status.desired_tasks);
        let words = format!("{} {runs}/{wanted}", service.spec.name);
        (!service.spec.is_job() && runs < wanted).then(|| (service.id.to_string(), words))
    };
    Ok(services.into_iter().filter_map(lacks).collect())
}

/// Tasks that are still on a node, whatever is wanted of them.
async fn tasks(api_client: &ApiClient, node: &str) -> anyhow::Result<usize> {
    let filters = serde_json::json!({ "node": [node] }).to_string();
    let filters: String = form_urlencoded::byte_serialize(filters.as_bytes()).collect();
    let tasks: Vec<Task> = api_client.get(&format!("/tasks?filters={filters}")).await?;
    Ok(tasks.iter().filter(|task| !task.status.state.is_final()).count())
}

fn board(node: &Node) -> ClusterNode {
    let none = Default::default();
    let labels = node.description.engine.labels.as_ref().unwrap_or(&none);
    let manager = node.manager_status.as_ref();
    let reached = manager.is_none_or(|manager| manager.reachability == Reachability::Reachable);
    ClusterNode {
        id: node.id.to_string(),
        name: node.description.hostname.clone(),
        manager: manager.is_some(),
        leader: manager.is_some_and(|manager| manager.leader),
        ready: node.status.state == NodeState::Ready && reached,
        availability: node.spec.availability,
        version: labels.get(model::SYSTEM_LABEL).cloned(),
        trial: node.description.is_on_trial(),
        protocol: node.protocol(),
        impossible: labels.get(IMPOSSIBLE).cloned(),
        failed: labels.get(FAILED).cloned(),
        mark: node.spec.labels.get(UPDATING).map(|before| parse(before)),
        tasks: 0,
    }
}

fn parse(availability: &str) -> Availability {
    serde_json::from_value(Value::String(availability.to_owned())).unwrap_or_default()
}

/// Marks a node and drains it, in one change.
///
/// # Errors
/// In the API's words.
pub(crate) async fn begin(api_client: &ApiClient, id: &str) -> anyhow::Result<()> {
    change(api_client, &format!("/nodes/{id}"), |spec: &mut NodeSpec| {
        let before = serde_json::to_value(spec.availability).unwrap_or_default();
        let before = before.as_str().unwrap_or("active").to_owned();
        spec.labels.entry(UPDATING.to_owned()).or_insert(before);
        spec.availability = Availability::Drain;
    })
    .await
}

/// Takes the mark away and lets tasks run as before; what a person changed meanwhile stays.
///
/// # Errors
/// In the API's words.
pub(crate) async fn restore(api_client: &ApiClient, id: &str) -> anyhow::Result<()> {
    change(api_client, &format!("/nodes/{id}"), |spec: &mut NodeSpec| {
        let before = spec.labels.remove(UPDATING);
        if let (Some(before), Availability::Drain) = (before, spec.availability) {
            spec.availability = parse(&before);
        }
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_says_what_an_update_must_know() {
        let node = serde_json::json!({
            "ID": "n1", "Version": { "Index": 3 },
            "Spec": { "Role": "manager", "Availability": "drain", "Labels": { UPDATING: "pause" } },
            "Description": { "Hostname": "kitchen",
                "Engine": { "Labels": { (model::SYSTEM_LABEL): "1", (model::TRIAL_LABEL): "true", FAILED: "no" } } },
            "Status": { "State": "ready" },
            "ManagerStatus": { "Leader": true, "Reachability": "reachable", "Addr": "10.0.0.1:2377" },
        });
        let board = board(&serde_json::from_value(node).unwrap());
        assert!(board.manager && board.leader && board.ready && board.trial);
        assert_eq!(
            (board.version.as_deref(), board.failed.as_deref()),
            (Some("1"), Some("no"))
        );
        assert_eq!(
            (board.availability, board.mark),
            (Availability::Drain, Some(Availability::Pause))
        );
    }
}

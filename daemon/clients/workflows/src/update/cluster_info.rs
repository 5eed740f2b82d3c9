//! The cluster as the Engine API tells it, and what is done to its nodes.

use client::ApiClient;
use management::rollout::{Cluster, ClusterNode};
use model::{Node, NodeSpec, Service, Task};
use std::collections::BTreeSet;

/// The cluster now. `lacking_before`: services that lacked tasks when the run began, by id.
pub(crate) async fn look(
    api_client: &ApiClient,
    lacking_before: &BTreeSet<String>,
) -> anyhow::Result<Cluster> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let mut boards: Vec<ClusterNode> = nodes.iter().map(ClusterNode::of).collect();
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
        let (runs, wanted) = (
            status.running_tasks + status.completed_tasks,
            status.desired_tasks,
        );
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

/// Marks a node and drains it, in one change.
///
/// # Errors
/// In the API's words.
pub(crate) async fn begin(api_client: &ApiClient, id: &str) -> anyhow::Result<()> {
    Ok(api_client
        .change(&format!("/nodes/{id}"), NodeSpec::begin_update)
        .await?)
}

/// Takes the mark away and lets tasks run as before; what a person changed meanwhile stays.
///
/// # Errors
/// In the API's words.
pub(crate) async fn restore(api_client: &ApiClient, id: &str) -> anyhow::Result<()> {
    Ok(api_client
        .change(&format!("/nodes/{id}"), NodeSpec::end_update)
        .await?)
}

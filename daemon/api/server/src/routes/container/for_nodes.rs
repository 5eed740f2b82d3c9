//! Routes by which nodes ask each other about standalone containers. Docker has no such routes.

use crate::Error;
use crate::state::ApiState;
use axum::Json;
use axum::extract::State;
use containers::{BoardContainer, ClusterContainer};
use httpd::{HttpError, JsonList, Query};
use model::{Node, NodeDescription};
use std::collections::HashMap;
use std::sync::Arc;

/// Answers [`crate::peers::calls::standalone_containers`].
pub(super) async fn list(State(state): State<ApiState>, query: Query) -> JsonList<ClusterContainer> {
    let known = state.backend.standalone_containers(query.text("container")).await;
    let (mut all, mut nodes) = (known.unwrap_or_default(), HashMap::new());
    for container in &mut all {
        // Large, and of no use for finding a container: its board comes with each, and may have a thousand volumes.
        if let Some(spec) = &mut container.task.spec.container_spec {
            spec.env = None;
        }
        container.standalone.request = None;
        let node = nodes.entry(container.node.id.clone());
        let node = node.or_insert_with(|| Arc::new(without_its_description(&container.node)));
        container.node = node.clone();
    }
    JsonList(all)
}

/// A node as others need it to ask it, and to name it.
fn without_its_description(node: &Node) -> Node {
    let mut node = node.clone();
    node.places.clear();
    node.description = NodeDescription {
        hostname: node.description.hostname,
        ..NodeDescription::default()
    };
    node
}

/// Answers [`crate::peers::calls::container_status`].
pub(super) async fn status(
    State(state): State<ApiState>,
    query: Query,
) -> Result<Json<BoardContainer>, HttpError> {
    let edition = query.text("edition").unwrap_or("0").parse();
    let edition = edition.map_err(|error| Error::Invalid(format!("invalid edition: {error}")))?;
    let id = query.text_or_empty("id");
    Ok(Json(state.containers.status(None, id, edition).await?))
}

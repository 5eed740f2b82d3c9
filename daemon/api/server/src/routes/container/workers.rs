//! `GET /bramble/containers`: standalone containers of the cluster, for workers that it trusts. Docker has no such route.

use crate::http::{JsonList, Query};
use crate::state::ApiState;
use axum::extract::State;
use containers::ClusterContainer;
use model::{Node, NodeDescription};
use std::collections::HashMap;
use std::sync::Arc;

/// The route.
pub(super) const PATH: &str = "/bramble/containers";
/// The parameter that asks only for containers which it may stand for.
const NAMED: &str = "container";

/// The path by which a worker asks for all containers, or for those that `wanted` may stand for.
pub fn standalone_path(wanted: Option<&str>) -> String {
    let Some(wanted) = wanted else {
        return PATH.to_owned();
    };
    let mut query = form_urlencoded::Serializer::new(format!("{PATH}?"));
    query.append_pair(NAMED, wanted).finish()
}

pub(super) async fn list(State(state): State<ApiState>, query: Query) -> JsonList<ClusterContainer> {
    let known = match query.text(NAMED) {
        Some(wanted) => state.backend.matching_containers(wanted).await,
        None => state.backend.standalone_containers().await,
    };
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::Query;

    #[test]
    fn a_worker_asks_for_one_container() {
        let path = standalone_path(Some("/a&b"));
        let (path, query) = path.split_once('?').unwrap();
        assert_eq!(path, PATH);
        assert_eq!(Query::read(Some(query)).text(NAMED), Some("/a&b"));
    }
}

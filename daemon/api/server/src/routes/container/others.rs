//! Containers of other boards in `docker ps`.

use crate::Error;
use crate::peers::Target;
use crate::peers::calls::{self, ContainerQuery};
use crate::state::ApiState;
use containers::ClusterContainer;
use futures::future::join_all;
use httpd::Query;
use model::{LocalContainer, LocalState, Node, NodeState};
use serde_json::Value;
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

/// The time that another board has to list its containers, whatever their number.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Added for each container: a slow board with a thousand of them still answers.
const TIMEOUT_PER_CONTAINER: Duration = Duration::from_millis(10);
/// Added for each container instead if sizes are asked for: the board then adds up what each has written.
const TIMEOUT_PER_SIZE: Duration = Duration::from_millis(50);

/// Longest list of one container, in bytes: its labels and its command have the limit of a service's spec, 1.5 MiB.
const MAX_CONTAINER: usize = 2 << 20;
/// Also for a board with few containers: it may have some that are being removed.
const MIN_LIST_LIMIT: usize = 16 << 20;

/// Containers of other boards.
#[derive(Default)]
pub(super) struct Others {
    /// Standalone containers that a query asks for, each as its board shows it.
    pub shown: Vec<Value>,
    /// All standalone containers of boards that don't answer, as far as managers know them.
    pub unreachable: Vec<LocalContainer>,
}

/// Asks other boards for their standalone containers.
///
/// # Errors
/// 400 for filters that can't be read.
pub(super) async fn of_others(
    state: &ApiState,
    known: &[ClusterContainer],
    query: &Query,
) -> Result<Others, Error> {
    let Some(query) = query_for_others(query)? else {
        return Ok(Others::default());
    };
    let mut boards: BTreeMap<&str, Vec<&ClusterContainer>> = BTreeMap::new();
    for one in known.iter().filter(|one| !one.here) {
        boards.entry(one.node.id.as_str()).or_default().push(one);
    }
    let asked = boards.into_values().map(|there| {
        let (query, patience) = (&query, patience(there.len(), query.size));
        let most = there.len().saturating_mul(MAX_CONTAINER).max(MIN_LIST_LIMIT);
        async move {
            let node = there.first().map(|first| &first.node);
            let shown = match node.filter(|node| node.status.state != NodeState::Down) {
                Some(node) => tokio::time::timeout(patience, listed(state, node, query, most))
                    .await
                    .ok(),
                None => None,
            };
            (there, shown)
        }
    });
    let mut all = Others::default();
    for (there, shown) in join_all(asked).await {
        match shown {
            Some(Ok(shown)) => all.shown.extend(shown),
            _ => all.unreachable.extend(there.into_iter().map(unreachable)),
        }
    }
    Ok(all)
}

fn patience(containers: usize, sizes: bool) -> Duration {
    let each = if sizes {
        TIMEOUT_PER_SIZE
    } else {
        TIMEOUT_PER_CONTAINER
    };
    TIMEOUT + each.saturating_mul(u32::try_from(containers).unwrap_or(u32::MAX))
}

async fn listed(
    state: &ApiState,
    node: &Node,
    query: &ContainerQuery,
    most: usize,
) -> Result<Vec<Value>, Error> {
    match state
        .peers()
        .call(Target::Node(node), calls::containers(query, most))
        .await
    {
        // The query names a container that is not there: nothing of that board fits.
        Err(Error::NotFound(_)) => Ok(Vec::new()),
        answer => answer,
    }
}

fn unreachable(container: &ClusterContainer) -> LocalContainer {
    LocalContainer {
        id: container.id.clone(),
        task: container.task.clone(),
        created: container.task.meta.created_at,
        state: LocalState::Dead,
        ..LocalContainer::default()
    }
}

/// The same query for standalone containers only; none if it is for tasks'.
fn query_for_others(query: &Query) -> Result<Option<ContainerQuery>, Error> {
    let mut filters = query.raw_filters()?;
    let asks = |value: &Value| match value {
        Value::Array(list) => list.iter().any(|value| value == "true" || value == "1"),
        Value::Object(map) => map.contains_key("true") || map.contains_key("1"),
        _ => false,
    };
    if filters.get("is-task").is_some_and(asks) {
        return Ok(None);
    }
    // These may name a container that only the asking board finds: it chooses from all of them.
    let by_time = [filters.remove("since"), filters.remove("before")];
    let by_time = by_time.iter().any(Option::is_some);
    let limit = query.text("limit").and_then(|limit| limit.parse::<i64>().ok());
    let limit = limit.filter(|limit| *limit > 0);
    Ok(Some(ContainerQuery {
        // With a limit, Docker also lists containers that have exited.
        all: query.flag("all") || limit.is_some(),
        limit: limit.filter(|_| !by_time),
        size: query.flag("size"),
        filters,
    }))
}

/// Adds a container's board to its names, as Classic Swarm did: `board-2/web`. The docker command shows that with `--no-trunc`.
pub(super) fn name_board(shown: &mut Value, known: &HashMap<&str, &ClusterContainer>) {
    let id = shown["Id"].as_str().unwrap_or_default();
    let Some(container) = known.get(id) else {
        return;
    };
    let board = &container.node.description.hostname;
    let name = format!("/{board}/{}", container.task.name());
    if let Some(names) = shown["Names"].as_array_mut() {
        names.push(name.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_boards_are_asked_for_standalone_containers_only() {
        let asked = |query: &str| query_for_others(&Query::read(Some(query))).unwrap();
        let by_name = asked("all=1&filters={\"name\":[\"c\"]}&x=1").unwrap();
        assert!(by_name.all && by_name.filters.contains_key("name"));
        assert_eq!(asked("filters={\"is-task\":{\"true\":true}}"), None);
        let since = asked("limit=1&filters={\"since\":[\"c\"]}").unwrap();
        assert!(since.all && since.limit.is_none() && since.filters.is_empty());
        assert_eq!(
            asked("filters={\"since\":[\"c\"]}"),
            Some(ContainerQuery::default())
        );
    }

    #[test]
    fn a_board_with_many_containers_has_more_time() {
        let seconds = |containers, sizes| patience(containers, sizes).as_secs();
        assert_eq!(
            [seconds(1, true), seconds(1000, false), seconds(1000, true)],
            [5, 15, 55]
        );
    }
}

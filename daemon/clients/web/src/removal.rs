//! The removal of a lost board, which takes several requests.

use axum::http::Method;
use client::ApiClient;
use model::errdefs::Error;
use model::{Node, NodeRole, NodeSpec, NodeState};
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for a demoted manager to leave the quorum.
const DEMOTION_TIMEOUT: Duration = Duration::from_secs(20);
/// How often the demotion is checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Removes a board that is down from the cluster, as `docker node demote` and `docker node rm` do. `path`: its own in the API.
///
/// # Errors
/// The API's error, for example if the board has the only up-to-date copy of a volume.
pub(crate) async fn board(engine: &ApiClient, path: &str) -> Result<String, Error> {
    let node: Node = engine.get(path).await?;
    let name = &node.description.hostname;
    if node.status.state != NodeState::Down {
        return Err(Error::Conflict(format!(
            "{name} is not down: only a lost board can be removed here."
        )));
    }
    if node.spec.role == NodeRole::Manager {
        let demote = |spec: &mut NodeSpec| {
            spec.role = NodeRole::Worker;
            Ok(())
        };
        engine.try_change(path, demote).await?;
    }
    let until = Instant::now() + DEMOTION_TIMEOUT;
    while is_manager(&engine.get(path).await?) && Instant::now() < until {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    engine.ask(Method::DELETE, path, None).await?;
    Ok(format!("{name} is removed."))
}

/// True while the cluster refuses to remove the node: it leaves the quorum first, and its role changes afterwards.
fn is_manager(node: &Node) -> bool {
    node.manager_status.is_some() || node.membership.role == NodeRole::Manager
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::{get, post};
    use axum::{Json, Router};
    use model::AccessRole;
    use serde_json::{Value, json};
    use std::future::ready;
    use std::sync::{Arc, Mutex};

    /// A cluster with one node. Once demoted, it is out of the quorum at the second look, and a worker at the third.
    fn cluster(state: &str) -> (ApiClient, Arc<Mutex<Vec<Value>>>) {
        let node = json!({ "ID": "n1", "Version": { "Index": 3 }, "Spec": { "Role": "manager" },
            "Description": { "Hostname": "attic" }, "Status": { "State": state } });
        let asked = Arc::new(Mutex::new(Vec::new()));
        let (looks, updates, removals) = (asked.clone(), asked.clone(), asked.clone());
        let look = move || {
            let mut node = node.clone();
            let mut asked = looks.lock().unwrap();
            let is_demoted = !asked.is_empty();
            if asked.len() < 2 {
                node["ManagerStatus"] = json!({ "Reachability": "unreachable" });
            }
            if asked.len() < 3 {
                node["BrambleMembership"] = json!({ "Role": "manager" });
            }
            if is_demoted {
                asked.push("look".into());
            }
            ready(Json(node))
        };
        let update = move |Json(spec): Json<Value>| {
            updates.lock().unwrap().push(spec["Role"].clone());
            ready(())
        };
        let remove = move || {
            removals.lock().unwrap().push("remove".into());
            ready(())
        };
        let router = Router::new()
            .route("/nodes/n1", get(look).delete(remove))
            .route("/nodes/n1/update", post(update));
        (ApiClient::in_process(router, AccessRole::Admin, "a test"), asked)
    }

    #[tokio::test(start_paused = true)]
    async fn a_lost_manager_is_demoted_and_removed() {
        let (engine, asked) = cluster("down");
        assert_eq!(
            board(&engine, "/nodes/n1").await,
            Ok("attic is removed.".to_owned())
        );
        assert_eq!(
            *asked.lock().unwrap(),
            ["worker", "look", "look", "look", "remove"]
        );
    }

    #[tokio::test]
    async fn a_board_that_is_up_stays() {
        let (engine, asked) = cluster("ready");
        let refused = board(&engine, "/nodes/n1").await.unwrap_err();
        assert!(refused.to_string().contains("attic is not down"), "{refused}");
        assert!(asked.lock().unwrap().is_empty());
    }
}

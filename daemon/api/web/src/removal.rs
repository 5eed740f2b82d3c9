//! Removals that take several requests: a stack, and a lost board.

use crate::object::change;
use axum::http::Method;
use model::{Node, NodeRole, NodeSpec, NodeState, STACK_LABEL};
use serde::Deserialize;
use serde_json::json;
use server::{Engine, Error};
use std::time::Duration;
use tokio::time::Instant;

/// The parts of a stack, as in the API's paths, in the order in which `docker stack rm` removes them: services use the others.
const PARTS: [&str; 4] = ["services", "secrets", "configs", "networks"];
/// Timeout for a demoted manager to leave the quorum.
const DEMOTION_TIMEOUT: Duration = Duration::from_secs(20);
/// How often the demotion is checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Removes a stack as `docker stack rm` does: its volumes stay.
///
/// # Errors
/// The API's errors for the parts that could not be removed. The other parts are removed.
pub(crate) async fn stack(engine: &Engine, name: &str) -> Result<String, Error> {
    #[derive(Deserialize)]
    struct Part {
        #[serde(rename = "ID", alias = "Id")]
        id: String,
    }
    let filters = json!({ "label": [format!("{STACK_LABEL}={name}")] }).to_string();
    let filters: String = form_urlencoded::byte_serialize(filters.as_bytes()).collect();
    let mut errors = Vec::new();
    for kind in PARTS {
        let parts: Vec<Part> = engine.list(&format!("/{kind}?filters={filters}")).await?;
        for Part { id } in parts {
            match engine.ask(Method::DELETE, &format!("/{kind}/{id}"), None).await {
                Ok(_) | Err(Error::NotFound(_)) => {}
                Err(error) => errors.push(error.to_string()),
            }
        }
    }
    match errors.is_empty() {
        true => Ok(format!("The stack {name} is removed.")),
        false => Err(Error::Conflict(errors.join("\n"))),
    }
}

/// Removes a board that is down from the cluster, as `docker node demote` and `docker node rm` do. `path`: its own in the API.
///
/// # Errors
/// The API's error, for example if the board has the only up-to-date copy of a volume.
pub(crate) async fn board(engine: &Engine, path: &str) -> Result<String, Error> {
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
        change(engine, path, demote).await?;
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
    use axum::extract::{Path, Request};
    use axum::http::StatusCode;
    use axum::response::{IntoResponse as _, Response};
    use axum::routing::{delete, get, post};
    use axum::{Json, Router};
    use model::AccessRole;
    use serde_json::Value;
    use std::future::ready;
    use std::sync::{Arc, Mutex};

    fn refused(text: &str) -> Response {
        (StatusCode::CONFLICT, Json(json!({ "message": text }))).into_response()
    }

    /// A list with one thing of the stack.
    async fn list(Path(kind): Path<String>, request: Request) -> Json<Value> {
        // {"label":["com.docker.stack.namespace=my shop"]}
        let filters = "filters=%7B%22label%22%3A%5B%22com.docker.stack.namespace%3Dmy+shop%22%5D%7D";
        assert_eq!(request.uri().query(), Some(filters));
        let id = if kind == "networks" { "Id" } else { "ID" };
        Json(json!([{ (id): format!("{kind}1") }]))
    }

    #[tokio::test]
    async fn a_stack_goes_as_far_as_it_can() {
        let removed = Arc::new(Mutex::new(Vec::new()));
        let noted = removed.clone();
        let remove = move |Path((_, id)): Path<(String, String)>| {
            let answer = match id.as_str() {
                "secrets1" => refused("secret 'key' is in use"),
                _ => ().into_response(),
            };
            noted.lock().unwrap().push(id);
            ready(answer)
        };
        let router = Router::new()
            .route("/{kind}", get(list))
            .route("/{kind}/{id}", delete(remove));
        let engine = Engine::new(router, AccessRole::Deploy);
        let error = stack(&engine, "my shop").await.unwrap_err();
        assert_eq!(error, Error::Conflict("secret 'key' is in use".to_owned()));
        let removed = removed.lock().unwrap().clone();
        assert_eq!(removed, ["services1", "secrets1", "configs1", "networks1"]);
    }

    /// A cluster with one node. Once demoted, it is out of the quorum at the second look, and a worker at the third.
    fn cluster(state: &str) -> (Engine, Arc<Mutex<Vec<Value>>>) {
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
        (Engine::new(router, AccessRole::Admin), asked)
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

//! `GET /containers/{id}/json`

use crate::routes::container_sizes::add_sizes;
use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use axum::extract::{Path, Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use httpd::body;
use httpd::{HttpError, Query};
use model::Standalone;
use serde_json::{Value, json};
use std::slice;

/// Since this version of the API only names that a user has given are shown as aliases.
const ALIASES_ARE_GIVEN: ClientVersion = ClientVersion((1, 45));

/// `GET /containers/{id}/json`
pub(super) async fn inspect(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<Json<Value>, HttpError> {
    let mut container = state.local.find(&id).await?;
    container.layers = state.runtime.layers(&container.id).await?;
    let facts = state.backend.facts().await;
    let mut shown = containers::inspect(&container, &facts.cgroup_version);
    if let Some(standalone) = &container.task.origin.standalone {
        // Where it is, as Classic Swarm tells it.
        let (name, has) = (&facts.description.hostname, &facts.description.resources);
        shown["Node"] =
            json!({ "ID": facts.node_id, "Name": name, "IP": facts.address, "Memory": has.memory_bytes });
        // What it was asked to be is shown as Docker shows it.
        let standalone = Standalone {
            request: None,
            ..standalone.clone()
        };
        shown["BramblePlain"] = json!(standalone);
    }
    if query.flag("size") {
        let (container, shown) = (slice::from_ref(&container), slice::from_mut(&mut shown));
        add_sizes(&state, container, shown).await?;
    }
    Ok(Json(shown))
}

/// Shows older clients the container's short id among its aliases, whichever board has answered: docker-compose 1.29 takes a container without
/// it out of its networks and puts it back, each time before it starts it.
pub(super) async fn for_older_clients(
    Extension(client_version): Extension<ClientVersion>,
    request: Request,
    next: Next,
) -> Response {
    let answer = next.run(request).await;
    if client_version >= ALIASES_ARE_GIVEN || !answer.status().is_success() {
        return answer;
    }
    match body::read_json(answer).await {
        Ok(shown) => Json(with_short_id(shown)).into_response(),
        Err(error) => HttpError(error).into_response(),
    }
}

fn with_short_id(mut shown: Value) -> Value {
    let id = shown["Id"].as_str().unwrap_or_default();
    let short: String = id.chars().take(12).collect();
    let networks = shown.pointer_mut("/NetworkSettings/Networks");
    let networks = networks.and_then(Value::as_object_mut).into_iter().flatten();
    // Those of users: others have no names.
    let own = networks.filter(|(name, _)| !matches!(name.as_str(), "bridge" | "host" | "none"));
    for aliases in own.filter_map(|(_, place)| place.get_mut("Aliases")) {
        match aliases {
            // The board that has answered may know the version too.
            Value::Array(aliases) if aliases.contains(&json!(short)) => {}
            Value::Array(aliases) => aliases.push(json!(short)),
            none => *none = json!([short]),
        }
    }
    shown
}

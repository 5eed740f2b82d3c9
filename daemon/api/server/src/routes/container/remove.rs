//! `DELETE /containers/{id}` and `POST /containers/prune`. The leader answers them.

use crate::Error;
use crate::state::ApiState;
use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use httpd::{HttpError, Query};
use jiff::ZonedDateTime;
use model::{Task, Timestamp, container_labels};
use serde_json::{Value, json};

/// `DELETE /containers/{id}`. With `force` its process is killed first; with `v` its anonymous volumes go with it.
pub(super) async fn remove(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    if query.flag("link") {
        let text = "removing a link is not supported: recreate the container without the link";
        return Err(Error::Unimplemented(text.to_owned()).into());
    }
    let container = state.local.find_standalone(&id, "removed").await?;
    let (force, volumes) = (query.flag("force"), query.flag("v"));
    state.containers.remove(container, force, volumes).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /containers/prune`: standalone containers that don't run, on all boards. Those that build images stay.
pub(super) async fn prune(State(state): State<ApiState>, query: Query) -> Result<Json<Value>, HttpError> {
    let filters = query.filters(&["until", "label", "label!"])?;
    let until = filters
        .time("until", &ZonedDateTime::now())?
        .unwrap_or(Timestamp::MAX);
    let fits =
        |task: &Task| filters.prunes(&container_labels(task)) && !state.builds.has_container(&task.name());
    let pruned = state.containers.prune(until, fits).await?;
    state.runtime.publish_pruned("container", pruned.reclaimed);
    let deleted = Some(pruned.ids).filter(|deleted| !deleted.is_empty());
    Ok(Json(
        json!({ "ContainersDeleted": deleted, "SpaceReclaimed": pruned.reclaimed }),
    ))
}

//! `/bramble/volumes`: replicated volumes, which only the leader knows whole. Docker has no such routes.

use crate::Error;
use crate::peers::calls;
use crate::peers::proxy::forward_to_leader;
use crate::state::ApiState;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::middleware::from_fn_with_state;
use axum::routing::{delete, get, post};
use containers::volumes::{ClusterVolume, ReplicatedVolumeState};
use httpd::{HttpError, JsonList, Query};
use model::Volume;

/// The path by which boards ask the leader for all replicated volumes.
pub const REPLICATED_VOLUMES: &str = "/bramble/volumes";

pub(super) fn routes(state: &ApiState) -> Router<ApiState> {
    Router::new()
        .route(REPLICATED_VOLUMES, get(list))
        .route(&format!("{REPLICATED_VOLUMES}/{{name}}"), delete(remove))
        .route(
            &format!("{REPLICATED_VOLUMES}/{{name}}/accept-outdated"),
            post(accept_outdated),
        )
        .route(&format!("{REPLICATED_VOLUMES}/{{name}}/move"), post(move_to))
        .route(&format!("{REPLICATED_VOLUMES}/{{name}}/rename"), post(rename))
        .route(
            &format!("{REPLICATED_VOLUMES}/{{name}}/replace-lost"),
            post(replace_lost),
        )
        .layer(from_fn_with_state(state.clone(), forward_to_leader))
}

async fn list(State(state): State<ApiState>) -> JsonList<ReplicatedVolumeState> {
    JsonList(state.backend.replicated_volumes().await)
}

/// `?board=NAME`: goes on with the copy on that board, though it lacks something.
async fn accept_outdated(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let board = query.text_or_empty("board");
    state.containers.accept_outdated_copy(&name, board).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `?lost=ID`: the volume, which goes by its id too, takes the place of that one, whose boards are all lost.
async fn replace_lost(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let lost = query.text_or_empty("lost");
    let request = controlapi::Request::ReplaceLostVolume {
        lost: lost.into(),
        new: id.into(),
    };
    state.backend.submit(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `?board=NAME`: the volume goes to that board, and the tasks that use it. Without one it stays where it is.
async fn move_to(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let board = query.text_or_empty("board");
    state.containers.move_replicated_volume(&name, board).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn remove(State(state): State<ApiState>, Path(name): Path<String>) -> Result<StatusCode, HttpError> {
    state.containers.remove_replicated_volume(&name).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn rename(
    State(state): State<ApiState>,
    Path(old): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let name = query.text_or_empty("name");
    state.containers.rename_replicated_volume(&old, name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Has the leader remove a replicated volume.
pub(super) async fn remove_at_leader(state: &ApiState, name: &str) -> Result<(), Error> {
    let mut call = calls::remove_replicated_volume(name);
    let here = |_| state.containers.remove_replicated_volume(name);
    state.peers().call_leader_or(&mut call, here).await
}

/// Removes those that nothing mounts and that `wanted` is true of: their names, and the room that they took, in bytes.
pub(super) async fn prune(
    state: &ApiState,
    wanted: impl Fn(&Volume) -> bool,
) -> Result<(Vec<String>, i64), Error> {
    let mut unused = state.containers.replicated_volumes().await;
    unused.retain(|one| !one.is_used() && wanted(&one.volume));
    let (mut names, mut bytes) = (Vec::new(), 0i64);
    for one in unused {
        match remove_at_leader(state, &one.name).await {
            Ok(()) => {
                bytes = bytes.saturating_add(one.room_of_copies());
                names.push(one.name);
            }
            // Another request was faster.
            Err(error) if matches!(error.kind(), Error::Conflict(_) | Error::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok((names, bytes))
}

/// All of them, with the room that they take (`docker system df`).
pub(crate) async fn usage(state: &ApiState) -> impl Iterator<Item = Volume> {
    let all = state.containers.replicated_volumes().await.into_iter();
    all.map(ClusterVolume::with_usage)
}

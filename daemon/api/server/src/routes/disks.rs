//! Data disks, for `bramble disk` and the web page. Docker has no such routes. Each board answers for its own disks.

use crate::peers::calls;
use crate::state::ApiState;
use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use httpd::{HttpError, body};
use model::{DataDisk, DiskList};
use std::time::Duration;

/// Longer than a board waits for its disks.
const TIMEOUT: Duration = Duration::from_secs(6);

pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/disks", get(of_all_boards))
        .route("/bramble/board/disks", get(of_this_board))
        .route("/bramble/board/disks/{disk}", post(change))
        .route("/bramble/board/system-move/{disk}", get(plan_system_move))
}

async fn of_this_board(State(state): State<ApiState>) -> Json<Vec<DataDisk>> {
    Json(state.backend.disks().await)
}

async fn of_all_boards(State(state): State<ApiState>) -> Json<DiskList> {
    let others = Box::pin(state.peers().call_all(|_| true, calls::disks(), TIMEOUT));
    let (mut disks, answers) = futures::join!(state.backend.disks(), others);
    let mut silent = state.backend.members().await.unwrap_or_default();
    silent.retain(|node| !state.backend.is_me(node));
    for (node, answer) in answers {
        let Ok(found) = answer else { continue };
        silent.retain(|other| other.id != node.id);
        // A board can't speak for another one.
        disks.extend(found.into_iter().map(|disk| DataDisk {
            board: node.description.hostname.clone(),
            node_id: node.id.to_string(),
            ..disk
        }));
    }
    disks.sort_by(|one, other| one.board.cmp(&other.board));
    let unanswered = silent.into_iter().map(|node| node.description.hostname).collect();
    Json(DiskList { disks, unanswered })
}

async fn plan_system_move(
    State(state): State<ApiState>,
    Path(disk): Path<String>,
) -> Result<Json<management::SystemMovePlan>, HttpError> {
    Ok(Json(state.backend.plan_system_move(&disk).await?))
}

async fn change(
    State(state): State<ApiState>,
    Path(disk): Path<String>,
    request: Request,
) -> Result<StatusCode, HttpError> {
    let action = body::json(&body::of(request).await?)?;
    state.backend.change_disk(&disk, action).await?;
    Ok(StatusCode::NO_CONTENT)
}

//! Backups, for `bramble backup` and `bramble restore`. Docker has no such routes.
//!
//! | route | |
//! |---|---|
//! | `GET /bramble/backup` | the repository, its key and the schedule: the secret `bramble-backup` with its data |
//! | `POST /bramble/board/backup` | work of this board on a repository, such as saving its volumes |
//! | `/bramble/board/repository/{folder}/…` | a repository on this board's disk, by restic's REST protocol |

use crate::Error;
use crate::backend::backups::BackupRequest;
use crate::state::ApiState;
use axum::Json;
use axum::Router;
use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get, post};
use httpd::HttpError;
use httpd::body::{JsonBody, incoming, stream};
use httpd::json_lines::lines;
use model::{BACKUP_WORK_ROUTE, Secret};

/// The route that only the leader answers.
pub(crate) fn routes_of_leader() -> Router<ApiState> {
    Router::new().route("/bramble/backup", get(settings))
}

/// The routes that every board answers for itself.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route(BACKUP_WORK_ROUTE, post(work))
        .route("/bramble/board/repository/{folder}/", any(repository))
        .route("/bramble/board/repository/{folder}/{*file}", any(repository))
}

async fn settings(State(state): State<ApiState>) -> Result<Json<Secret>, HttpError> {
    let settings = state.backend.view().await?.reveal_backup_secret();
    let none = "no backups are set up: run bramble backup init to choose their location and create their key";
    Ok(Json(settings.ok_or_else(|| Error::NotFound(none.to_owned()))?))
}

async fn work(
    State(state): State<ApiState>,
    JsonBody(request): JsonBody<BackupRequest>,
) -> Result<Response, HttpError> {
    Ok(lines(state.backend.work_on_backups(request).await?))
}

async fn repository(State(state): State<ApiState>, path: Path<Vec<String>>, request: Request) -> Response {
    let folder = path.first().map_or("", String::as_str);
    let file = path.get(1).map_or("", String::as_str);
    let request = request.map(incoming);
    let answer = state.backend.serve_repository(folder, file, request).await;
    answer.map(stream).into_response()
}

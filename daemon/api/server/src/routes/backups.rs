//! Backups, for `bramble backup` and `bramble restore`. Docker has no such routes.
//!
//! | route | |
//! |---|---|
//! | `GET /bramble/backup` | the repository, its key and the schedule: the secret `bramble-backup` with its data; `?place=second` |
//! | `POST /bramble/backup` | sets a place, from the spec of its secret |
//! | `POST /bramble/board/restore-cluster` | makes this board the manager of a saved cluster; answers with the ID of the operation |
//! | `POST /bramble/board/rejoin` | has this board join the restored cluster whose manager has this ID |
//! | `POST /bramble/board/backup` | work of this board on a repository, such as saving its volumes |
//! | `/bramble/board/repository/{folder}/…` | a repository on this board's disk, by restic's REST protocol |

use crate::Error;
use crate::backend::backups::BackupRequest;
use crate::state::ApiState;
use axum::Json;
use axum::Router;
use axum::extract::{Path, Query, Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get, post};
use httpd::HttpError;
use httpd::body::{JsonBody, incoming, stream};
use httpd::json_lines::lines;
use model::{
    BACKUP_SETTINGS_ROUTE, BACKUP_WORK_ROUTE, BackupPlace, NodeId, OperationId, REJOIN_ROUTE,
    RESTORE_CLUSTER_ROUTE, RestoreClusterRequest, Secret, SecretId, SecretSpec,
};
use serde::Deserialize;

/// The route that only the leader answers.
pub(crate) fn routes_of_leader() -> Router<ApiState> {
    Router::new().route(BACKUP_SETTINGS_ROUTE, get(settings).post(set_place))
}

/// The routes that every board answers for itself.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route(BACKUP_WORK_ROUTE, post(work))
        .route(RESTORE_CLUSTER_ROUTE, post(restore_cluster))
        .route(REJOIN_ROUTE, post(rejoin))
        .route("/bramble/board/repository/{folder}/", any(repository))
        .route("/bramble/board/repository/{folder}/{*file}", any(repository))
}

#[derive(Deserialize)]
struct Which {
    #[serde(default)]
    place: BackupPlace,
}

async fn settings(
    State(state): State<ApiState>,
    Query(Which { place }): Query<Which>,
) -> Result<Json<Secret>, HttpError> {
    let settings = state.backend.view().await?.reveal_backup_secret(place);
    Ok(Json(
        settings.ok_or_else(|| Error::NotFound(place.missing().to_owned()))?,
    ))
}

async fn set_place(
    State(state): State<ApiState>,
    JsonBody(spec): JsonBody<SecretSpec>,
) -> Result<(), HttpError> {
    let id = SecretId::generate(&mut rand::rng()).to_string();
    Ok(state
        .backend
        .submit(controlapi::Request::SetBackupPlace(id, Box::new(spec)))
        .await?)
}

async fn restore_cluster(
    State(state): State<ApiState>,
    JsonBody(request): JsonBody<RestoreClusterRequest>,
) -> Result<Json<OperationId>, HttpError> {
    Ok(Json(state.backend.restore_cluster(request).await?))
}

async fn rejoin(State(state): State<ApiState>, JsonBody(manager): JsonBody<NodeId>) {
    state.backend.rejoin(manager);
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

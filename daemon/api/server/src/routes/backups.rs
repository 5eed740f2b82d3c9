//! Backups, for `bramble backup` and `bramble restore`. Docker has no such routes.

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
use management::places::{HoldRelease, PlaceStatus};
use management::{BACKUP_WORK_ROUTE, RestoreClusterPlan, RestoreClusterRequest};
use model::{AppSnapshot, BackupPlace, NodeId, OperationId, Secret, SecretId, SecretSpec};
use serde::Deserialize;

/// The routes that only the leader answers.
pub(crate) fn routes_of_leader() -> Router<ApiState> {
    Router::new()
        .route("/bramble/backup", get(settings).post(set_place))
        .route("/bramble/backup/release", post(release))
}

/// The routes that every board answers for itself.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route(BACKUP_WORK_ROUTE, post(work))
        .route("/bramble/board/restore-cluster", post(restore_cluster))
        .route("/bramble/board/restore-cluster/plan", post(plan_cluster_restore))
        .route("/bramble/board/rejoin", post(rejoin))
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

async fn release(
    State(state): State<ApiState>,
    JsonBody(wish): JsonBody<HoldRelease>,
) -> Result<Json<Vec<AppSnapshot>>, HttpError> {
    let place = BackupPlace::First;
    let secret = state.backend.view().await?.reveal_backup_secret(place);
    let secret = secret.ok_or_else(|| Error::NotFound(place.missing().to_owned()))?;

    // The request fails if the holds change meanwhile, so the reply names exactly the released snapshots.
    let released = PlaceStatus::of_labels(&secret.spec).release(&wish);
    let request = controlapi::Request::ReleaseHolds(secret.meta.version, wish);
    state.backend.submit(request).await?;
    Ok(Json(released))
}

async fn restore_cluster(
    State(state): State<ApiState>,
    JsonBody(request): JsonBody<RestoreClusterRequest>,
) -> Result<Json<OperationId>, HttpError> {
    Ok(Json(state.backend.restore_cluster(request).await?))
}

async fn plan_cluster_restore(
    State(state): State<ApiState>,
    JsonBody(request): JsonBody<RestoreClusterRequest>,
) -> Result<Json<RestoreClusterPlan>, HttpError> {
    Ok(Json(state.backend.plan_cluster_restore(request).await?))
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

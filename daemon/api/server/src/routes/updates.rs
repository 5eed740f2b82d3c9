//! Installing an image on this board: `POST /bramble/board/update`. The body is the bundle, or `?remote=URL` says where the board finds it
//! (as Docker's `POST /build?remote=`), and `&bundle-version=` which version must be there. The answer is lines of JSON, as a pull's.
//! `GET /bramble/board/update?remote=URL` tells what is there. Docker has no such routes.
//!
//! `POST /bramble/board/bundle` leaves a bundle on this board for an operation, and other boards fetch it by `GET`.

use crate::Error;
use crate::backend::updates::{Source, Step};
use crate::state::ApiState;
use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::post;
use axum::{Json, Router};
use futures::StreamExt as _;
use httpd::body::{self, incoming};
use httpd::json_lines::{error_line, line, lines};
use httpd::{HttpError, Query};
use management::BundleManifest;
use serde_json::{Value, json};

/// The routes, which every board answers for itself.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/board/update", post(install).get(look))
        .route("/bramble/board/bundle", post(keep).get(kept))
}

async fn install(
    State(state): State<ApiState>,
    query: Query,
    request: Request,
) -> Result<Response, HttpError> {
    let bundle = match query.text("remote") {
        Some(url) => Source::Remote {
            url: url.to_owned(),
            version: query.text("bundle-version").map(str::to_owned),
        },
        None => Source::Sent(body::announced(request.headers()), incoming(request.into_body())),
    };
    let steps = state.backend.install(bundle).await?;
    Ok(lines(Box::pin(steps.map(|step| {
        Ok(match step {
            Ok(step) => line(&progress(&step)),
            Err(error) => error_line(&Error::Internal(error)),
        })
    }))))
}

async fn look(State(state): State<ApiState>, query: Query) -> Result<Json<BundleManifest>, HttpError> {
    let url = query.text_or_empty("remote");
    Ok(Json(state.backend.bundle_manifest(url).await?))
}

async fn keep(State(state): State<ApiState>, request: Request) -> Result<Json<BundleManifest>, HttpError> {
    let size = body::announced(request.headers());
    Ok(Json(
        state
            .backend
            .keep_bundle(size, incoming(request.into_body()))
            .await?,
    ))
}

async fn kept(State(state): State<ApiState>) -> Result<Response, HttpError> {
    Ok(Response::new(body::stream(state.backend.kept_bundle().await?)))
}

fn progress(step: &Step) -> Value {
    match step {
        Step::Checking => json!({ "status": "Checking the bundle" }),
        Step::Writing(percent, what) => json!({
            "status": "Writing",
            "progress": format!("{percent} % {what}"),
            "progressDetail": { "current": percent, "total": 100 },
        }),
        Step::Restarting(slot, version) => json!({
            "status": "Restarting",
            "aux": { "Slot": slot, "Version": version },
        }),
    }
}

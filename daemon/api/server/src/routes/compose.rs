//! `/bramble/applications/{name}/plan` and `deploy`, and `/bramble/compose/load`: apps from compose files.
//! Docker has no such routes.
//!
//! The board that is asked reads the file, and sends the leader only the resulting deployment.

use crate::roles::Client;
use crate::state::ApiState;
use crate::{Deployer, Error};
use axum::extract::{FromRequest as _, Path, Request, State};
use axum::routing::{post, put};
use axum::{Json, Router};
use httpd::HttpError;
use httpd::body::ExactJson;
use management::compose::{ComposeInput, ComposeOutput, ComposePlan};

pub(super) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/applications/{name}/plan", post(plan))
        .route("/bramble/applications/{name}/deploy", post(deploy))
        .route("/bramble/compose/load", put(load))
}

async fn plan(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<ComposePlan>, HttpError> {
    let client = Client::of(&request);
    let ExactJson(project) = ExactJson::from_request(request, &()).await?;
    Ok(Json(deployer(&state)?.plan(client, &name, project).await?))
}

async fn deploy(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<ComposePlan>, HttpError> {
    let client = Client::of(&request);
    let ExactJson(project) = ExactJson::from_request(request, &()).await?;
    Ok(Json(deployer(&state)?.deploy(client, &name, project).await?))
}

async fn load(
    State(state): State<ApiState>,
    ExactJson(input): ExactJson<ComposeInput>,
) -> Result<Json<ComposeOutput>, HttpError> {
    Ok(Json(deployer(&state)?.load(input).await?))
}

fn deployer(state: &ApiState) -> Result<&dyn Deployer, Error> {
    let missing = || Error::Unimplemented("this server reads no compose files".to_owned());
    state.deployer.as_deref().ok_or_else(missing)
}

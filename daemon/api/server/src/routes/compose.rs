//! `/bramble/applications/{name}/plan` and `deploy`: apps from compose files. Docker has no such routes.
//!
//! The board that is asked reads the file, and sends the leader only the resulting deployment.

use crate::roles::Client;
use crate::state::ApiState;
use crate::{Deployer, Error};
use axum::extract::{FromRequest as _, Path, Request, State};
use axum::routing::post;
use axum::{Json, Router};
use httpd::HttpError;
use httpd::body::ExactJson;
use management::compose::ComposePlan;

pub(super) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/applications/{name}/plan", post(plan))
        .route("/bramble/applications/{name}/deploy", post(deploy))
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

fn deployer(state: &ApiState) -> Result<&dyn Deployer, Error> {
    let missing = || Error::Unimplemented("this server reads no compose files".to_owned());
    state.deployer.as_deref().ok_or_else(missing)
}

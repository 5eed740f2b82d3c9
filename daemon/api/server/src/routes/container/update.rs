//! `POST /containers/{id}/rename` and `update`. The leader answers them.

use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::{Extension, Json};
use httpd::{HttpError, Query, body};
use model::HostConfig;
use serde::Deserialize;
use serde_json::{Value, json};

/// `POST /containers/{id}/rename`
pub(super) async fn rename(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let container = state.local.find_standalone(&id, "changed").await?;
    let name = query.text_or_empty("name");
    state.containers.rename(&container, name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The restart policy in an update: the docker command sends one without a name if it is not to change.
#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Policy {
    restart_policy: PolicyName,
}

#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PolicyName {
    name: String,
}

/// `POST /containers/{id}/update`: its restart policy and its limits.
pub(super) async fn update(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    Extension(client_version): Extension<ClientVersion>,
    request: Request,
) -> Result<Json<Value>, HttpError> {
    let container = state.local.find_standalone(&id, "changed").await?;
    let content = body::of(request).await?;
    let (mut config, policy): (HostConfig, Policy) = (body::json(&content)?, body::json(&content)?);
    if client_version < ClientVersion((1, 40)) {
        // These clients always send a number, and their 0 would lift the limit.
        config.pids_limit = None;
    }
    let names_policy = !policy.restart_policy.name.is_empty();
    let warnings = state.containers.update(&container, &config, names_policy).await?;
    let warnings = Some(warnings).filter(|warnings| !warnings.is_empty());
    Ok(Json(json!({ "Warnings": warnings })))
}

//! `POST /containers/create`

use super::creation;
use crate::backend::Place;
use crate::forwarded::Forwarded;
use crate::http::{HttpError, body, query};
use crate::routes::images;
use crate::state::ApiState;
use crate::{Error, earlier_release, registry_auth};
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use containers::ContainerCreateConfig;
use model::{CreateRequest, EndpointSettings};
use serde_json::json;

/// `POST /containers/create`: the leader creates the container, whichever board is asked.
pub(super) async fn create(
    State(state): State<ApiState>,
    forwarded: Option<Extension<Forwarded>>,
    request: Request,
) -> Result<Response, HttpError> {
    let (parts, content) = request.into_parts();
    let content = body::read(&parts.headers, content).await?;
    let query = query(&parts.uri);
    let mut config: CreateRequest = body::json(&content)?;
    let endpoints = config.networking_config.endpoints_config.values_mut();
    endpoints.flatten().for_each(EndpointSettings::forget_usual_mac);
    let create = ContainerCreateConfig {
        name: query.text("name").unwrap_or_default().to_owned(),
        platform: images::platform(&query)?,
        asked: match forwarded {
            Some(_) => earlier_release::asked_board(&parts.headers),
            None => {
                let node = state.backend.facts().await.node_id;
                Some(state.containers.asked_board(node, &config.image).await)
            }
        },
        config,
        services: Vec::new(),
    };
    let auth = registry_auth(&parts.headers);
    let created = match creation::create(&state, create.clone(), auth).await {
        Err(Error::Unimplemented(_)) if state.backend.place().await == Place::Elsewhere => {
            return Ok(earlier_release::create(&state, parts, content, &create).await?);
        }
        created => created?,
    };
    let body = json!({ "Id": created.id, "Warnings": created.warnings });
    Ok((StatusCode::CREATED, Json(body)).into_response())
}

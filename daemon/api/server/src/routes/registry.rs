//! Questions to registries: `POST /auth` and `GET /distribution/NAME/json`.

use crate::backend::{Distribution, Fallback, RegistryAuth};
use crate::http::{HttpError, body};
use crate::state::ApiState;
use crate::{Error, registry_auth};
use axum::Json;
use axum::extract::{Path, Request, State};
use axum::http::HeaderMap;
use base64::prelude::{BASE64_URL_SAFE, Engine as _};
use serde::Deserialize;
use serde_json::{Value, json};

/// The part of the body of `POST /auth` that the board has to know.
#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Default, Deserialize)]
#[serde(default)]
struct Login {
    serveraddress: String,
}

/// `POST /auth`: `docker login`.
pub(crate) async fn auth(State(state): State<ApiState>, request: Request) -> Result<Json<Value>, HttpError> {
    let body = body::of(request).await?;
    let sent: Login = body::json(&body)?;
    let encoded = RegistryAuth::new(BASE64_URL_SAFE.encode(&body));
    state.runtime.log_in(&sent.serveraddress, encoded).await?;
    Ok(Json(json!({ "Status": "Login Succeeded", "IdentityToken": "" })))
}

/// `GET /distribution/NAME/json`
pub(crate) async fn distribution(
    State(state): State<ApiState>,
    Path(rest): Path<String>,
    headers: HeaderMap,
) -> Result<Json<Distribution>, HttpError> {
    let name = rest.strip_suffix("/json").ok_or_else(Error::unknown_route)?;
    let found = state.backend.resolve_image(name, registry_auth(&headers)).await;
    let notes = &state.unconfirmed_images;
    match &found {
        Ok(image) => notes.note(name, Some(&image.digest), image.fallback.as_ref()),
        Err(error @ Error::Internal(_)) => {
            notes.note(name, None, Some(&Fallback::without_image(name, error)))
        }
        Err(_) => notes.note(name, None, None),
    }
    Ok(Json(found?))
}

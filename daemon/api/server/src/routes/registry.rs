//! Questions to registries: `POST /auth` and `GET /distribution/NAME/json`.

use crate::backend::RegistryAuth;
use crate::headers::is_own_client;
use crate::peers::proxy::forward_if_led;
use crate::roles::Client;
use crate::state::ApiState;
use crate::{Error, registry_auth};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, RawQuery, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use base64::prelude::{BASE64_URL_SAFE, Engine as _};
use httpd::{HttpError, body, parse_uri};
use model::distribution::Fallback;
use model::{AccessRole, Platform};
use serde::Deserialize;
use serde_json::{Value, json};

/// The query by which a board asks the leader to use the cluster's login.
const STORED_LOGIN: &str = "login=stored";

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

/// Middleware that has the leader look an image up if the cluster has a login to its registry. Only for Bramble's own clients: others manage
/// their logins themselves.
pub(crate) async fn with_stored_login(
    State(state): State<ApiState>,
    client: Client,
    request: Request,
    next: Next,
) -> Response {
    if request.uri().query() == Some(STORED_LOGIN) {
        return forward_if_led(State(state), request, next).await;
    }
    let is_meant = client.role >= AccessRole::Deploy
        && is_own_client(request.headers())
        && registry_auth(request.headers()).is_none();
    let uri = parse_uri(&format!("{}?{STORED_LOGIN}", request.uri().path()));
    let (head, body) = request.into_parts();
    if let Some(uri) = uri.ok().filter(|_| is_meant) {
        let mut asking = Request::from_parts(head.clone(), Body::empty());
        *asking.uri_mut() = uri;
        let answer = forward_if_led(State(state), asking, next.clone()).await;
        if [StatusCode::OK, StatusCode::NOT_FOUND].contains(&answer.status()) {
            return answer;
        }
    }
    next.run(Request::from_parts(head, body)).await
}

/// `GET /distribution/NAME/json`, and `…/volumes`: the paths that an image with a digest declares as volumes.
pub(crate) async fn distribution(
    State(state): State<ApiState>,
    client: Client,
    Path(rest): Path<String>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let Some((name, subject @ ("json" | "volumes"))) = rest.rsplit_once('/') else {
        return Err(Error::unknown_route().into());
    };
    let mut login = registry_auth(&headers);
    if query.as_deref() == Some(STORED_LOGIN) && client.role >= AccessRole::Deploy {
        let registry = model::split_registry(name).0;
        let stored = state.backend.view().await?.reveal_registry_login(registry);
        let missing = || Error::Conflict(format!("the cluster has no login to {registry}"));
        login = Some(stored.ok_or_else(missing)?);
    }
    if subject == "volumes" {
        return Ok(Json(state.backend.image_volumes(name, login).await?).into_response());
    }
    let found = state.backend.resolve_image(name, login).await;
    let notes = &state.unconfirmed_images;
    match &found {
        Ok(image) => notes.note(name, Some(&image.digest), image.fallback.as_ref()),
        Err(error @ Error::Internal(_)) => {
            notes.note(name, None, Some(&Fallback::without_image(name, error)))
        }
        Err(_) => notes.note(name, None, None),
    }
    let mut found = found?;
    let client = headers.get(header::USER_AGENT);
    if client.is_some_and(|client| client.as_bytes().starts_with(b"Docker-Client/")) {
        found.platforms.iter_mut().for_each(name_arm_variant);
    }
    Ok(Json(found).into_response())
}

/// Renames the architecture `arm` to `armv7` or its like. The docker command copies platforms into a service's placement, and erases `arm`
/// on the way, so that an image for Pis would seem to run on PCs too.
fn name_arm_variant(platform: &mut Platform) {
    if platform.architecture.as_deref() == Some("arm") {
        let variant = platform
            .variant
            .as_deref()
            .filter(|variant| variant.starts_with('v'));
        // Every Pi runs `v6`.
        platform.architecture = Some(format!("arm{}", variant.unwrap_or("v6")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arm_gets_a_name_that_the_docker_command_keeps() {
        for (text, named) in [
            ("linux/arm/v7", "armv7"),
            ("linux/arm/5", "armv6"),
            ("linux/arm64", "arm64"),
        ] {
            let mut platform = Platform::read(text).unwrap();
            let before = platform.normal();
            name_arm_variant(&mut platform);
            assert_eq!(
                (platform.architecture.as_deref(), platform.normal()),
                (Some(named), before)
            );
        }
    }
}

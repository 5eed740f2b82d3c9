//! `POST /containers/create` from or to a board of an earlier release: headers tell the leader of the board that was asked.

use crate::Error;
use crate::forward::until_answered;
use crate::http::body::{self, stream};
use crate::roles::Client;
use crate::state::ApiState;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Request, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use containers::{AskedBoard, ContainerCreateConfig, volume_names};
use serde::Deserialize;

/// Its node id. All of these headers are taken off whatever comes from outside.
const NODE: &str = "bramble-asked";
/// Set if it has the image.
const HAS_IMAGE: &str = "bramble-has-image";
/// The image that it has by the name in the request, in JSON. The oldest release does not know this header.
const IMAGE: &str = "bramble-image";
/// The first of the volumes in the request that it has. Only the oldest release goes by it.
const HAS_VOLUME: &str = "bramble-has-volume";

/// Reads the headers of a request that such a board has forwarded.
pub fn asked_board(headers: &HeaderMap) -> Option<AskedBoard> {
    let text = |name: &str| headers.get(name)?.to_str().ok();
    Some(AskedBoard {
        node: text(NODE)?.to_owned(),
        image: text(IMAGE).and_then(|text| serde_json::from_str(text).ok()),
        has_image: headers.contains_key(HAS_IMAGE),
    })
}

/// Lets such a leader create a container, and waits until this board knows it.
pub async fn create(
    state: &ApiState,
    mut parts: Parts,
    content: Bytes,
    create: &ContainerCreateConfig,
) -> Result<Response, Error> {
    write(state, create, &mut parts.headers).await;
    let client = parts.extensions.get::<Client>().cloned();
    client.unwrap_or_else(Client::local).mark(&mut parts.headers);
    let request = Request::from_parts(parts, content);
    let (answer, _) = until_answered(state, false, || state.backend.ask_leader(request.clone())).await;
    let Some(answer) = answer? else {
        return Err(Error::Unavailable(
            "another manager leads now: try again".to_owned(),
        ));
    };
    let answer = answer.map(stream).into_response();
    if answer.status() != StatusCode::CREATED {
        return Ok(answer);
    }
    let (parts, content) = answer.into_parts();
    let content = body::read(&parts.headers, content).await?;
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Created {
        id: String,
    }
    if let Ok(created) = serde_json::from_slice::<Created>(&content) {
        state.containers.wait_for(&created.id).await;
    }
    Ok(Response::from_parts(parts, content.into()))
}

async fn write(state: &ApiState, create: &ContainerCreateConfig, headers: &mut HeaderMap) {
    let here = state.backend.volumes().list().await.unwrap_or_default();
    let mut volumes = volume_names(&create.config).into_iter();
    let volume = volumes.find(|name| here.iter().any(|volume| volume.name == *name));
    let asked = create.asked.clone().unwrap_or_default();
    let image = asked.image.and_then(|image| serde_json::to_string(&image).ok());
    for (name, value) in [
        (NODE, Some(asked.node)),
        (HAS_IMAGE, asked.has_image.then(|| "1".to_owned())),
        (IMAGE, image),
        (HAS_VOLUME, volume),
    ] {
        headers.remove(name);
        if let Some(Ok(value)) = value.map(|value| HeaderValue::from_str(&value)) {
            headers.insert(name, value);
        }
    }
}

//! `docker cp`, `docker export` and `docker diff`.

use super::extract::OwnContainer;
use crate::Error;
use crate::routes::compressed::decompressed;
use crate::state::ApiState;
use axum::Json;
use axum::extract::{Request, State};
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use httpd::body::{incoming, stream};
use httpd::{HttpError, Query};
use model::{LocalPath, LocalUnpack};
use serde_json::{Value, json};

fn path(query: &Query) -> Result<&str, Error> {
    query
        .text("path")
        .ok_or_else(|| Error::Invalid("bad parameter: path is empty".to_owned()))
}

/// The file at a path, in the header that the docker command reads.
fn stat_header(found: &LocalPath) -> (HeaderName, HeaderValue) {
    let text = json!({
        "name": found.name,
        "size": found.size,
        "mode": found.mode,
        "mtime": found.modified.to_string(),
        "linkTarget": found.link,
    })
    .to_string();
    let text = base64::engine::general_purpose::STANDARD.encode(text);
    let value = HeaderValue::from_str(&text).unwrap_or(HeaderValue::from_static(""));
    (HeaderName::from_static("x-docker-container-path-stat"), value)
}

/// `HEAD /containers/{id}/archive`
pub(super) async fn look(
    State(state): State<ApiState>,
    OwnContainer(container): OwnContainer,
    query: Query,
) -> Result<Response, HttpError> {
    let found = state.runtime.stat_path(&container, path(&query)?).await?;
    Ok(([stat_header(&found)], "").into_response())
}

/// `GET /containers/{id}/archive`
pub(super) async fn read(
    State(state): State<ApiState>,
    OwnContainer(container): OwnContainer,
    query: Query,
) -> Result<Response, HttpError> {
    let (found, archive) = state.runtime.read(&container, path(&query)?).await?;
    let kind = [(header::CONTENT_TYPE, "application/x-tar")];
    Ok(([stat_header(&found)], kind, stream(archive)).into_response())
}

/// `PUT /containers/{id}/archive`
pub(super) async fn write(
    State(state): State<ApiState>,
    OwnContainer(container): OwnContainer,
    query: Query,
    request: Request,
) -> Result<StatusCode, HttpError> {
    let archive = decompressed(incoming(request.into_body()));
    let how = LocalUnpack {
        keep_kinds: query.flag("noOverwriteDirNonDir"),
        to_user: query.flag("copyUIDGID"),
    };
    state
        .runtime
        .write(&container, path(&query)?, how, archive)
        .await?;
    Ok(StatusCode::OK)
}

/// `GET /containers/{id}/export`
pub(super) async fn export(
    State(state): State<ApiState>,
    OwnContainer(container): OwnContainer,
) -> Result<Response, HttpError> {
    let archive = state.runtime.export(&container).await?;
    let kind = [(header::CONTENT_TYPE, "application/octet-stream")];
    Ok((kind, stream(archive)).into_response())
}

/// `GET /containers/{id}/changes`
pub(super) async fn changes(
    State(state): State<ApiState>,
    OwnContainer(container): OwnContainer,
) -> Result<Json<Value>, HttpError> {
    let all = state.runtime.changes(&container).await?;
    Ok(Json(
        all.iter()
            .map(|change| json!({ "Path": change.path, "Kind": change.kind }))
            .collect(),
    ))
}

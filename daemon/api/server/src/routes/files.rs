//! The files in volumes, for `bramble files` and the web page. Docker has no such routes. Each board answers for its own volumes.

use crate::Error;
use crate::backend::files::ListOptions;
use crate::state::ApiState;
use axum::extract::{Path, Request, State};
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Json, Router};
use httpd::body::{ExactJson, incoming, stream};
use httpd::{HttpError, Query};
use model::{FileChange, FileListing, FileUpload, UnpackOptions, Unpacked, UploadStatus};

const JSON_LINES: &str = "application/x-ndjson";

pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/board/files/{volume}", get(list).post(change))
        .route("/bramble/board/files/{volume}/content", get(read).put(write))
        .route("/bramble/board/files/{volume}/tree", get(walk))
        .route(
            "/bramble/board/files/{volume}/archive",
            get(pack).put(unpack).post(unpack_stored),
        )
        .route("/bramble/board/partitions/{partition}", get(list_partition))
}

fn options(query: &Query) -> ListOptions {
    ListOptions {
        path: query.text_or_empty("path").to_owned(),
        after: query.text("after").map(str::to_owned),
        search: query.text_or_empty("search").to_owned(),
        is_unsorted: query.flag("unsorted"),
    }
}

async fn list(
    State(state): State<ApiState>,
    Path(volume): Path<String>,
    query: Query,
) -> Result<Json<FileListing>, HttpError> {
    Ok(Json(state.backend.list_files(&volume, options(&query)).await?))
}

async fn list_partition(
    State(state): State<ApiState>,
    Path(partition): Path<String>,
    query: Query,
) -> Result<Json<FileListing>, HttpError> {
    Ok(Json(
        state.backend.list_partition(&partition, options(&query)).await?,
    ))
}

async fn change(
    State(state): State<ApiState>,
    Path(volume): Path<String>,
    query: Query,
    ExactJson(change): ExactJson<FileChange>,
) -> Result<(), HttpError> {
    let undo = query.text("undo");
    if undo.is_some_and(|id| !model::is_id(id)) {
        return Err(Error::invalid("invalid undo: expected 25 lowercase letters and digits").into());
    }
    Ok(state
        .backend
        .change_files(&volume, change, undo.map(Into::into))
        .await?)
}

fn byte_count(query: &Query, name: &str) -> Result<Option<u64>, Error> {
    let parsed = query.text(name).map(str::parse::<u64>).transpose();
    parsed.map_err(|_| Error::Invalid(format!("invalid {name}: expected a number of bytes")))
}

async fn read(
    State(state): State<ApiState>,
    Path(volume): Path<String>,
    query: Query,
) -> Result<Response, HttpError> {
    let start = byte_count(&query, "offset")?.unwrap_or_default();
    let end = start.saturating_add(byte_count(&query, "length")?.unwrap_or(u64::MAX));
    let (size, content) = state
        .backend
        .read_file(&volume, query.text_or_empty("path"), start..end)
        .await?;
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_LENGTH, size.to_string()),
    ];
    Ok((headers, stream(content)).into_response())
}

async fn write(
    State(state): State<ApiState>,
    Path(volume): Path<String>,
    query: Query,
    request: Request,
) -> Result<Json<UploadStatus>, HttpError> {
    let upload = FileUpload::parse(|name| query.text(name))?;
    Ok(Json(
        state
            .backend
            .write_file(&volume, upload, incoming(request.into_body()))
            .await?,
    ))
}

async fn walk(
    State(state): State<ApiState>,
    Path(volume): Path<String>,
    query: Query,
) -> Result<Response, HttpError> {
    let folder = query.text_or_empty("path").to_owned();
    let lines = state.backend.walk_files(&volume, folder).await?;
    Ok(([(header::CONTENT_TYPE, JSON_LINES)], stream(lines)).into_response())
}

async fn pack(
    State(state): State<ApiState>,
    Path(volume): Path<String>,
    query: Query,
) -> Result<Response, HttpError> {
    let folder = query.text_or_empty("path").to_owned();
    let archive = state.backend.pack_files(&volume, folder).await?;
    Ok(([(header::CONTENT_TYPE, "application/x-tar")], stream(archive)).into_response())
}

fn unpack_options(query: &Query) -> UnpackOptions {
    UnpackOptions {
        folder: query.text_or_empty("path").to_owned(),
        keeps_owners: query.flag("owners"),
        replaces: query.flag("replace"),
        code_page: query.text_or_empty("codepage").parse().ok(),
    }
}

async fn unpack(
    State(state): State<ApiState>,
    Path(volume): Path<String>,
    query: Query,
    request: Request,
) -> Result<Json<Unpacked>, HttpError> {
    let (options, body) = (unpack_options(&query), incoming(request.into_body()));
    Ok(Json(state.backend.unpack_files(&volume, options, body).await?))
}

async fn unpack_stored(
    State(state): State<ApiState>,
    Path(volume): Path<String>,
    query: Query,
) -> Result<Response, HttpError> {
    let (options, archive) = (unpack_options(&query), query.text_or_empty("from").to_owned());
    let lines = state.backend.unpack_stored(&volume, options, archive).await?;
    Ok(([(header::CONTENT_TYPE, JSON_LINES)], stream(lines)).into_response())
}

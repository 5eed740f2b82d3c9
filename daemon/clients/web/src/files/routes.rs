//! The routes by which the page's scripts read and unpack files. The API checks the session's role.

use crate::downloads::{OPAQUE, attachment};
use crate::form::Fields;
use crate::page::Page;
use crate::refusal::Refusal;
use axum::extract::{Path, RawQuery, State};
use axum::http::HeaderMap;
use axum::response::Response;
use bytes::Bytes;
use management::api;
use std::sync::Arc;

/// The first `length` bytes of a file, for `assets/pictures.js`.
pub(crate) async fn content(
    State(page): State<Arc<Page>>,
    Path((node, volume)): Path<(String, String)>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let engine = page.engine.with_role(page.access.role(&headers).await?);
    let query = Fields::parse(query.unwrap_or_default().as_bytes());
    let length = query.text("length").parse().unwrap_or(u64::MAX);
    let call = api::read_file(&node, &volume, query.raw("path"), None, Some(length));
    let body = engine.answer(call).await?.into_body();
    Ok(attachment("content", OPAQUE, body))
}

/// Unpacks an archive, and passes the board's lines of progress on to `assets/unpack.js`.
pub(crate) async fn unpack(
    State(page): State<Arc<Page>>,
    Path((node, volume)): Path<(String, String)>,
    headers: HeaderMap,
    form: Bytes,
) -> Result<Response, Refusal> {
    let engine = page.engine.with_role(page.access.role(&headers).await?);
    let form = Fields::parse(&form);
    let call = api::unpack_stored(
        &node,
        &volume,
        form.raw("path"),
        form.text("into"),
        false,
        form.is_set("replace"),
        None,
    );
    Ok(attachment(
        "progress",
        OPAQUE,
        engine.answer(call).await?.into_body(),
    ))
}

//! `GET /containers/{id}/stats`

use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use axum::Extension;
use axum::extract::{Path, State};
use axum::response::Response;
use bytes::Bytes;
use containers::local::StatsOptions;
use futures::TryStreamExt as _;
use httpd::json_lines::lines;
use httpd::{HttpError, Query};

/// `GET /containers/{id}/stats`: a line of JSON for each sample.
pub(super) async fn stats(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    Extension(client_version): Extension<ClientVersion>,
    query: Query,
) -> Result<Response, HttpError> {
    let options = StatsOptions {
        stream: query.text("stream").is_none() || query.flag("stream"),
        one_shot: query.flag("one-shot"),
    };
    let samples = state.local.stats(&id, options).await?;
    let samples = samples.map_ok(move |mut sample| {
        if client_version >= ClientVersion::ENGINE_29 {
            sample["os_type"] = "linux".into();
        }
        Bytes::from(format!("{sample}\n"))
    });
    Ok(lines(Box::pin(samples)))
}

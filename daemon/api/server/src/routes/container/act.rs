//! Actions on containers: start, stop, kill, pause, wait.

use super::extract::OwnContainer;
use crate::Error;
use crate::state::ApiState;
use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use bytes::Bytes;
use exec::local::Action;
use futures::FutureExt as _;
use httpd::json_lines::lines;
use httpd::{HttpError, Query};
use model::WaitCondition;
use serde_json::{Value, json};
use std::time::Duration;

/// `GET /containers/{id}/top`
pub(super) async fn top(
    State(state): State<ApiState>,
    OwnContainer(container): OwnContainer,
    query: Query,
) -> Result<Json<Value>, HttpError> {
    let shown = state
        .runtime
        .processes(&container, query.text_or_empty("ps_args"))
        .await?;
    Ok(Json(json!({ "Titles": shown.titles, "Processes": shown.rows })))
}

/// `POST /containers/{id}/kill`
pub(super) async fn kill(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let signal = query.text_or_empty("signal").to_owned();
    state.local.kill(&id, signal).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The signal and the time to end that a request gives; a negative time waits for ever, which is a day here.
fn stopping(query: &Query) -> Result<(String, Option<Duration>), Error> {
    let grace = match query.text("t") {
        None => None,
        Some(text) => {
            let seconds: i64 = text
                .parse()
                .map_err(|_| Error::Invalid(format!("invalid timeout '{text}'")))?;
            let seconds = u64::try_from(seconds).unwrap_or(24 * 3600);
            Some(Duration::from_secs(seconds.min(24 * 3600)))
        }
    };
    Ok((query.text_or_empty("signal").to_owned(), grace))
}

/// `POST /containers/{id}/stop`
pub(super) async fn stop(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let (signal, grace) = stopping(&query)?;
    let stopped = state.local.stop(&id, signal, grace).await?;
    Ok(changed(stopped))
}

/// The answer to a request that may have found nothing to do.
fn changed(changed: bool) -> StatusCode {
    match changed {
        true => StatusCode::NO_CONTENT,
        false => StatusCode::NOT_MODIFIED,
    }
}

/// `POST /containers/{id}/start`
pub(super) async fn start(
    State(state): State<ApiState>,
    Path(id): Path<String>,
) -> Result<StatusCode, HttpError> {
    Ok(changed(state.local.start(&id).await?))
}

/// `POST /containers/{id}/restart`
pub(super) async fn restart(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let (signal, grace) = stopping(&query)?;
    state.local.restart(&id, signal, grace).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /containers/{id}/pause`
pub(super) async fn pause(
    State(state): State<ApiState>,
    OwnContainer(container): OwnContainer,
) -> Result<StatusCode, HttpError> {
    state.local.act(container, Action::Pause).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /containers/{id}/unpause`
pub(super) async fn unpause(
    State(state): State<ApiState>,
    OwnContainer(container): OwnContainer,
) -> Result<StatusCode, HttpError> {
    state.local.act(container, Action::Unpause).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /containers/{id}/resize`
pub(super) async fn resize(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let (height, width) = query.terminal_size()?;
    let container = state.local.find(&id).await?;
    state.local.act(container, Action::Resize(height, width)).await?;
    Ok(StatusCode::OK)
}

/// `POST /containers/{id}/wait`: the head at once, the body when it has ended, which is what clients rely on.
pub(super) async fn wait(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, HttpError> {
    let until = match query.text_or_empty("condition") {
        "" | "not-running" => WaitCondition::NotRunning,
        "next-exit" => WaitCondition::NextExit,
        "removed" => WaitCondition::Removed,
        other => return Err(Error::Invalid(format!("invalid condition: \"{other}\"")).into()),
    };
    let container = state.local.find(&id).await?;
    let answer = async move {
        let answer = match state.runtime.wait_for_exit(&container, until).await {
            Ok(code) => json!({ "StatusCode": code, "Error": null }),
            Err(error) => json!({ "StatusCode": -1, "Error": { "Message": error.to_string() } }),
        };
        Ok(Bytes::from(format!("{answer}\n")))
    };
    Ok(lines(Box::pin(answer.into_stream())))
}

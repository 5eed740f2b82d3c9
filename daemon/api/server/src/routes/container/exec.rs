//! `/containers/{id}/exec` and `/exec/{id}/…`: commands in this board's containers.

use crate::state::ApiState;
use axum::Json;
use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use containers::local::DetachKeys;
use httpd::body::{self, JsonBody};
use httpd::hijack::{self, Framing};
use httpd::{HttpError, Query};
use model::LocalExec;
use serde::Deserialize;
use serde_json::{Value, json};

#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Create {
    cmd: Option<Vec<String>>,
    user: Option<String>,
    working_dir: Option<String>,
    env: Option<Vec<String>>,
    tty: bool,
    console_size: Option<(u32, u32)>,
    attach_stdin: bool,
    attach_stdout: bool,
    attach_stderr: bool,
    privileged: bool,
    detach_keys: Option<String>,
}

#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Start {
    detach: bool,
    tty: bool,
    console_size: Option<(u32, u32)>,
}

/// `POST /containers/{id}/exec`
pub(super) async fn create(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    JsonBody(wanted): JsonBody<Create>,
) -> Result<Response, HttpError> {
    let detach_keys = wanted.detach_keys.unwrap_or_default();
    DetachKeys::read(&detach_keys)?;
    let container = state.local.find(&id).await?;
    let exec = LocalExec {
        args: wanted.cmd.unwrap_or_default(),
        user: wanted.user.unwrap_or_default(),
        dir: wanted.working_dir.unwrap_or_default(),
        env: wanted.env.unwrap_or_default(),
        tty: wanted.tty,
        console_size: wanted.console_size,
        stdin: wanted.attach_stdin,
        stdout: wanted.attach_stdout,
        stderr: wanted.attach_stderr,
        privileged: wanted.privileged,
        detach_keys,
    };
    let id = state.runtime.create_exec(&container, exec).await?;
    Ok((StatusCode::CREATED, Json(json!({ "Id": id }))).into_response())
}

/// `POST /exec/{id}/start`
pub(super) async fn start(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    mut request: Request,
) -> Result<Response, HttpError> {
    let upgrade = hijack::upgrade(&mut request).await;
    let content = body::of(request).await?;
    let wanted: Start = if content.is_empty() {
        Start::default()
    } else {
        body::json(&content)?
    };
    let known = state.runtime.exec(&id)?;
    // Whoever starts it says what is to be read, also of a command that was made with a terminal.
    let framing = Framing::of(wanted.tty);
    let sizes = [wanted.console_size, known.exec.console_size];
    let size = sizes.into_iter().flatten().find(|size| *size != (0, 0));
    if wanted.detach {
        // Dropping the session leaves the command running.
        state.runtime.start_exec(&id, size).await?;
        return Ok(StatusCode::OK.into_response());
    }
    // As with Docker, errors from here on go to the stream.
    let session = async move { state.local.start_exec(known, size).await };
    Ok(hijack::answer(upgrade, session, framing))
}

/// `POST /exec/{id}/resize`
pub(super) async fn resize(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let (height, width) = query.terminal_size()?;
    state.runtime.resize_exec(&id, height, width).await?;
    Ok(StatusCode::OK)
}

/// `GET /exec/{id}/json`
pub(super) async fn inspect(
    State(state): State<ApiState>,
    Path(id): Path<String>,
) -> Result<Json<Value>, HttpError> {
    let state = state.runtime.exec(&id)?;
    let exec = &state.exec;
    let mut process = json!({
        "tty": exec.tty,
        "entrypoint": exec.args.first(),
        "arguments": exec.args.get(1..).unwrap_or_default(),
        "privileged": exec.privileged,
    });
    if !exec.user.is_empty() {
        process["user"] = exec.user.as_str().into();
    }
    Ok(Json(json!({
        "ID": state.id,
        "Running": state.running,
        "ExitCode": state.exit_code,
        "ProcessConfig": process,
        "OpenStdin": exec.stdin,
        "OpenStderr": exec.stderr,
        "OpenStdout": exec.stdout,
        "CanRemove": !state.running && state.exit_code.is_some(),
        "ContainerID": state.container,
        "DetachKeys": exec.detach_keys,
        "Pid": state.pid,
    })))
}

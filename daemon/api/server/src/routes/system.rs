//! `/_ping`, `/version` and `/metrics`, and what people see of a board.

use crate::routes::version::{API_VERSION, ENGINE_VERSION, MIN_API_VERSION, RELEASE, text};
use crate::state::ApiState;
use axum::Json;
use axum::extract::State;
use axum::http::{HeaderValue, Method, header};
use axum::response::{IntoResponse, Response};
use httpd::HttpError;
use model::DiscoverySource;
use model::{BoardReport, Condition};
use serde_json::{Value, json};

/// The form of `/metrics`, which Prometheus goes by.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// `HEAD|GET /_ping`
pub(crate) async fn ping(State(state): State<ApiState>, method: Method) -> Response {
    let facts = state.backend.facts().await;
    let swarm = match (facts.state.as_str(), facts.control) {
        ("active", true) => "active/manager".to_owned(),
        ("active", false) => "active/worker".to_owned(),
        (state, _) => state.to_owned(),
    };
    let swarm = HeaderValue::from_str(&swarm).unwrap_or(HeaderValue::from_static("error"));
    let fixed = [
        ("builder-version", "2"),
        ("cache-control", "no-cache, no-store, must-revalidate"),
        ("pragma", "no-cache"),
    ];
    let body = if method == Method::HEAD { "" } else { "OK" };
    ([("swarm", swarm)], fixed, body).into_response()
}

/// `GET /version`
pub(crate) async fn version(State(state): State<ApiState>) -> Json<Value> {
    let facts = state.backend.facts().await;
    let architecture = facts.description.platform.normal().1;
    let component = |name: &str, version: &str, commit: &str| {
        (!version.is_empty())
            .then(|| json!({ "Name": name, "Version": version, "Details": { "GitCommit": commit } }))
    };
    let engine = json!({
        "Name": "Engine",
        "Version": ENGINE_VERSION,
        "Details": {
            "ApiVersion": text(API_VERSION), "MinAPIVersion": text(MIN_API_VERSION), "Arch": architecture,
            "Os": "linux", "KernelVersion": facts.kernel, "GitCommit": "", "GoVersion": "", "Experimental": "false",
        },
    });
    let carriers = [
        component("containerd", &facts.containerd.0, &facts.containerd.1),
        component("runc", &facts.runc, ""),
        component("crun", &facts.crun, ""),
    ];
    let components: Vec<Value> = std::iter::once(engine)
        .chain(carriers.into_iter().flatten())
        .collect();
    Json(json!({
        // `docker version` shows the server by this name.
        "Platform": { "Name": format!("Bramble {RELEASE}") },
        "Components": components,
        "Version": ENGINE_VERSION,
        "ApiVersion": text(API_VERSION),
        "MinAPIVersion": text(MIN_API_VERSION),
        "GitCommit": "",
        "GoVersion": "",
        "Os": "linux",
        "Arch": architecture,
        "KernelVersion": facts.kernel,
    }))
}

/// `GET /bramble/board`: this board, member or not. Docker has no such route.
pub(crate) async fn board(State(state): State<ApiState>) -> Json<BoardReport> {
    Json(state.backend.board().await)
}

/// `GET /bramble/conditions`: what is wrong with boards, services, volumes and backups. Every board answers, also without a leader.
pub(crate) async fn conditions(State(state): State<ApiState>) -> Json<Vec<Condition>> {
    Json(state.backend.conditions().await)
}

/// `GET /bramble/discovery`: what this board's discovery sources see, member or not.
pub(crate) async fn discovery(State(state): State<ApiState>) -> Json<Vec<DiscoverySource>> {
    Json(state.backend.discovery())
}

/// `GET /metrics`: for Prometheus. Docker's engine has it at an address of its own; here a client certificate that may look is
/// enough.
pub(crate) async fn metrics(State(state): State<ApiState>) -> Result<Response, HttpError> {
    let text = state.backend.metrics().await?;
    Ok(([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response())
}

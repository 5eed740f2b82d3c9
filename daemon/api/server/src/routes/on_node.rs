//! Requests about one board by way of any other: `/bramble/nodes/{id}/…` is what `/bramble/board/…` is on the board itself.
//! Commands in containers have routes of their own (`container::on_node`), as they become streams.

use crate::Error;
use crate::peers::proxy;
use crate::routes::{backups, diagnostics, disks, files, operations, updates};
use crate::state::ApiState;
use axum::Json;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::{any, get, post, put};
use httpd::body::JsonBody;
use httpd::{HttpError, parse_uri};
use model::{LastKnown, WifiSettings};
use tower::ServiceExt as _;

/// The routes of this board, and the same for any other.
pub(crate) fn routes() -> Router<ApiState> {
    of_this_board()
        .route("/bramble/nodes/{id}/blink", post(answer))
        .route("/bramble/nodes/{id}/disks/{disk}", post(answer))
        .route("/bramble/nodes/{id}/system-move/{disk}", get(answer))
        .route("/bramble/nodes/{id}/files/{volume}", get(answer).post(answer))
        .route(
            "/bramble/nodes/{id}/files/{volume}/content",
            get(answer).put(answer),
        )
        .route("/bramble/nodes/{id}/files/{volume}/tree", get(answer))
        .route(
            "/bramble/nodes/{id}/files/{volume}/archive",
            get(answer).put(answer).post(answer),
        )
        .route("/bramble/nodes/{id}/partitions/{partition}", get(answer))
        .route("/bramble/nodes/{id}/wifi", put(answer))
        .route("/bramble/nodes/{id}/checkup", post(answer))
        .route("/bramble/nodes/{id}/repair", post(answer))
        .route("/bramble/nodes/{id}/restart", post(answer))
        .route("/bramble/nodes/{id}/reset", get(answer).post(answer))
        .route("/bramble/nodes/{id}/shutdown", post(answer))
        .route("/bramble/nodes/{id}/bundle", post(answer))
        .route("/bramble/nodes/{id}/update", post(answer))
        .route("/bramble/nodes/{id}/backup", post(answer))
        .route("/bramble/nodes/{id}/repository/{*file}", any(answer))
}

fn of_this_board() -> Router<ApiState> {
    Router::new()
        .route("/bramble/board/blink", post(blink))
        .route("/bramble/board/repair", post(repair))
        .route("/bramble/board/restart", post(restart))
        .route("/bramble/board/reset", get(plan_reset).post(reset))
        .route("/bramble/board/shutdown", post(shut_down))
        .route("/bramble/board/wifi", put(set_wifi))
        .route("/bramble/board/clock", put(set_clock))
        .route("/bramble/board/last-known", get(last_known))
        .merge(disks::routes())
        .merge(files::routes())
        .merge(diagnostics::routes())
        .merge(updates::routes())
        .merge(backups::routes())
        .merge(operations::routes())
}

/// Has the node's board answer by the route of the same name below `/bramble/board`.
async fn answer(State(state): State<ApiState>, mut request: Request) -> Result<Response, HttpError> {
    let asked = request.uri().path_and_query().map_or("", |path| path.as_str());
    let (id, rest) = asked
        .strip_prefix("/bramble/nodes/")
        .and_then(|rest| rest.split_once('/'))
        .ok_or_else(Error::unknown_route)?;
    let there = parse_uri(&format!("/bramble/board/{rest}"))?;
    if let Some(node) = state.other_board(id).await? {
        *request.uri_mut() = there;
        return Ok(proxy::to_node(&state, &node, request).await?);
    }
    let (parts, body) = request.into_parts();
    // Without what the router has noted of the first route.
    let mut here = Request::new(body);
    *here.uri_mut() = there;
    (*here.method_mut(), *here.headers_mut()) = (parts.method, parts.headers);
    let Ok(answer) = of_this_board().with_state(state).oneshot(here).await;
    Ok(answer)
}

async fn blink(State(state): State<ApiState>) -> StatusCode {
    state.backend.blink();
    StatusCode::NO_CONTENT
}

async fn repair(State(state): State<ApiState>) -> Result<StatusCode, HttpError> {
    state.backend.repair().await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn restart(State(state): State<ApiState>) -> Result<StatusCode, HttpError> {
    state.backend.restart().await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn shut_down(State(state): State<ApiState>) -> Result<StatusCode, HttpError> {
    state.backend.shut_down().await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn plan_reset(State(state): State<ApiState>) -> Json<management::ResetPlan> {
    Json(state.backend.plan_reset().await)
}

async fn reset(State(state): State<ApiState>) -> Result<StatusCode, HttpError> {
    state.backend.reset()?;
    Ok(StatusCode::NO_CONTENT)
}

async fn set_wifi(
    State(state): State<ApiState>,
    JsonBody(wifi): JsonBody<WifiSettings>,
) -> Result<StatusCode, HttpError> {
    state.backend.set_wifi(wifi).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn set_clock(State(state): State<ApiState>, query: httpd::Query) -> Result<StatusCode, HttpError> {
    let text = query.text_or_empty("time");
    let invalid = |_| {
        Error::Invalid(format!(
            "invalid time {text:?}: expected one like 2027-01-04T18:00:00Z"
        ))
    };
    state.backend.set_clock(text.parse().map_err(invalid)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn last_known(State(state): State<ApiState>) -> Result<Json<LastKnown>, HttpError> {
    Ok(Json(state.backend.last_known().await?))
}

//! `/bramble/applications`: whole apps, for `bramble app` and the web page. Docker has no such routes.
//!
//! Moves, protection and recovery are operations: [`model::MoveApp`], [`model::ProtectApp`] and [`model::RecoverApp`].

use crate::roles::Client;
use crate::state::ApiState;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, put};
use controlapi::Request;
use httpd::{HttpError, JsonList, Query};
use model::{AppStatus, AppWish};

/// The routes; only the leader answers them.
pub(crate) fn routes() -> Router<ApiState> {
    let mut routes = Router::new().route("/bramble/applications", get(list));
    for wish in [
        AppWish::Stop,
        AppWish::Start,
        AppWish::StartMixed,
        AppWish::Unprotect,
    ] {
        let path = format!("/bramble/applications/{{name}}/{}", wish.as_str());
        routes = routes.route(
            &path,
            put(move |state, client, name| change(state, client, name, wish)),
        );
    }
    routes
}

/// `?name=` leaves out all other apps.
async fn list(State(state): State<ApiState>, query: Query) -> Result<JsonList<AppStatus>, HttpError> {
    let (view, wanted) = (state.backend.view().await?, query.text("name"));
    Ok(JsonList(
        view.apps(&|name| wanted.is_none_or(|wanted| wanted == name)),
    ))
}

async fn change(
    State(state): State<ApiState>,
    client: Client,
    Path(name): Path<String>,
    wish: AppWish,
) -> Result<StatusCode, HttpError> {
    let view = state.backend.view().await?;
    let (services, nodes) = (view.services(), view.nodes());
    // A role that could not run a service must not start it, nor stop what it could not start again.
    for service in services
        .iter()
        .filter(|service| service.standalone.is_none() && service.app() == name)
    {
        client.may_run(&service.spec, &nodes)?;
    }
    state.submit_to_swarm(Request::ChangeApp(name, wish)).await?;
    Ok(StatusCode::NO_CONTENT)
}

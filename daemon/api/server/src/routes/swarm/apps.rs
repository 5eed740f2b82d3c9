//! `/bramble/applications`: whole apps, for `bramble app` and the web page. Docker has no such routes.
//!
//! Moves, protection and recovery are operations: [`management::MoveApp`], [`management::ProtectApp`] and [`management::RecoverApp`].

use crate::Error;
use crate::roles::Client;
use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, put};
use axum::{Json, Router};
use controlapi::{Request, app_removal};
use httpd::{HttpError, JsonList, Query};
use management::{AppStatus, AppWish, BalanceProposal, OperationSpec, RemoveApp};
use model::AccessRole;

/// The longest name of an app to remove, in bytes. The operation stores the name, even if there is no such app.
const MAX_NAME: usize = 255;

/// The routes; only the leader answers them.
pub(crate) fn routes() -> Router<ApiState> {
    let mut routes = Router::new()
        .route("/bramble/applications", get(list))
        .route("/bramble/balance", get(balance))
        .route("/bramble/nodes/{id}/departure", get(super::nodes::departure))
        .route("/bramble/applications/{name}/remove", put(remove));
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
    let mut all = view.apps(&|name| wanted.is_none_or(|wanted| wanted == name));
    // Only a deployment asks for a forgotten app, to find the images of its data.
    all.retain(|one| {
        wanted.is_some()
            || one.app.deployed.is_some()
            || !one.services.is_empty()
            || !one.containers.is_empty()
    });
    Ok(JsonList(all))
}

async fn balance(State(state): State<ApiState>) -> Result<Json<BalanceProposal>, HttpError> {
    Ok(Json(state.backend.view().await?.balance()))
}

async fn change(
    State(state): State<ApiState>,
    client: Client,
    Path(name): Path<String>,
    wish: AppWish,
) -> Result<StatusCode, HttpError> {
    if let Some(refusal) = state.backend.view().await?.wish_refusal(&name, client.role) {
        return Err(Error::Forbidden(refusal).into());
    }
    state.submit_to_swarm(Request::ChangeApp(name, wish)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The only operation that the role deploy may start, as that role may delete each of a stack's objects. A removal with volumes
/// takes the administrators' route of all operations.
async fn remove(
    State(state): State<ApiState>,
    client: Client,
    Path(app): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    if app.len() > MAX_NAME || app.contains(char::is_control) {
        return Err(Error::invalid("invalid name of an app: see bramble app ls").into());
    }
    let services = state.backend.view().await?.services();
    let has_containers = services
        .iter()
        .any(|service| service.standalone.is_some() && app_removal::is_member(service, &app));
    if has_containers && client.role < AccessRole::Admin {
        return Err(Error::Forbidden(format!(
            "access denied: {app} has standalone containers. Removing them needs the role admin, and you have the role {}",
            client.role
        ))
        .into());
    }
    // The planner removes the services, in transactions that no longer have a role to review.
    let has_tunnel = services.iter().any(|service| {
        spec::is_tunnel(service)
            && !spec::is_own_tunnel(&service.spec.labels)
            && app_removal::is_member(service, &app)
    });
    if has_tunnel && client.role < AccessRole::Admin {
        return Err(Error::Forbidden(format!(
            "access denied: {app} has an administrator's tunnel, whose label keeps private routes closed. Removing it needs the role admin, and you have \
             the role {}",
            client.role
        ))
        .into());
    }
    let forget = query.flag("forget");
    let spec = Box::new(OperationSpec::RemoveApp(RemoveApp {
        app,
        forget,
        volumes: Vec::new(),
    }));
    let request = Request::CreateOperation(query.text_or_empty("operation").into(), spec);
    state.submit_to_swarm(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

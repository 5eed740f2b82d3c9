//! `/bramble/shares`: the cluster's shares, for `bramble share` and the web page. Docker has no such routes.

use crate::peers::calls;
use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use controlapi::Request;
use controlapi::shares::{ShareChange, no_such_share};
use httpd::body::{ExactJson, JsonBody};
use httpd::{HttpError, Query};
use management::{ShareReport, ShareStatus};
use model::errdefs::{Error, Reason};
use model::{Node, NodeState, Protocol, ShareFaultKind, ShareSource, ShareTrial, ShareWish};
use std::time::Duration;

/// The timeout for a board's trial, which gives up sooner by itself.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(50);

pub(super) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/shares", get(list))
        .route("/bramble/shares/{name}", post(add).put(change).delete(remove))
        .route("/bramble/shares/{name}/trial", post(check))
}

pub(super) fn routes_of_board() -> Router<ApiState> {
    Router::new().route(calls::SHARE_TRIAL, post(try_here))
}

async fn list(State(state): State<ApiState>) -> Result<Json<Vec<ShareStatus>>, HttpError> {
    Ok(Json(state.backend.view().await?.shares()))
}

async fn add(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    query: Query,
    ExactJson(wish): ExactJson<ShareWish>,
) -> Result<Json<ShareReport>, HttpError> {
    let source = wish.apply(None).map_err(Error::Invalid)?;
    Ok(Json(
        store(&state, &name, source, ShareChange::Add, query.flag("force")).await?,
    ))
}

async fn change(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    query: Query,
    ExactJson(wish): ExactJson<ShareWish>,
) -> Result<Json<ShareReport>, HttpError> {
    let source = wish
        .apply(Some(&stored(&state, &name).await?))
        .map_err(Error::Invalid)?;
    Ok(Json(
        store(&state, &name, source, ShareChange::Set, query.flag("force")).await?,
    ))
}

async fn check(
    State(state): State<ApiState>,
    Path(name): Path<String>,
) -> Result<Json<ShareReport>, HttpError> {
    let source = stored(&state, &name).await?;
    let trials = try_everywhere(&state, &source).await?;
    let share = state.backend.view().await?.share_status(&name, &source);
    Ok(Json(ShareReport { share, trials }))
}

async fn remove(State(state): State<ApiState>, Path(name): Path<String>) -> Result<StatusCode, HttpError> {
    state.containers.change_share(&name, ShareChange::Remove).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn try_here(
    State(state): State<ApiState>,
    JsonBody(source): JsonBody<ShareSource>,
) -> Json<ShareTrial> {
    Json(state.backend.volumes().try_share(source).await)
}

async fn stored(state: &ApiState, name: &str) -> Result<ShareSource, Error> {
    state
        .backend
        .view()
        .await?
        .reveal_share(name)
        .ok_or_else(|| no_such_share(name))
}

/// Tries a source, and stores it unless a board has failed.
async fn store(
    state: &ApiState,
    name: &str,
    source: ShareSource,
    change: fn(ShareSource) -> ShareChange,
    force: bool,
) -> Result<ShareReport, Error> {
    // A taken name needs no trial.
    let request = Request::Share(name.to_owned(), change(source.clone()));
    let view = state.backend.view().await?;
    view.check(request, &mut rand::rng())?;
    drop(view);

    let (source, trials) = negotiate(state, &source).await?;
    let share = state.backend.view().await?.share_status(name, &source);
    let report = ShareReport { share, trials };
    if let Some(refusal) = report.refusal().filter(|_| !force) {
        let text = format!("the share {name} can't be mounted, so nothing was changed: {refusal}");
        return Err(Error::Conflict(text).because(report.reason().unwrap_or(Reason::FailedPrecondition)));
    }

    state.containers.change_share(name, change(source)).await?;
    Ok(report)
}

/// The first of a source's candidates that a board can mount. Otherwise the candidate whose fault says most.
async fn negotiate(state: &ApiState, source: &ShareSource) -> Result<(ShareSource, Vec<ShareTrial>), Error> {
    let has = |trials: &[ShareTrial], kind| {
        trials
            .iter()
            .flat_map(|trial| &trial.fault)
            .any(|fault| fault.kind == kind)
    };
    let mut failed: Option<(ShareSource, Vec<ShareTrial>)> = None;
    for candidate in source.candidates() {
        let trials = try_everywhere(state, &candidate).await?;
        if trials
            .iter()
            .any(|trial| trial.fault.is_none() && trial.skipped.is_none())
        {
            return Ok((candidate, trials));
        }

        // A server's paths may differ between versions, so only its silence ends the search.
        let is_away = has(&trials, ShareFaultKind::Away);
        if failed
            .as_ref()
            .is_none_or(|(_, first)| has(first, ShareFaultKind::Version) && !is_away)
        {
            failed = Some((candidate, trials));
        }
        if is_away {
            break;
        }
    }
    Ok(failed.unwrap_or_else(|| (source.clone(), Vec::new())))
}

async fn try_everywhere(state: &ApiState, source: &ShareSource) -> Result<Vec<ShareTrial>, Error> {
    let nodes = state.backend.members().await?;
    let others = state.peers().call_all(
        |node| why_skipped(node).is_none(),
        calls::try_share(source),
        TRIAL_TIMEOUT,
    );
    let (own, others) = tokio::join!(state.backend.volumes().try_share(source.clone()), others);

    let skipped = |why: String| ShareTrial {
        skipped: Some(why),
        ..ShareTrial::default()
    };
    let of_node = |node: &Node| {
        let trial = match others.iter().find(|(other, _)| other.id == node.id) {
            Some((_, answer)) => answer.clone().unwrap_or_else(|error| skipped(error.to_string())),
            None if state.backend.is_me(node) => own.clone(),
            None => skipped(why_skipped(node).unwrap_or("it is down").to_owned()),
        };
        ShareTrial {
            board: node.description.hostname.clone(),
            ..trial
        }
    };
    let mut trials: Vec<ShareTrial> = nodes.iter().map(of_node).collect();
    trials.sort_by(|a, b| a.board.cmp(&b.board));
    Ok(trials)
}

fn why_skipped(node: &Node) -> Option<&'static str> {
    if node.status.state == NodeState::Down {
        Some("it is down")
    } else if node.protocol() < Protocol::V5 {
        Some("it runs an older release")
    } else if !node.is_trusted() {
        Some("it is not trusted, and gets a share only with a task")
    } else {
        None
    }
}

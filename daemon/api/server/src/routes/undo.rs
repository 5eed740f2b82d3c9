//! `/bramble/undo`: the actions whose files are set aside. Docker has no such routes.
//!
//! The leader knows those files from the boards' inventories, and `plan::restores::undo` decides. This module
//! calls the boards.

use crate::Error;
use crate::peers::proxy::forward_to_leader;
use crate::peers::{Target, calls};
use crate::routes::{ensure_store, restores};
use crate::state::ApiState;
use axum::extract::State;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};
use axum::{Json, Router};
use controlapi::restores::undo::{self, Part};
use httpd::body::ExactJson;
use httpd::{HttpError, JsonList};
use management::{RestoreSubject, UndoOutcome, UndoWish, Undoable};
use model::{AsideCause, OperationId};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The path at which a board takes an [`AsideOrder`].
pub(crate) const BOARD_SET_ASIDE: &str = "/bramble/board/set-aside";

/// For a board's next inventory.
const INVENTORY_TIMEOUT: Duration = Duration::from_secs(30);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The leader's order about one entry of a board.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct AsideOrder {
    action: OperationId,
    volume: String,
    /// The ID of the undo that brings the files back; none if they are deleted for good.
    undo: Option<OperationId>,
}

pub(crate) fn routes(state: &ApiState) -> Router<ApiState> {
    Router::new()
        .route("/bramble/undo", get(list).post(take_back))
        .route("/bramble/undo/delete", post(delete))
        .layer(from_fn_with_state(state.clone(), forward_to_leader))
        .layer(from_fn_with_state(state.clone(), ensure_store))
        .route(BOARD_SET_ASIDE, post(answer_order))
}

async fn list(State(state): State<ApiState>) -> Result<JsonList<Undoable>, HttpError> {
    Ok(JsonList(state.backend.view().await?.undoable()))
}

async fn take_back(
    State(state): State<ApiState>,
    ExactJson(wish): ExactJson<UndoWish>,
) -> Result<Json<UndoOutcome>, HttpError> {
    let input = state.backend.view().await?.reveal_restore_input();
    let parts = undo::parts(&input, &wish)?;
    undo::check(&input, &parts)?;

    let mut outcome = UndoOutcome::default();
    match parts.first().map(|(_, entry)| &entry.cause) {
        Some(AsideCause::Restore { .. }) => {
            outcome.operations = Box::pin(start_restores(&state, wish)).await?;
            return Ok(Json(outcome));
        }
        Some(AsideCause::Removal { app }) => outcome.removed_app = Some(app.clone()),
        _ => {}
    }

    Box::pin(order_all(&state, &parts, Some(new_id()))).await?;
    Ok(Json(outcome))
}

async fn start_restores(state: &ApiState, wish: UndoWish) -> Result<Vec<OperationId>, Error> {
    let plan = restores::plan_here(state, &RestoreSubject::Undo(wish).into()).await?;

    let mut started = Vec::new();
    for spec in plan.operations {
        let id = new_id();
        let request = controlapi::Request::CreateOperation(id.clone(), Box::new(spec));
        state.submit_to_swarm(request).await?;
        started.push(id);
    }
    Ok(started)
}

fn new_id() -> OperationId {
    OperationId::generate(&mut rand::rng())
}

async fn delete(
    State(state): State<ApiState>,
    ExactJson(wish): ExactJson<UndoWish>,
) -> Result<(), HttpError> {
    let input = state.backend.view().await?.reveal_restore_input();
    let parts = undo::parts(&input, &wish)?;

    let is_undoing = |id: &OperationId| {
        let mut active = input.operations.iter().filter(|one| one.is_active());
        active.any(|one| one.spec.undoes() == Some(id))
    };
    if parts.iter().any(|(_, entry)| is_undoing(&entry.id)) {
        return Err(
            Error::Conflict("an undo is using these files: see bramble operation ls".to_owned()).into(),
        );
    }
    Ok(Box::pin(order_all(&state, &parts, None)).await?)
}

/// Returns once the leader has heard of the change. An app that was deployed earlier would not follow its
/// volumes to their boards.
async fn order_all(state: &ApiState, parts: &[Part], undo: Option<OperationId>) -> Result<(), Error> {
    for (node, entry) in parts {
        let order = AsideOrder {
            action: entry.id.clone(),
            volume: entry.volume.clone(),
            undo: undo.clone(),
        };
        match state.other_board(node.as_str()).await? {
            Some(node) => {
                state
                    .peers()
                    .call(Target::Node(&node), calls::order_set_aside(&order))
                    .await?
            }
            None => obey(state, order).await?,
        }
    }

    let is_listed = |action: &Undoable| {
        let is_part = |(_, entry): &Part| entry.id == action.id && action.volumes.contains(&entry.volume);
        parts.iter().any(is_part)
    };
    let deadline = Instant::now() + INVENTORY_TIMEOUT;
    while state.backend.view().await?.undoable().iter().any(is_listed) {
        if Instant::now() > deadline {
            return Err(Error::Unavailable(
                "the boards have obeyed, but have not confirmed it yet: see bramble undo".to_owned(),
            ));
        }
        sleep(CHECK_INTERVAL).await;
    }
    Ok(())
}

async fn answer_order(
    State(state): State<ApiState>,
    ExactJson(order): ExactJson<AsideOrder>,
) -> Result<(), HttpError> {
    Ok(obey(&state, order).await?)
}

async fn obey(state: &ApiState, order: AsideOrder) -> Result<(), Error> {
    match order.undo {
        Some(undo) => {
            state
                .backend
                .return_set_aside(order.action, order.volume, undo)
                .await
        }
        None => state.backend.delete_set_aside(order.action, order.volume).await,
    }
}

//! `/bramble/undo/outlook`: how many files an action would take away, and whether it could be undone. The leader
//! asks the boards that have the files.

use crate::Error;
use crate::peers::proxy::forward_to_leader;
use crate::peers::{Target, calls};
use crate::routes::ensure_store;
use crate::state::ApiState;
use axum::extract::State;
use axum::middleware::from_fn_with_state;
use axum::routing::put;
use axum::{Json, Router};
use controlapi::restores::outlook::{self, Question};
use futures::future::join_all;
use httpd::HttpError;
use httpd::body::ExactJson;
use management::{OutlookWish, RestoreNotice};
use model::{IntendedAction, NodeId, VolumeOutlook};
use std::time::Duration;
use tokio::time::timeout;

/// The path at which a board answers a [`Question`].
pub(crate) const BOARD_OUTLOOK: &str = "/bramble/board/outlook";

/// Longer than a board counts files.
const OUTLOOK_TIMEOUT: Duration = Duration::from_secs(10);
/// The volumes of one question.
const MAX_VOLUMES: usize = 256;

pub(crate) fn routes(state: &ApiState) -> Router<ApiState> {
    Router::new()
        .route("/bramble/undo/outlook", put(look_ahead))
        .layer(from_fn_with_state(state.clone(), forward_to_leader))
        .layer(from_fn_with_state(state.clone(), ensure_store))
        .route(BOARD_OUTLOOK, put(answer_question))
}

async fn look_ahead(
    State(state): State<ApiState>,
    ExactJson(wish): ExactJson<OutlookWish>,
) -> Result<Json<Vec<RestoreNotice>>, HttpError> {
    if wish.volumes.len() > MAX_VOLUMES {
        return Err(Error::Invalid(format!("a question can have at most {MAX_VOLUMES} volumes")).into());
    }

    let input = state.backend.view().await?.reveal_restore_input();
    let question = |name: &String| outlook::question(&input, name, wish.action);
    let questions = wish.volumes.iter().filter_map(question).collect();
    Ok(Json(Box::pin(notices(&state, questions)).await))
}

/// Asks the boards, and words their answers.
pub(super) async fn notices(state: &ApiState, questions: Vec<Question>) -> Vec<RestoreNotice> {
    let answers = questions.into_iter().map(async |question| {
        let answer = match &question.node {
            Some(node) => {
                let asked = timeout(OUTLOOK_TIMEOUT, ask(state, node, &question)).await;
                Some(asked.unwrap_or_else(|_| Err(Error::Unavailable("no answer".to_owned()))))
            }
            None => None,
        };
        (question, answer)
    });
    outlook::notices(&join_all(answers).await)
}

async fn ask(state: &ApiState, node: &NodeId, question: &Question) -> Result<VolumeOutlook, Error> {
    let Question { volume, action, .. } = question;
    match state.other_board(node.as_str()).await? {
        Some(node) => {
            state
                .peers()
                .call(Target::Node(&node), calls::outlook(volume, *action))
                .await
        }
        None => state.backend.outlook(volume.clone(), *action).await,
    }
}

async fn answer_question(
    State(state): State<ApiState>,
    ExactJson((volume, action)): ExactJson<(String, IntendedAction)>,
) -> Result<Json<VolumeOutlook>, HttpError> {
    Ok(Json(state.backend.outlook(volume, action).await?))
}

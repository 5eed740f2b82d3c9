//! `/containers` and `/exec`.
//!
//! ```text
//!  create, rename, update, remove, prune    any board → the leader, who knows the whole cluster
//!  start, attach, exec, logs …              any board → the container's own board (`proxy`)
//!  ps                                       any board asks the others (`others`)
//! ```
//! Containers of tasks are looked at, entered and ended on their board, and created, changed and removed by their services. Other boards can
//! enter them by naming it (`on_node`).

mod act;
mod archive;
mod attach;
mod commit;
mod create;
mod exec;
mod extract;
mod for_nodes;
mod inspect;
mod list;
mod on_node;
mod others;
mod proxy;
mod remove;
mod stats;
mod update;

pub(super) use list::for_version;

use crate::peers::calls;
use crate::peers::proxy::{forward_if_led, forward_to_leader};
use crate::routes::ensure_store;
use crate::state::ApiState;
use axum::Router;
use axum::middleware::{from_fn, from_fn_with_state as layer};
use axum::routing::{delete, get, post};

/// All routes.
pub(crate) fn routes(state: &ApiState) -> Router<ApiState> {
    let creation = Router::new()
        .route("/containers/create", post(create::create))
        .layer(layer(state.clone(), ensure_store));
    let of_leader = Router::new()
        .route("/bramble/containers", get(for_nodes::list))
        .route(calls::CREATE_CONTAINER, post(create::create_for_node))
        .route(calls::DISCARD_CONTAINERS, post(create::discard))
        .layer(layer(state.clone(), forward_to_leader))
        .layer(layer(state.clone(), ensure_store));
    let pruning = Router::new()
        .route("/containers/prune", post(remove::prune))
        .layer(layer(state.clone(), forward_if_led));
    let changes = Router::new()
        .route("/containers/{id}", delete(remove::remove))
        .route("/containers/{id}/rename", post(update::rename))
        .route("/containers/{id}/update", post(update::update))
        .layer(layer(state.clone(), proxy::to_leader));
    let inspection = Router::new()
        .route("/containers/{id}/json", get(inspect::inspect))
        .layer(layer(state.clone(), proxy::to_its_board))
        .layer(from_fn(inspect::for_older_clients));
    let of_board = of_board().layer(layer(state.clone(), proxy::to_its_board));
    creation
        .merge(of_leader)
        .route(calls::CONTAINER_STATUS, get(for_nodes::status))
        .merge(pruning)
        .merge(changes)
        .merge(on_node::routes(state))
        .merge(inspection)
        .merge(of_board)
}

/// Routes that a container's own board answers.
fn of_board() -> Router<ApiState> {
    Router::new()
        .route("/containers/json", get(list::list))
        .route("/containers/{id}/logs", get(attach::logs))
        .route("/containers/{id}/attach", post(attach::attach))
        .route("/containers/{id}/attach/ws", get(attach::by_websocket))
        .route(
            "/containers/{id}/archive",
            get(archive::read).head(archive::look).put(archive::write),
        )
        .route("/containers/{id}/export", get(archive::export))
        .route("/containers/{id}/changes", get(archive::changes))
        .route("/containers/{id}/top", get(act::top))
        .route("/containers/{id}/stats", get(stats::stats))
        .route("/containers/{id}/wait", post(act::wait))
        .route("/containers/{id}/kill", post(act::kill))
        .route("/containers/{id}/stop", post(act::stop))
        .route("/containers/{id}/restart", post(act::restart))
        .route("/containers/{id}/pause", post(act::pause))
        .route("/containers/{id}/unpause", post(act::unpause))
        .route("/containers/{id}/resize", post(act::resize))
        .route("/containers/{id}/start", post(act::start))
        .route("/commit", post(commit::commit))
        .route("/containers/{id}/exec", post(exec::create))
        .route("/exec/{id}/start", post(exec::start))
        .route("/exec/{id}/resize", post(exec::resize))
        .route("/exec/{id}/json", get(exec::inspect))
}

//! Swarm's part of the API: services, tasks, nodes, networks, secrets, configs, certificates, and the swarm itself.

mod alerts;
mod app_stores;
mod apps;
mod board_settings;
mod cluster;
mod contexts;
mod deployments;
mod devices;
mod git;
mod https;
mod image_updates;
mod image_volumes;
mod logs;
pub mod networks;
mod nodes;
mod origin;
mod pinning;
mod secrets_configs;
mod services;
mod shares;
mod tasks;
mod unfolded;
mod ups;
mod usage;
mod warnings;

pub use logs::options as log_options;
pub use nodes::show_as_manager;

use crate::state::ApiState;
use axum::Router;
use axum::routing::{get, post};

/// Routes that only the leader of a swarm answers.
pub fn routes_of_leader() -> Router<ApiState> {
    Router::new()
        .route("/swarm", get(cluster::inspect))
        .route("/swarm/update", post(cluster::update))
        .route("/swarm/unlockkey", get(cluster::unlock_key))
        .route("/bramble/keys", get(cluster::key_status))
        .route("/bramble/keys/rotate", post(cluster::rotate_keys))
        .route("/nodes", get(nodes::list))
        .route("/nodes/{id}", get(nodes::inspect).delete(nodes::remove))
        .route("/nodes/{id}/update", post(nodes::update))
        .route("/services", get(services::list))
        .route("/services/create", post(services::create))
        .route("/services/{id}", get(services::inspect).delete(services::remove))
        .route("/services/{id}/update", post(services::update))
        .route("/services/{id}/logs", get(logs::of_service))
        .route("/tasks", get(tasks::list))
        .route("/tasks/{id}", get(tasks::inspect))
        .route("/tasks/{id}/logs", get(logs::of_task))
        .merge(alerts::routes())
        .merge(ups::routes())
        .merge(app_stores::routes())
        .merge(apps::routes())
        .merge(board_settings::routes())
        .merge(usage::routes())
        .merge(image_updates::routes())
        .merge(contexts::routes())
        .merge(deployments::routes())
        .merge(devices::routes())
        .merge(git::routes())
        .merge(https::routes())
        .merge(secrets_configs::routes())
        .merge(shares::routes())
}

/// Routes that a board answers for itself: its way into a swarm and out of it, and a node's report on its board.
pub fn routes_of_board() -> Router<ApiState> {
    Router::new()
        .route("/swarm/init", post(cluster::init))
        .route("/swarm/join", post(cluster::join))
        .route("/swarm/leave", post(cluster::leave))
        .route("/swarm/unlock", post(cluster::unlock))
        .route("/bramble/nodes/{id}/board", get(nodes::board))
        .merge(app_stores::routes_of_board())
        .merge(shares::routes_of_board())
}

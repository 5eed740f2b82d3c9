//! `/plugins`: there are none. Asking for them is answered all the same, for the docker command looks among them for what it
//! has not found elsewhere.

use crate::Error;
use crate::state::ApiState;
use axum::extract::Path;
use axum::routing::get;
use axum::{Json, Router};
use httpd::HttpError;
use serde_json::Value;

pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/plugins", get(list).fallback(not_implemented))
        .route("/plugins/{*rest}", get(inspect).fallback(not_implemented))
}

/// `GET /plugins`
async fn list() -> Json<Vec<Value>> {
    Json(Vec::new())
}

/// `GET /plugins/{name}/json`; a name may hold slashes.
async fn inspect(Path(rest): Path<String>) -> HttpError {
    match rest.strip_suffix("/json") {
        Some(name) => Error::NotFound(format!("plugin {name:?} not found")).into(),
        None => not_implemented().await,
    }
}

async fn not_implemented() -> HttpError {
    Error::Unimplemented("plugins is not implemented".to_owned()).into()
}

//! Objects of the cluster, read and changed by the Engine API.

use axum::http::Method;
use httpd::Engine;
use model::Version;
use model::errdefs::Error;
use model::errdefs::Reason;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Tries of a change that conflicts with somebody else's.
const TRIES: usize = 5;

/// An object's specification, with the version that a change needs.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Object<S> {
    pub version: Version,
    pub spec: S,
}

/// Changes the specification of an object, and returns it. Tries again if somebody else has changed it meanwhile.
pub(crate) async fn change<S: DeserializeOwned + Serialize>(
    engine: &Engine,
    path: &str,
    apply: impl Fn(&mut S) -> Result<(), Error> + Send + Sync,
) -> Result<S, Error> {
    let mut tries = 0;
    loop {
        let Object { version, mut spec } = engine.get::<Object<S>>(path).await?;
        apply(&mut spec)?;
        let update = format!("{path}/update?version={}", version.index);
        tries += 1;
        match engine.ask(Method::POST, &update, Some(to_json(&spec)?)).await {
            Err(error) if error.is(Reason::OutOfSequence) && tries < TRIES => {}
            answer => return answer.map(|_| spec),
        }
    }
}

/// A specification as a request has it.
pub(crate) fn to_json(spec: &impl Serialize) -> Result<Value, Error> {
    serde_json::to_value(spec).map_err(Error::internal)
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::extract::{Path, RawQuery};
    use axum::routing::{get, post};
    use axum::{Json, Router};
    use httpd::HttpError;
    use model::{AccessRole, NodeSpec};
    use serde_json::json;
    use std::future::ready;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

    /// The version that the change is made from in the end, and the answer. `busy`: somebody else changes the node before the first try.
    async fn changed(id: &str, busy: bool) -> (u64, Result<NodeSpec, Error>) {
        let version = Arc::new(AtomicU64::new(7));
        let (read, updated) = (version.clone(), version.clone());
        let look = move || {
            let version = json!({ "Index": read.load(Relaxed) });
            ready(Json(json!({ "Version": version, "Spec": {} })))
        };
        let update = move |Path(id): Path<String>, RawQuery(query): RawQuery| {
            if busy {
                updated.store(8, Relaxed);
            }
            let newest = format!("version={}", updated.load(Relaxed));
            let failed = Error::internal("any words");
            ready(match (id.as_str(), query == Some(newest)) {
                ("broken", _) => Err(HttpError(failed)),
                (_, false) => Err(HttpError(failed.because(Reason::OutOfSequence))),
                (_, true) => Ok(()),
            })
        };
        let router = Router::new()
            .route("/nodes/{id}", get(look))
            .route("/nodes/{id}/update", post(update));
        let engine = Engine::new(router, AccessRole::Admin);
        let answer = change(&engine, &format!("/nodes/{id}"), |_: &mut NodeSpec| Ok(())).await;
        (version.load(Relaxed), answer)
    }

    #[tokio::test]
    async fn a_change_is_made_again_from_the_newest_version() {
        for (id, busy, version, is_done) in [
            ("n1", false, 7, true),
            ("n1", true, 8, true),
            ("broken", false, 7, false),
            ("broken", true, 8, false),
        ] {
            let (from, answer) = changed(id, busy).await;
            assert_eq!((from, answer.is_ok()), (version, is_done), "{answer:?}");
        }
    }
}

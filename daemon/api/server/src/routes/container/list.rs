//! `GET /containers/json`

use super::others::{name_board, of_others};
use crate::peers::Forwarded;
use crate::routes::container_sizes::add_sizes;
use crate::routes::images;
use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use axum::Extension;
use axum::extract::State;
use containers::{ClusterContainer, LIST_FILTERS, ListOptions, summary};
use httpd::{HttpError, JsonList, Query};
use model::Timestamp;
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::HashMap;

/// `GET /containers/json`: this board's, and standalone ones of the whole cluster, unless another board asks.
pub(super) async fn list(
    State(state): State<ApiState>,
    forwarded: Option<Extension<Forwarded>>,
    Extension(client_version): Extension<ClientVersion>,
    query: Query,
) -> Result<JsonList<Value>, HttpError> {
    let options = ListOptions::new(
        query.filters(&LIST_FILTERS)?,
        query.flag("all"),
        query.text("limit"),
    )?;
    let known = match forwarded {
        None => state.containers.list().await,
        Some(_) => None,
    };
    let others = match &known {
        Some(known) => of_others(&state, known, &query).await?,
        None => Default::default(),
    };
    let mut own = state.runtime.containers().await?;
    let time = options.creation_time(&own, known.as_deref().unwrap_or_default())?;
    let known = known.as_deref().map(by_id);
    if let Some(known) = &known {
        // One that is to go is gone for whoever removed it.
        own.retain(|one| !one.task.is_standalone() || known.contains_key(one.id.as_str()));
    }
    own.extend(others.unreachable);
    own.sort_by_key(|container| Reverse(container.created));
    let mut ancestors = Vec::new();
    for name in options.ancestors() {
        ancestors.extend(images::find(&state, name).await.map(|image| image.id));
    }
    let (chosen, now) = (options.choose(own, time, &ancestors), Timestamp::now());
    let mut all: Vec<Value> = chosen.iter().map(|container| summary(container, now)).collect();
    if query.flag("size") {
        add_sizes(&state, &chosen, &mut all).await?;
    }
    if let Some(known) = known.filter(|known| !known.is_empty()) {
        // Boards tell whole seconds.
        let created = |shown: &Value| {
            let standalone = shown["Id"].as_str().and_then(|id| known.get(id));
            let second = || Timestamp::from_second(shown["Created"].as_i64()?).ok();
            let at = standalone.map(|container| container.task.meta.created_at);
            at.or_else(second).unwrap_or_default()
        };
        all.extend(others.shown.into_iter().filter(|shown| time.fits(created(shown))));
        all.sort_by_cached_key(|shown| Reverse(created(shown)));
        all.iter_mut().for_each(|shown| name_board(shown, &known));
        all.truncate(options.limit.unwrap_or(usize::MAX));
    }
    all.iter_mut()
        .for_each(|shown| for_version(shown, client_version));
    Ok(JsonList(all))
}

/// Removes the fields of later versions.
pub(in crate::routes) fn for_version(shown: &mut Value, client_version: ClientVersion) {
    let later = [
        ("", "Health", ClientVersion::ENGINE_29),
        ("/HostConfig", "Annotations", ClientVersion((1, 46))),
    ];
    for (place, field, _) in later.into_iter().filter(|(.., since)| client_version < *since) {
        if let Some(fields) = shown.pointer_mut(place).and_then(Value::as_object_mut) {
            fields.remove(field);
        }
    }
}

fn by_id(known: &[ClusterContainer]) -> HashMap<&str, &ClusterContainer> {
    known.iter().map(|one| (one.id.as_str(), one)).collect()
}

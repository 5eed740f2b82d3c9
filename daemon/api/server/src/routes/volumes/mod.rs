//! `/volumes`: those of all boards, from any board. A request that another board has forwarded is about this board's own.

mod asked_board;
mod others;
mod replicated;
mod shown;

pub(crate) use others::usage as usage_of_others;
pub use replicated::REPLICATED_VOLUMES;
pub(crate) use replicated::usage as usage_of_replicated;

use crate::Error;
use crate::peers::{Forwarded, IdempotencyKey};
use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use containers::volumes::{ClusterVolume, NewVolume, find, no_such_volume};
use httpd::body::JsonBody;
use httpd::{HttpError, Query};
use model::{Labels, Volume, VolumeId};
use serde::Deserialize;
use serde_json::{Value, json};
use spec::{Filters, ServiceReferences};

/// Set on a request that another board has forwarded.
type MaybeForwarded = Option<Extension<Forwarded>>;

/// The body of `POST /volumes/create`.
#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Create {
    name: String,
    driver: String,
    driver_opts: Option<Labels>,
    labels: Option<Labels>,
    cluster_volume_spec: Option<Value>,
}

/// All routes. Volumes are created by the leader if there is one: two boards may be asked for one name at the same time.
pub(crate) fn routes(state: &ApiState) -> Router<ApiState> {
    Router::new()
        .route("/volumes/create", post(create))
        .layer(from_fn_with_state(state.clone(), asked_board::to_leader))
        .merge(replicated::routes(state))
        .route("/volumes", get(list))
        .route("/volumes/prune", post(prune))
        .route("/volumes/{*name}", get(inspect).delete(remove).put(update))
}

/// A word of a filter that is true or false (Go's `ParseBool`).
fn parse_bool_filter(filters: &Filters, key: &str) -> Result<Option<bool>, Error> {
    let mut values = filters.values(key);
    let Some(value) = values.next() else {
        return Ok(None);
    };
    match (model::parse_bool(value), values.next()) {
        (Some(truth), None) => Ok(Some(truth)),
        _ => Err(Error::Invalid(format!("invalid filter '{key}={value}'"))),
    }
}

async fn list(
    State(state): State<ApiState>,
    forwarded: MaybeForwarded,
    headers: HeaderMap,
    query: Query,
) -> Result<Json<Value>, HttpError> {
    let filters = query.filters(&["dangling", "driver", "label", "name"])?;
    let (dangling, names) = (parse_bool_filter(&filters, "dangling")?, filters.names("name")?);
    // Scripts remove what this filter lists.
    let references = match dangling {
        Some(_) => state.backend.service_references().await?,
        None => ServiceReferences::default(),
    };
    let none = Labels::new();
    let fits = |one: &ClusterVolume| {
        let is_used = one.is_used() || references.has_volume(&one.volume.name);
        dangling.is_none_or(|dangling| dangling != is_used)
            && names.fit(&one.name)
            && filters.any("driver", |driver| one.volume.driver == driver)
            && filters.labels("label", one.volume.labels.as_ref().unwrap_or(&none))
    };
    let all = match forwarded {
        None => state.containers.volumes().await?,
        Some(_) => state.containers.own_volumes().await?,
    };
    let all = all.into_iter().filter(fits).map(|one| match forwarded {
        None => one.shown(),
        Some(_) => one.volume,
    });
    let all: Vec<Value> = all.map(|volume| shown::to(&headers, &volume)).collect();
    Ok(Json(json!({ "Volumes": all, "Warnings": null })))
}

/// `?node=`, which Docker lacks, has the ID of the node that gets the volume in place of the one that was asked.
async fn create(
    State(state): State<ApiState>,
    query: Query,
    headers: HeaderMap,
    JsonBody(asked): JsonBody<Create>,
) -> Result<(StatusCode, Json<Value>), HttpError> {
    if asked.cluster_volume_spec.is_some() {
        return Err(no_cluster_volumes().into());
    }
    let new = NewVolume {
        name: asked.name,
        driver: asked.driver,
        options: asked.driver_opts,
        labels: asked.labels,
    };
    let shown = match asked_board::read(&headers) {
        // A forwarded request lacks the client's `Host` header, by which `shown::to` chooses the form.
        Some(node) => {
            let node = query.text("node").unwrap_or(node);
            let id = VolumeId::from(IdempotencyKey::of(&headers).id);
            shown::for_docker(&state.containers.create_volume(node, &id, new).await?)
        }
        None => shown::to(&headers, &state.backend.volumes().create(new).await?),
    };
    Ok((StatusCode::CREATED, Json(shown)))
}

async fn inspect(
    State(state): State<ApiState>,
    forwarded: MaybeForwarded,
    headers: HeaderMap,
    Path(name): Path<String>,
) -> Result<Json<Value>, HttpError> {
    let found = match forwarded {
        Some(_) => {
            let all = state.backend.volumes().list().await?;
            all.into_iter().find(|volume| volume.name == name)
        }
        None => find(&state.containers.volumes().await?, &name)
            .cloned()
            .map(ClusterVolume::shown),
    };
    let found = found.ok_or_else(|| no_such_volume(&name))?;
    Ok(Json(shown::to(&headers, &found)))
}

async fn remove(
    State(state): State<ApiState>,
    forwarded: MaybeForwarded,
    Path(name): Path<String>,
    query: Query,
) -> Result<StatusCode, HttpError> {
    let force = query.flag("force");
    if forwarded.is_some() {
        state.backend.volumes().remove(&name, force).await?;
        return Ok(StatusCode::NO_CONTENT);
    }
    let all = state.containers.volumes().await?;
    match find(&all, &name) {
        None if force => {}
        None => return Err(no_such_volume(&name).into()),
        Some(one) if one.away => {
            return Err(Error::Unavailable(format!(
                "remove {name}: its board {} does not answer: try again when it is back",
                one.board()
            ))
            .into());
        }
        Some(one) if one.is_share() => {
            let (name, change) = (&one.volume.name, controlapi::shares::ShareChange::Remove);
            let here = |_| async {
                state
                    .containers
                    .change_share(name, change.clone())
                    .await
                    .map(drop)
            };
            let mut call = crate::peers::calls::remove_share(name);
            state.peers().call_leader_or(&mut call, here).await?
        }
        Some(one) if one.replicated.is_some() => {
            replicated::remove_at_leader(&state, &one.volume.name).await?
        }
        Some(one) => state.containers.remove_volume(one, force).await?,
    }
    Ok(StatusCode::NO_CONTENT)
}

async fn prune(
    State(state): State<ApiState>,
    forwarded: MaybeForwarded,
    Extension(client_version): Extension<ClientVersion>,
    query: Query,
) -> Result<Json<Value>, HttpError> {
    let filters = query.filters(&["all", "label", "label!"])?;
    // Before API 1.42 volumes with names went as well.
    let all = parse_bool_filter(&filters, "all")?.unwrap_or(client_version < ClientVersion((1, 42)));
    let references = state.backend.service_references().await?;
    let kept = references.clone();
    let wanted = move |volume: &Volume| {
        let none = Labels::new();
        let labels = volume.labels.as_ref().unwrap_or(&none);
        (all || volume.is_anonymous()) && filters.prunes(labels) && !kept.has_volume(&volume.name)
    };
    let (replicated, room) = match forwarded {
        None => replicated::prune(&state, &wanted).await?,
        Some(_) => Default::default(),
    };
    let (mut names, mut bytes) = state.backend.volumes().prune(Box::new(wanted)).await?;
    names.extend(replicated);
    bytes += room;
    if forwarded.is_none() {
        for pruned in others::prune(&state, &query, all).await? {
            names.extend(pruned.volumes_deleted.into_iter().flatten());
            bytes += pruned.space_reclaimed;
        }
        let reclaimed = u64::try_from(bytes).unwrap_or_default();
        state.runtime.publish_pruned("volume", reclaimed);
    }
    Ok(Json(json!({ "VolumesDeleted": names, "SpaceReclaimed": bytes })))
}

/// Only cluster volumes can be changed.
async fn update() -> HttpError {
    no_cluster_volumes().into()
}

fn no_cluster_volumes() -> Error {
    Error::Unimplemented(
        "cluster volumes (CSI) are not supported, and volumes can't be updated. To keep files on two boards: docker volume \
         create --driver replicated --opt size=4g NAME. Repeat the command with a larger size to grow the volume"
            .to_owned(),
    )
}

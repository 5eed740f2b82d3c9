//! `/secrets` and `/configs`: the same verbs for both. The cluster's logins to registries are secrets too.

use crate::find::{Named, find};
use crate::peers::IdempotencyKey;
use crate::roles::Client;
use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, post, put};
use axum::{Json, Router};
use controlapi::secrets_configs::{Edit, SecretOrConfig};
use controlapi::{PublicView, Request};
use httpd::body::JsonBody;
use httpd::{HttpError, JsonList, Query};
use model::settings::login::RegistryLogin;
use model::{Config, ConfigSpec, Labels, Secret, SecretSpec};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::sync::Arc;

/// What differs between secrets and configs.
trait Served: SecretOrConfig<Spec: DeserializeOwned + Send> + Named + Serialize + Send + Sync {
    fn all(view: &PublicView, client: &Client) -> Vec<Arc<Self>>;
    fn request(id: String, edit: Edit<Self::Spec>, client: &Client) -> Request;
}

impl Served for Secret {
    fn all(view: &PublicView, client: &Client) -> Vec<Arc<Self>> {
        let mut secrets = view.secrets();
        for secret in &mut secrets {
            model::settings::redact(&mut Arc::make_mut(secret).spec, client.role);
        }
        secrets
    }
    fn request(id: String, edit: Edit<SecretSpec>, _: &Client) -> Request {
        Request::Secret(id, edit)
    }
}

impl Served for Config {
    fn all(view: &PublicView, _: &Client) -> Vec<Arc<Self>> {
        view.configs()
    }
    fn request(id: String, edit: Edit<ConfigSpec>, client: &Client) -> Request {
        Request::Config(id, edit, client.role)
    }
}

/// The routes of both.
pub(crate) fn routes() -> Router<ApiState> {
    of::<Secret>("secrets")
        .merge(of::<Config>("configs"))
        .route("/bramble/logins/{registry}", put(set_login))
}

async fn set_login(
    State(state): State<ApiState>,
    Path(registry): Path<String>,
    headers: HeaderMap,
    JsonBody(login): JsonBody<RegistryLogin>,
) -> Result<StatusCode, HttpError> {
    let (id, secret) = (IdempotencyKey::of(&headers).id, Box::new(login.secret(&registry)));
    state
        .submit_to_swarm(Request::SetRegistryLogin(id, secret))
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

fn of<D: Served>(path: &str) -> Router<ApiState> {
    Router::new()
        .route(&format!("/{path}"), get(list::<D>))
        .route(&format!("/{path}/create"), post(create::<D>))
        .route(&format!("/{path}/{{id}}"), get(inspect::<D>).delete(remove::<D>))
        .route(&format!("/{path}/{{id}}/update"), post(update::<D>))
}

async fn list<D: Served>(
    State(state): State<ApiState>,
    query: Query,
    client: Client,
) -> Result<JsonList<Arc<D>>, HttpError> {
    let filters = query.filters(&["id", "name", "names", "label"])?;
    let mut all = D::all(&state.backend.view().await?, &client);
    all.retain(|object| {
        let name = object.name();
        filters.any("id", |id| object.id().starts_with(id))
            && filters.any("name", |wanted| name.starts_with(wanted))
            && filters.any("names", |wanted| name == wanted)
            && filters.labels(
                "label",
                D::fields(object.spec()).labels.as_ref().unwrap_or(&Labels::new()),
            )
    });
    Ok(JsonList(all))
}

async fn create<D: Served>(
    State(state): State<ApiState>,
    client: Client,
    headers: HeaderMap,
    JsonBody(spec): JsonBody<D::Spec>,
) -> Result<(StatusCode, Json<Value>), HttpError> {
    client.may_have_secret(D::fields(&spec).name)?;
    let id = IdempotencyKey::of(&headers).id;
    state
        .submit_to_swarm(D::request(id.clone(), Edit::Create(spec), &client))
        .await?;
    Ok((StatusCode::CREATED, Json(json!({ "ID": id }))))
}

async fn inspect<D: Served>(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    client: Client,
) -> Result<Json<Arc<D>>, HttpError> {
    Ok(Json(find(D::all(&state.backend.view().await?, &client), &id)?))
}

/// With `dry_run=1` it writes nothing: the check of an app learns in this way whether a secret has a value.
async fn update<D: Served>(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
    client: Client,
    JsonBody(spec): JsonBody<D::Spec>,
) -> Result<(), HttpError> {
    let (version, view) = (query.version()?, state.backend.view().await?);
    let object = find(D::all(&view, &client), &id)?;
    client.may_have_secret(&object.name())?;
    let request = D::request(object.id().to_owned(), Edit::Update(version, spec), &client);
    if query.flag("dry_run") {
        return Ok(view.check(request, &mut rand::rng())?);
    }
    Ok(state.submit_to_swarm(request).await?)
}

async fn remove<D: Served>(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    client: Client,
) -> Result<StatusCode, HttpError> {
    let object = find(D::all(&state.backend.view().await?, &client), &id)?;
    client.may_have_secret(&object.name())?;
    let request = D::request(object.id().to_owned(), Edit::Remove, &client);
    state.submit_to_swarm(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

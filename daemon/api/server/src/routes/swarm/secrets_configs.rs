//! `/secrets` and `/configs`: the same verbs for both.

use crate::find::{Named, find};
use crate::http::body::JsonBody;
use crate::http::{HttpError, JsonList, Query};
use crate::peers::IdempotencyKey;
use crate::roles::Client;
use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, post};
use axum::{Json, Router};
use controlapi::secrets_configs::Edit;
use controlapi::{PublicView, Request};
use model::{Config, ConfigSpec, Labels, Secret, SecretSpec};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::sync::Arc;

/// What differs between secrets and configs.
trait SecretOrConfig: Named + Serialize + Send + Sync + Sized + 'static {
    type Spec: DeserializeOwned + Send;

    fn name_in(spec: &Self::Spec) -> &str;
    fn labels(&self) -> &Option<Labels>;
    fn all(view: &PublicView, client: &Client) -> Vec<Arc<Self>>;
    fn request(id: String, edit: Edit<Self::Spec>) -> Request;
}

impl SecretOrConfig for Secret {
    type Spec = SecretSpec;

    fn name_in(spec: &SecretSpec) -> &str {
        &spec.name
    }
    fn labels(&self) -> &Option<Labels> {
        &self.spec.labels
    }
    fn all(view: &PublicView, client: &Client) -> Vec<Arc<Self>> {
        let secrets = view.secrets().into_iter();
        secrets.map(|secret| client.visible_secret(secret)).collect()
    }
    fn request(id: String, edit: Edit<SecretSpec>) -> Request {
        Request::Secret(id, edit)
    }
}

impl SecretOrConfig for Config {
    type Spec = ConfigSpec;

    fn name_in(spec: &ConfigSpec) -> &str {
        &spec.name
    }
    fn labels(&self) -> &Option<Labels> {
        &self.spec.labels
    }
    fn all(view: &PublicView, _: &Client) -> Vec<Arc<Self>> {
        view.configs()
    }
    fn request(id: String, edit: Edit<ConfigSpec>) -> Request {
        Request::Config(id, edit)
    }
}

/// The routes of both.
pub(crate) fn routes() -> Router<ApiState> {
    of::<Secret>("secrets").merge(of::<Config>("configs"))
}

fn of<D: SecretOrConfig>(path: &str) -> Router<ApiState> {
    Router::new()
        .route(&format!("/{path}"), get(list::<D>))
        .route(&format!("/{path}/create"), post(create::<D>))
        .route(&format!("/{path}/{{id}}"), get(inspect::<D>).delete(remove::<D>))
        .route(&format!("/{path}/{{id}}/update"), post(update::<D>))
}

async fn list<D: SecretOrConfig>(
    State(state): State<ApiState>,
    query: Query,
    client: Client,
) -> Result<JsonList<Arc<D>>, HttpError> {
    let filters = query.filters(&["id", "name", "names", "label"])?;
    let mut all = D::all(&state.backend.view().await?, &client);
    all.retain(|secret_or_config| {
        let name = secret_or_config.name();
        filters.any("id", |id| secret_or_config.id().starts_with(id))
            && filters.any("name", |wanted| name.starts_with(wanted))
            && filters.any("names", |wanted| name == wanted)
            && filters.labels(
                "label",
                secret_or_config.labels().as_ref().unwrap_or(&Labels::new()),
            )
    });
    Ok(JsonList(all))
}

async fn create<D: SecretOrConfig>(
    State(state): State<ApiState>,
    client: Client,
    headers: HeaderMap,
    JsonBody(spec): JsonBody<D::Spec>,
) -> Result<(StatusCode, Json<Value>), HttpError> {
    client.may_have_secret(D::name_in(&spec))?;
    let id = IdempotencyKey::of(&headers).id;
    state
        .submit_to_swarm(D::request(id.clone(), Edit::Create(spec)))
        .await?;
    Ok((StatusCode::CREATED, Json(json!({ "ID": id }))))
}

async fn inspect<D: SecretOrConfig>(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    client: Client,
) -> Result<Json<Arc<D>>, HttpError> {
    Ok(Json(find(D::all(&state.backend.view().await?, &client), &id)?))
}

async fn update<D: SecretOrConfig>(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
    client: Client,
    JsonBody(spec): JsonBody<D::Spec>,
) -> Result<(), HttpError> {
    let version = query.version()?;
    let secret_or_config = find(D::all(&state.backend.view().await?, &client), &id)?;
    client.may_have_secret(&secret_or_config.name())?;
    let request = D::request(secret_or_config.id().to_owned(), Edit::Update(version, spec));
    Ok(state.submit_to_swarm(request).await?)
}

async fn remove<D: SecretOrConfig>(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    client: Client,
) -> Result<StatusCode, HttpError> {
    let secret_or_config = find(D::all(&state.backend.view().await?, &client), &id)?;
    client.may_have_secret(&secret_or_config.name())?;
    let request = D::request(secret_or_config.id().to_owned(), Edit::Remove);
    state.submit_to_swarm(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

//! `/secrets` and `/configs`: the same verbs for both.

use crate::Error;
use crate::backend::Backend;
use crate::find::{Named, find};
use crate::http::body::JsonBody;
use crate::http::{HttpError, JsonList, Query};
use crate::peers::IdempotencyKey;
use crate::roles::Client;
use crate::state::ApiState;
use async_trait::async_trait;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, post};
use axum::{Json, Router};
use model::{Config, ConfigSpec, Labels, Secret, SecretSpec, Version};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::sync::Arc;

/// The verbs that secrets and configs share.
#[async_trait]
trait SecretOrConfig: Named + Serialize + Send + Sync + Sized + 'static {
    type Spec: DeserializeOwned + Send;

    fn name_in(spec: &Self::Spec) -> &str;
    fn labels(&self) -> &Option<Labels>;
    async fn all(backend: &dyn Backend, client: &Client) -> Result<Vec<Arc<Self>>, Error>;
    async fn create(backend: &dyn Backend, id: String, spec: Self::Spec) -> Result<String, Error>;
    async fn update(backend: &dyn Backend, id: &str, version: Version, spec: Self::Spec)
    -> Result<(), Error>;
    async fn remove(backend: &dyn Backend, id: &str) -> Result<(), Error>;
}

macro_rules! secret_or_config {
    ($object:ident, $spec:ident, $all:ident, $create:ident, $update:ident, $remove:ident, $visible:expr) => {
        #[async_trait]
        impl SecretOrConfig for $object {
            type Spec = $spec;

            fn name_in(spec: &$spec) -> &str {
                &spec.name
            }
            fn labels(&self) -> &Option<Labels> {
                &self.spec.labels
            }
            async fn all(backend: &dyn Backend, client: &Client) -> Result<Vec<Arc<Self>>, Error> {
                let all = backend.$all().await?.into_iter();
                Ok(all.map(|one| $visible(client, one)).collect())
            }
            async fn create(backend: &dyn Backend, id: String, spec: $spec) -> Result<String, Error> {
                backend.$create(id, spec).await
            }
            async fn update(
                backend: &dyn Backend,
                id: &str,
                version: Version,
                spec: $spec,
            ) -> Result<(), Error> {
                backend.$update(id, version, spec).await
            }
            async fn remove(backend: &dyn Backend, id: &str) -> Result<(), Error> {
                backend.$remove(id).await
            }
        }
    };
}
secret_or_config!(
    Secret,
    SecretSpec,
    secrets,
    create_secret,
    update_secret,
    remove_secret,
    Client::visible_secret
);
secret_or_config!(
    Config,
    ConfigSpec,
    configs,
    create_config,
    update_config,
    remove_config,
    visible_config
);

fn visible_config(_: &Client, config: Arc<Config>) -> Arc<Config> {
    config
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
    let mut all = D::all(&*state.backend, &client).await?;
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
    let id = D::create(&*state.backend, IdempotencyKey::of(&headers).id, spec).await?;
    Ok((StatusCode::CREATED, Json(json!({ "ID": id }))))
}

async fn inspect<D: SecretOrConfig>(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    client: Client,
) -> Result<Json<Arc<D>>, HttpError> {
    Ok(Json(find(D::all(&*state.backend, &client).await?, &id)?))
}

async fn update<D: SecretOrConfig>(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
    client: Client,
    JsonBody(spec): JsonBody<D::Spec>,
) -> Result<(), HttpError> {
    let version = query.version()?;
    let secret_or_config = find(D::all(&*state.backend, &client).await?, &id)?;
    client.may_have_secret(&secret_or_config.name())?;
    Ok(D::update(&*state.backend, secret_or_config.id(), version, spec).await?)
}

async fn remove<D: SecretOrConfig>(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    client: Client,
) -> Result<StatusCode, HttpError> {
    let secret_or_config = find(D::all(&*state.backend, &client).await?, &id)?;
    client.may_have_secret(&secret_or_config.name())?;
    D::remove(&*state.backend, secret_or_config.id()).await?;
    Ok(StatusCode::NO_CONTENT)
}

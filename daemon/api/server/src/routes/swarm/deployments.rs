//! `/bramble/deployments`: a version of an app, checked or committed as a whole. Docker has no such routes.

use super::{confinement, networks, services};
use crate::peers::IdempotencyKey;
use crate::roles::Client;
use crate::state::ApiState;
use crate::{Error, host_access};
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{post, put};
use axum::{Json, Router};
use controlapi::deployments::{self, Refusal};
use controlapi::{PublicView, Request};
use httpd::HttpError;
use httpd::body::JsonBody;
use management::{DeployedService, Deployment, DeploymentRemark, DeploymentReview};
use model::ServiceId;
use std::collections::BTreeMap;

/// Each service is checked against all others, on a thread that serves requests.
const MAX_SERVICES: usize = 200;
/// The most new secrets, configs and networks together.
const MAX_OBJECTS: usize = 1000;

/// The routes; only the leader answers them.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/deployments/check", put(check))
        .route("/bramble/deployments/create", post(create))
}

/// A refusal is part of the answer, so that an error status tells a client of a leader without this route.
async fn check(
    State(state): State<ApiState>,
    client: Client,
    JsonBody(deployment): JsonBody<Deployment>,
) -> Result<Json<DeploymentReview>, HttpError> {
    check_size(&deployment)?;
    let view = state.backend.view().await?;
    let board_access = deployment
        .services
        .iter()
        .filter_map(|one| new_access(&view, one));
    let board_access = board_access.collect();
    let admitted = Box::pin(admit(&state, &client, &view, new_id(), deployment)).await;
    let decided = admitted.and_then(|admitted| view.check_deployment(admitted, &mut rand::rng()));
    let refusal = decided.err().map(|Refusal { service, error }| DeploymentRemark {
        service,
        text: error.to_string(),
    });
    Ok(Json(DeploymentReview {
        refusal,
        board_access,
    }))
}

async fn create(
    State(state): State<ApiState>,
    client: Client,
    headers: HeaderMap,
    JsonBody(deployment): JsonBody<Deployment>,
) -> Result<StatusCode, HttpError> {
    check_size(&deployment)?;
    let (view, id) = (state.backend.view().await?, IdempotencyKey::of(&headers).id);
    // After an earlier leader's commit, the services are no longer those of the plan.
    if view.configs().iter().all(|config| config.id.as_str() != id) {
        let admitted = Box::pin(admit(&state, &client, &view, id, deployment)).await;
        let admitted = admitted.map_err(|refusal| refusal.error)?;
        state.backend.submit(Request::Deploy(Box::new(admitted))).await?;
    }
    Ok(StatusCode::CREATED)
}

fn check_size(deployment: &Deployment) -> Result<(), Error> {
    let services = deployment.services.len().max(deployment.removed.len());
    let objects = deployment.secrets.len() + deployment.configs.len() + deployment.networks.len();
    match services <= MAX_SERVICES && objects <= MAX_OBJECTS {
        true => Ok(()),
        false => Err(Error::Invalid(format!(
            "a deployment can change {MAX_SERVICES} services, and create {MAX_OBJECTS} secrets, configs and networks: split the app"
        ))),
    }
}

/// IDs of all kinds have the same form.
fn new_id() -> String {
    ServiceId::generate(&mut rand::rng()).to_string()
}

fn with_ids<Spec>(specs: Vec<Spec>) -> Vec<(String, Spec)> {
    specs.into_iter().map(|spec| (new_id(), spec)).collect()
}

/// The setting by which a service gets access to its board, unless the service has that access already.
fn new_access(view: &PublicView, service: &DeployedService) -> Option<DeploymentRemark> {
    let text = host_access::needed_by(&service.spec)?;
    let old = service
        .replaces
        .as_ref()
        .and_then(|revision| view.planned_service(revision).ok());
    let had = old.and_then(|old| host_access::needed_by(&old.spec));
    (had.as_ref() != Some(&text)).then(|| DeploymentRemark {
        service: Some(service.spec.name.clone()),
        text,
    })
}

/// Gives the new objects IDs, and checks each object against the client's role as its own route would.
async fn admit(
    state: &ApiState,
    client: &Client,
    view: &PublicView,
    version_id: String,
    deployment: Deployment,
) -> Result<deployments::Deployment, Refusal> {
    let mut admitted = deployments::Deployment {
        version: (version_id, deployment.version),
        secrets: with_ids(deployment.secrets),
        configs: with_ids(deployment.configs),
        removed: deployment.removed,
        ..deployments::Deployment::default()
    };
    let (mut secrets, mut configs) = (BTreeMap::new(), BTreeMap::new());
    secrets.extend(
        view.secrets()
            .iter()
            .map(|one| (one.spec.name.clone(), one.id.to_string())),
    );
    configs.extend(
        view.configs()
            .iter()
            .map(|one| (one.spec.name.clone(), one.id.to_string())),
    );
    for (id, spec) in &admitted.secrets {
        client.may_have_secret(&spec.name)?;
        secrets.insert(spec.name.clone(), id.clone());
    }
    configs.extend(
        admitted
            .configs
            .iter()
            .map(|(id, spec)| (spec.name.clone(), id.clone())),
    );
    for body in &deployment.networks {
        admitted
            .networks
            .push((new_id().into(), networks::spec_in(body)?));
    }
    for DeployedService { replaces, mut spec } in deployment.services {
        services::normalize(&mut spec);
        spec.resolve_references(&|name| secrets.get(name).cloned(), &|name| {
            configs.get(name).cloned()
        });
        let old = replaces
            .as_ref()
            .map(|revision| view.planned_service(revision))
            .transpose()?;
        let refusal = Refusal::of(&spec.name);
        let old = old.as_ref().map(|old| &old.spec);
        confinement::admit(state, client, &mut spec, old)
            .await
            .map_err(refusal)?;
        admitted.services.push((replaces, spec));
    }
    Ok(admitted)
}

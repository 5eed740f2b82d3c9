//! `/services`

use crate::find::find;
use crate::peers::IdempotencyKey;
use crate::roles::Client;
use crate::routes::swarm::unfolded::Unfolded;
use crate::routes::swarm::{image_volumes, origin, pinning, warnings};
use crate::state::ApiState;
use crate::unconfirmed_images;
use crate::{Error, registry_auth};
use axum::Json;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, StatusCode};
use bytes::Bytes;
use controlapi::PublicView;
use controlapi::services::{ServiceRequest, SpecSource};
use httpd::{HttpError, JsonList, Query, body};
use model::{
    AccessRole, Replicated, RestartPolicy, Service, ServiceId, ServiceMode, ServiceSpec, ServiceStatus, Task,
    TaskState, Timestamp,
};
use serde_json::{Value, json};

/// All services that users know as such.
pub(crate) fn all(view: &PublicView) -> Vec<Service> {
    let mut services = view.services();
    services.retain(|service| service.standalone.is_none());
    services
}

/// Finds one of them, without a look at the others if its id or name is given in full.
pub(crate) fn one(view: &PublicView, wanted: &str) -> Result<Service, Error> {
    let exact = view
        .service(wanted)
        .filter(|service| service.standalone.is_none());
    exact.map_or_else(|| find(all(view), wanted), Ok)
}

/// `GET /services`
pub(crate) async fn list(
    State(state): State<ApiState>,
    query: Query,
) -> Result<JsonList<Unfolded<Service>>, HttpError> {
    let filters = query.filters(&["id", "name", "label", "mode", "runtime"])?;
    let view = state.backend.view().await?;
    let mut services = all(&view);
    services.retain(|service| {
        filters.any("id", |id| service.id.as_str().starts_with(id))
            && filters.any("name", |name| service.spec.name.starts_with(name))
            && filters.any("mode", |wanted| wanted == mode(service))
            && filters.any("runtime", |runtime| runtime == "container")
            && filters.labels("label", &service.spec.labels)
    });
    if query.flag("status") {
        for service in &mut services {
            let own = view.tasks_of_service(&service.id);
            let mut status = status(service, own.iter().map(|task| &**task));
            if view.is_app_stopped(service) {
                status.desired_tasks = 0;
            }
            service.service_status = Some(status);
        }
    }
    Ok(JsonList(services.into_iter().map(shown).map(Unfolded).collect()))
}

/// A service with the words that Docker's engine shows where a client said nothing. Without the mode of its endpoint Traefik finds no virtual
/// address, Ansible's module fails without a port's protocol, and Terraform's provider crashes on an empty restart policy.
fn shown(mut service: Service) -> Service {
    let specs = Some(&mut service.spec).into_iter();
    for spec in specs.chain(&mut service.previous_spec) {
        // Clients compare labels with those that they sent.
        spec.labels.remove(spec::CONFINED);
        if let Some(endpoint) = &mut spec.endpoint_spec {
            endpoint.mode.get_or_insert_default();
            for port in endpoint.ports.iter_mut().flatten() {
                *port = port.with_defaults();
            }
        }
        for rules in spec.update_config.iter_mut().chain(&mut spec.rollback_config) {
            rules.failure_action.get_or_insert_default();
            rules.order.get_or_insert_default();
        }
        let policy = &mut spec.task_template.restart_policy;
        *policy = policy.take().map(RestartPolicy::with_defaults);
    }
    // Terraform's provider reads the ports that the cluster chose only from an endpoint with a mode.
    if let Some(endpoint) = &service.spec.endpoint_spec {
        service.endpoint.spec.clone_from(endpoint);
    }
    service
}

fn mode(service: &Service) -> &'static str {
    let mode = &service.spec.mode;
    match (
        mode.global.is_some(),
        mode.replicated_job.is_some(),
        mode.global_job.is_some(),
    ) {
        (true, ..) => "global",
        (_, true, _) => "replicated-job",
        (.., true) => "global-job",
        _ => "replicated",
    }
}

/// Counts as Docker's engine does: what runs, and what should.
fn status<'a>(service: &Service, tasks: impl Iterator<Item = &'a Task>) -> ServiceStatus {
    let iteration = service.job_status.as_ref().map(|job| job.job_iteration);
    let mut status = ServiceStatus::default();
    let tasks: Vec<&Task> = tasks.collect();
    for task in tasks
        .iter()
        .filter(|task| iteration.is_none() || task.job_iteration == iteration)
    {
        let (wanted, state) = (task.desired_state, task.status.state);
        if wanted <= TaskState::Complete && state == TaskState::Running {
            status.running_tasks += 1;
        }
        let is_done = service.spec.is_job() && state == TaskState::Complete;
        if is_done {
            status.completed_tasks += 1;
        }
        // The docker command adds those of a job that are done itself: `0/0 (3/3 completed)`.
        if service.spec.is_global()
            && wanted <= TaskState::Complete
            && state <= TaskState::Complete
            && !is_done
        {
            status.desired_tasks += 1;
        }
    }
    if let Some(job) = service.spec.mode.replicated_job {
        // Also of a job that is done: `0/2 (2/2 completed)`.
        status.desired_tasks = job.max_concurrent.unwrap_or(1);
    } else if let Some(replicas) = service.spec.replicas() {
        status.desired_tasks = replicas;
        let current = tasks.into_iter().filter(|task| !task.origin.is_archived);
        status.completed_tasks = Task::finished(current).len() as u64;
    }
    status
}

fn spec_in(body: &Bytes) -> Result<ServiceSpec, Error> {
    let mut spec = body::json(body)?;
    normalize(&mut spec);
    Ok(spec)
}

/// A spec that says nothing of its mode is for one replica, as with Docker.
pub(super) fn normalize(spec: &mut ServiceSpec) {
    if spec.mode == ServiceMode::default() {
        spec.mode.replicated = Some(Replicated { replicas: Some(1) });
    }
    // Of a mount in a service the letter case of these words does not count, as with Docker.
    let container = spec.task_template.container_spec.iter_mut();
    for mount in container.flat_map(|container| container.mounts.iter_mut().flatten()) {
        let options = mount.bind_options.as_mut();
        let propagation = options.and_then(|options| options.propagation.as_mut());
        for word in mount.kind.iter_mut().chain(propagation) {
            word.make_ascii_lowercase();
        }
    }
}

/// Warns of those volumes that are local ones. Asked after the commit, which may have created replicated ones.
async fn volume_warning(state: &ApiState, mut spread: Vec<String>) -> Option<String> {
    if !spread.is_empty() {
        let replicated = state.backend.replicated_volumes().await;
        spread.retain(|name| replicated.iter().all(|one| one.volume.spec.name != *name));
    }
    warnings::of_spread_volumes(&spread)
}

/// `POST /services/create`
pub(crate) async fn create(
    State(state): State<ApiState>,
    client: Client,
    headers: HeaderMap,
    request: Request,
) -> Result<(StatusCode, Json<Value>), HttpError> {
    let mut spec = spec_in(&body::of(request).await?)?;
    let origin = origin::of_service(&state, &client, Some(&spec)).await?;
    let view = state.backend.view().await?;
    let mut warnings = warnings::of(&spec, Timestamp::now());
    warnings.extend(warnings::of_networks(&spec, &view.networks()));
    let spread = warnings::spread_volumes(&spec);
    warnings.extend(unconfirmed_images::settle(&headers, &mut spec, None));
    let id: ServiceId = IdempotencyKey::of(&headers).id.into();
    let service = ServiceRequest {
        id: Some(id.clone()),
        registry_auth: registry_auth(&headers),
        origin,
        ..spec.into()
    };
    let request = controlapi::Request::CreateService(Box::new(service));
    warnings.extend(view.warnings(request.clone(), &mut rand::rng()));
    state.submit_to_swarm(request).await?;
    warnings.extend(volume_warning(&state, spread).await);
    let mut made = json!({ "ID": id });
    if !warnings.is_empty() {
        made["Warnings"] = warnings.into();
    }
    Ok((StatusCode::CREATED, Json(made)))
}

/// `GET /services/{id}`
pub(crate) async fn inspect(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<Json<Unfolded<Service>>, HttpError> {
    let mut service = shown(one(&state.backend.view().await?, &id)?);
    if query.flag("insertDefaults") {
        service.spec = with_defaults(service.spec);
    }
    Ok(Json(Unfolded(service)))
}

/// The spec with Docker's defaults, as `docker service inspect` shows it.
fn with_defaults(mut spec: ServiceSpec) -> ServiceSpec {
    const SECOND: i64 = 1_000_000_000;
    let update = || model::UpdateConfig {
        parallelism: 1,
        failure_action: Some(Default::default()),
        monitor: Some(5 * SECOND),
        order: Some(Default::default()),
        ..Default::default()
    };
    if let Some(container) = &mut spec.task_template.container_spec {
        container.stop_grace_period.get_or_insert(10 * SECOND);
        container.dns_config.get_or_insert_default();
    }
    let template = &mut spec.task_template;
    let resources = template.resources.get_or_insert_default();
    resources.limits.get_or_insert_default();
    resources.reservations.get_or_insert_default();
    template.placement.get_or_insert_default();
    let restart = template.restart_policy.get_or_insert_default();
    restart.condition.get_or_insert_default();
    restart.delay.get_or_insert(5 * SECOND);
    restart.max_attempts.get_or_insert(0);
    if !spec.is_job() {
        spec.update_config.get_or_insert_with(update);
        spec.rollback_config.get_or_insert_with(update);
    }
    spec.endpoint_spec
        .get_or_insert_default()
        .mode
        .get_or_insert_default();
    spec
}

/// `POST /services/{id}/update`
pub(crate) async fn update(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    client: Client,
    query: Query,
    headers: HeaderMap,
    request: Request,
) -> Result<Json<Value>, HttpError> {
    let version = query.version()?;
    let source = match query.text("rollback") {
        // The docker command sends "none" with every update since 29.0.
        None | Some("none") => SpecSource::Given,
        Some("previous") => SpecSource::Previous,
        Some(other) => return Err(Error::Invalid(format!("unrecognized rollback option {other}")).into()),
    };
    if let Some(other) = query.text("registryAuthFrom")
        && !matches!(other, "spec" | "previous-spec")
    {
        return Err(Error::Invalid(format!("unsupported registryAuthFrom {other}")).into());
    }
    let body = body::of(request).await?;
    let mut spec = (source == SpecSource::Given)
        .then(|| spec_in(&body))
        .transpose()?;
    let view = state.backend.view().await?;
    let service = one(&view, &id)?;
    let settle = |spec| unconfirmed_images::settle(&headers, spec, Some(&service));
    let mut unconfirmed = spec.as_mut().and_then(settle);
    let is_docker_29 = query.text("rollback") == Some("none");
    if let Some(spec) = spec.as_mut().filter(|_| is_docker_29 && unconfirmed.is_none()) {
        unconfirmed = pinning::pin(&state, &headers, spec, &service).await;
    }
    let added_volumes = match &mut spec {
        Some(spec) => Box::pin(image_volumes::add(&state, &view, &headers, spec, &service)).await,
        None => Vec::new(),
    };
    let wanted = spec.as_ref().or(service.previous_spec.as_ref());
    let origin = origin::of_service(&state, &client, wanted).await?;
    // A version that the service gets only later would pass the store's check, with the volumes of an older spec.
    if client.role < AccessRole::Admin && version > service.meta.version {
        return Err(Error::out_of_sequence().into());
    }
    let mut warnings: Vec<String> = spec
        .iter()
        .flat_map(|spec| warnings::of(spec, Timestamp::now()))
        .collect();
    warnings.extend(unconfirmed);
    warnings.extend(added_volumes);
    warnings.extend(
        view.is_app_stopped(&service)
            .then(|| warnings::of_stopped_app(service.app())),
    );
    let mut spread: Vec<String> = spec.iter().flat_map(warnings::spread_volumes).collect();
    let before = warnings::spread_volumes(&service.spec);
    spread.retain(|name| !before.contains(name));
    let changed = ServiceRequest {
        registry_auth: registry_auth(&headers),
        origin,
        ..spec.unwrap_or_default().into()
    };
    let request = controlapi::Request::UpdateService(service.id, version, Box::new(changed), source);
    warnings.extend(view.warnings(request.clone(), &mut rand::rng()));
    state.submit_to_swarm(request).await?;
    warnings.extend(volume_warning(&state, spread).await);
    let warnings = Some(warnings).filter(|all| !all.is_empty());
    Ok(Json(json!({ "Warnings": warnings })))
}

/// `DELETE /services/{id}`
pub(crate) async fn remove(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    client: Client,
) -> Result<(), HttpError> {
    let origin = origin::of_service(&state, &client, None).await?;
    let service = one(&state.backend.view().await?, &id)?;
    let request = controlapi::Request::RemoveService(service.id, origin);
    Ok(state.submit_to_swarm(request).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn task(desired: TaskState, state: TaskState) -> Task {
        let mut task = Task {
            desired_state: desired,
            ..Task::default()
        };
        task.status.state = state;
        task
    }

    /// As docker-py sends fields that its caller left out.
    #[test]
    fn a_spec_without_a_mode_is_for_one_replica() {
        for (body, replicas) in [
            (
                r#"{"Name":null,"Labels":null,"Mode":null,"TaskTemplate":{}}"#,
                Some(1),
            ),
            (r#"{"Mode":{}}"#, Some(1)),
            ("{}", Some(1)),
            (r#"{"Mode":{"Replicated":{"Replicas":0}}}"#, Some(0)),
            (r#"{"Mode":{"Global":{}}}"#, None),
            (r#"{"Mode":{"global":{}}}"#, None),
            (r#"{"mode":{"replicated":{"replicas":3}}}"#, Some(3)),
        ] {
            assert_eq!(spec_in(&body.into()).unwrap().replicas(), replicas, "{body}");
        }
    }

    /// `docker stack deploy` and docker-py leave these out.
    #[test]
    fn words_that_a_client_left_out_are_shown() {
        let sent = r#"{"EndpointSpec":{"Ports":[{"TargetPort":80}]},"UpdateConfig":{"Parallelism":2}}"#;
        let service = Service {
            spec: spec_in(&sent.into()).unwrap(),
            previous_spec: Some(
                spec_in(&r#"{"EndpointSpec":{},"TaskTemplate":{"RestartPolicy":{}}}"#.into()).unwrap(),
            ),
            ..Service::default()
        };
        let service = json!(shown(service));
        let endpoint = &service["Spec"]["EndpointSpec"];
        assert_eq!(endpoint["Mode"], "vip");
        assert_eq!(
            endpoint["Ports"],
            json!([{ "Protocol": "tcp", "TargetPort": 80, "PublishMode": "ingress" }])
        );
        assert_eq!(service["Spec"]["UpdateConfig"]["Order"], "stop-first");
        assert_eq!(&service["Endpoint"]["Spec"], endpoint);
        assert!(service["Spec"]["TaskTemplate"]["RestartPolicy"].is_null());
        assert_eq!(
            service["PreviousSpec"]["TaskTemplate"]["RestartPolicy"],
            json!({ "Condition": "any", "MaxAttempts": 0 })
        );
        assert_eq!(service["PreviousSpec"]["EndpointSpec"]["Mode"], "vip");
    }

    #[test]
    fn running_and_desired_tasks_are_counted() {
        let mut service = Service::default();
        service.spec.mode.replicated = Some(model::Replicated { replicas: Some(3) });
        let tasks = [
            task(TaskState::Running, TaskState::Running),
            task(TaskState::Running, TaskState::Starting),
            task(TaskState::Shutdown, TaskState::Running),
        ];
        let counted = status(&service, tasks.iter());
        assert_eq!((counted.running_tasks, counted.desired_tasks), (1, 3));
        service.spec.mode = model::ServiceMode {
            global: Some(model::Empty {}),
            ..Default::default()
        };
        assert_eq!(status(&service, tasks.iter()).desired_tasks, 2);
    }
}

//! Services: create, update, roll back, remove.

use crate::name_conflict::name_conflict;
use crate::review::{Origin, Terms, Way};
use crate::{
    networks, port_ranges, routes, secrets_configs, service_names, size_limits, standalone, volumes,
};
use model::errdefs::Error;
use model::{
    Endpoint, Hidden, JobStatus, Meta, NodeId, PortConfig, Service, ServiceId, ServiceSpec, Standalone,
    Timestamp, UpdateState, UpdateStatus, Version,
};
use rand::Rng;
use spec::validate;
use spec::{LabelOptions, touches_tasks};
use state::{Transaction, View};

/// The source of an update's spec.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SpecSource {
    /// The one sent.
    #[default]
    Given,
    /// The service's previous one.
    Previous,
}

/// A service as a user asks for it.
#[derive(Clone, Debug, Default)]
pub struct ServiceRequest {
    /// The service.
    pub spec: ServiceSpec,
    /// Credentials for the registry of its image; absent: the cluster's for that registry, or else the service keeps its own.
    pub registry_auth: Option<Hidden<String>>,
    /// Of a standalone container; not looked at in updates.
    pub standalone: Option<Standalone>,
    /// The board that has what a standalone container mounts. Absent: one that has its volumes.
    pub node: Option<NodeId>,
    /// The id of a new service. Absent: one that is made up.
    pub id: Option<ServiceId>,
    /// Who asks.
    pub origin: Origin,
}

impl ServiceRequest {
    /// Sets the mark of the spec that replaces `old`, and returns the terms of the review.
    pub(crate) fn attribute(&mut self, old: Option<&ServiceSpec>) -> Terms {
        if self.standalone.is_none() && self.origin.way != Way::Cluster {
            plan::review::mark(self.origin.role, &mut self.spec, old);
        }
        Terms {
            origin: std::mem::take(&mut self.origin),
            ..Terms::default()
        }
    }
}

impl From<ServiceSpec> for ServiceRequest {
    fn from(spec: ServiceSpec) -> Self {
        Self {
            spec,
            ..Self::default()
        }
    }
}

/// A new service. Nothing, if that with the id is there already: an earlier leader made it and could not answer.
///
/// # Errors
/// [`Error`] if the spec can't be right or its name is taken.
pub fn create(
    view: &View,
    asked: impl Into<ServiceRequest>,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<(Transaction, ServiceId), Error> {
    let ServiceRequest {
        mut spec,
        registry_auth,
        mut standalone,
        node,
        id,
        ..
    } = asked.into();
    // Except for standalone containers: the earlier request for one may be about to discard it.
    if let Some(id) = id
        .as_ref()
        .filter(|id| standalone.is_none() && view.service(id).is_some())
    {
        return Ok((Transaction::new(), id.clone()));
    }
    if spec.name.is_empty() {
        spec.name = service_names::make_up(view, rng);
    }
    volumes::name_driver(view, &mut spec);
    match standalone {
        Some(_) => validate::standalone(&spec)?,
        None => validate::service(&spec)?,
    }
    exists(view, &mut spec)?;
    waits_for_itself(view, &spec)?;
    may_share_network(view, &spec)?;
    networks::ports(view, None, &spec, standalone.is_some())?;
    crate::releases::check_sleep_label(view, &spec)?;
    routes::available(view, None, &spec, standalone.is_some())?;
    port_ranges::of_new(&mut spec, standalone.as_mut());
    fill_in(&mut spec);
    if let Some(other) = view.service_named(&spec.name) {
        return Err(name_conflict(view, other));
    }
    if standalone.is_some() {
        standalone::attachable(view, &spec)?;
        standalone::stay(view, &mut spec, node);
    } else {
        networks::for_services(view, &spec)?;
    }
    let service = Service {
        id: id.unwrap_or_else(|| ServiceId::generate(rng)),
        meta: Meta::new(now),
        endpoint: endpoint(&spec),
        job_status: spec.is_job().then(|| JobStatus {
            last_execution: (!is_timed(&spec)).then_some(now),
            ..JobStatus::default()
        }),
        spec_version: Some(Version {
            index: view.index() + 1,
        }),
        spec,
        registry_auth,
        standalone,
        ..Service::default()
    };
    let id = service.id.clone();
    let mut transaction = Transaction::new();
    transaction.create(service);
    Ok((transaction, id))
}

/// A service with another spec; made from `version`, or refused.
///
/// # Errors
/// [`Error`] if the service is gone or has moved on, or the spec can't be right.
pub fn update(
    view: &View,
    id: &ServiceId,
    version: Version,
    asked: impl Into<ServiceRequest>,
    wanted: SpecSource,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let old = view
        .service(id)
        .ok_or_else(|| Error::not_found(format!("service {id}")))?;
    if !old.has_spec_of(version) {
        return Err(Error::out_of_sequence());
    }
    let ServiceRequest {
        spec, registry_auth, ..
    } = asked.into();
    let (mut spec, status) = match wanted {
        SpecSource::Given => (spec, None),
        SpecSource::Previous => previous(old, now)?,
    };
    volumes::name_driver(view, &mut spec);
    validate::service(&spec)?;
    exists(view, &mut spec)?;
    waits_for_itself(view, &spec)?;
    may_share_network(view, &spec)?;
    networks::ports(view, Some(id), &spec, false)?;
    crate::releases::check_sleep_label(view, &spec)?;
    routes::available(view, Some(id), &spec, false)?;
    port_ranges::of_update(&mut spec, &old.spec);
    networks::for_services(view, &spec)?;
    fill_in(&mut spec);
    keep_restart_policy(&mut spec, &old.spec);
    keeps_identity(&old.spec, &spec)?;
    // With a rollback, the docker command sends the login for the image that is being replaced.
    let is_for_old = wanted == SpecSource::Previous && spec.registry() != old.spec.registry();
    let stored = view.registry_login(spec.registry()).filter(|_| !is_for_old);
    let mut service = with_spec(view, old, spec, status, now);
    let login = match is_for_old {
        true => &mut service.previous_registry_auth,
        false => &mut service.registry_auth,
    };
    // The cluster's login replaces one that came with an earlier request.
    *login = registry_auth.or(match stored {
        Some(_) => None,
        None => login.take(),
    });
    // A large service can be changed, and not rolled back, rather than neither.
    if !size_limits::holds(&service) {
        service.previous_spec = None;
        service.previous_registry_auth = None;
    }
    let mut transaction = Transaction::new();
    transaction.update(service);
    Ok(transaction)
}

/// A service with another spec, which has been checked. `status` is that of the update which may begin by this.
pub fn with_spec(
    view: &View,
    old: &Service,
    spec: ServiceSpec,
    status: Option<UpdateStatus>,
    now: Timestamp,
) -> Service {
    let mut service = old.clone();
    service.meta.updated_at = now;
    let replaces = touches_tasks(&old.spec, &spec);
    if replaces && spec.is_job() {
        run_again(&mut service, &spec, now);
    }
    let state = old.update_status.as_ref().map(|status| status.state);
    let is_paused = matches!(state, Some(UpdateState::Paused | UpdateState::RollbackPaused));
    // As in Docker's manual, `docker service update` restarts a paused update. A scaling does not: that would take another task that runs.
    let begins = replaces || is_paused && spec.mode == old.spec.mode;
    if begins {
        service.spec_version = Some(Version {
            index: view.index() + 1,
        });
    }
    // An update goes on while the service is scaled, and scaled back. How an earlier one ended is over (as in swarmkit): the docker
    // command would take it for the end of what it just asked for, and not wait for a scaling.
    let is_over = matches!(
        state,
        None | Some(UpdateState::Completed | UpdateState::RollbackCompleted)
    );
    if begins || is_over {
        service.update_status = status;
    }
    // As in Docker's manual, a rollback undoes the last update, be it a scaling. So going back once more is going forth.
    if !is_repeated(old, &spec) {
        service.switch_registry_auth(&spec);
        service.previous_spec = Some(service.spec);
    }
    service.endpoint = keep_chosen(endpoint(&spec), &old.endpoint);
    service.spec = spec;
    service
}

/// True if an update changes nothing, such as a `docker stack deploy` that is repeated while the first one fails: a rollback then undoes the last
/// update that changed something. False if that would move tasks to other boards: `bramble volume move` updates a service twice to prevent it.
fn is_repeated(old: &Service, spec: &ServiceSpec) -> bool {
    let previous = old.previous_spec.as_ref();
    *spec == old.spec && previous.is_some_and(|previous| constraints(previous) == constraints(spec))
}

fn constraints(spec: &ServiceSpec) -> Option<&[String]> {
    spec.task_template.placement.as_ref()?.constraints.as_deref()
}

/// The spec that a rollback goes back to, and the status that it begins with.
///
/// # Errors
/// [`Error::precondition`] if the service has never had another spec.
pub fn previous(service: &Service, now: Timestamp) -> Result<(ServiceSpec, Option<UpdateStatus>), Error> {
    let spec = service.previous_spec.clone().ok_or_else(|| {
        Error::precondition(format!(
            "service {} does not have a previous spec",
            service.spec.name
        ))
    })?;
    let status = UpdateStatus {
        state: UpdateState::RollbackStarted,
        started_at: Some(now),
        completed_at: None,
        message: "manually requested rollback".to_owned(),
        reason: None,
    };
    // A job runs again: there is no rolling update that could come to an end.
    Ok((spec, (!service.spec.is_job()).then_some(status)))
}

/// A leader of an earlier release would run the tasks on a network of their own.
fn may_share_network(view: &View, spec: &ServiceSpec) -> Result<(), Error> {
    match spec::LabelOptions::checked(&spec.labels).network_of {
        Some(_) => {
            crate::releases::all_read(view, state::Format::Apps, "services in another service's network")
        }
        None => Ok(()),
    }
}

/// Refuses another name or mode: a service keeps both.
fn keeps_identity(old: &ServiceSpec, new: &ServiceSpec) -> Result<(), Error> {
    if new.name != old.name {
        return Err(Error::Unimplemented("renaming services is not supported".into()));
    }
    if kind(new) != kind(old) {
        return Err(Error::Unimplemented("service mode change is not allowed".into()));
    }
    Ok(())
}

/// Begins the next iteration of a job, which gets the spec `new`.
fn run_again(service: &mut Service, new: &ServiceSpec, now: Timestamp) {
    // One with a schedule waits for its time, unless a person wants it to run.
    let forced = new.task_template.force_update != service.spec.task_template.force_update;
    let job = service.job_status.get_or_insert_default();
    job.job_iteration.index += 1;
    job.last_execution = (forced || !is_timed(new)).then_some(now);
}

/// A service goes; the plan ends its tasks.
///
/// # Errors
/// [`Error::NotFound`].
pub fn remove(view: &View, id: &ServiceId) -> Result<Transaction, Error> {
    let service = view
        .service(id)
        .ok_or_else(|| Error::not_found(format!("service {id}")))?;
    let mut transaction = Transaction::new();
    transaction.remove((**service).clone());
    Ok(transaction)
}

/// Checks that all that the spec refers to is there.
fn exists(view: &View, spec: &mut ServiceSpec) -> Result<(), Error> {
    networks::resolve(view, spec)?;
    match &spec.task_template.container_spec {
        Some(container) => secrets_configs::exist(view, container),
        None => Ok(()),
    }
}

/// Services that wait for each other would wait for ever.
fn waits_for_itself(view: &View, spec: &ServiceSpec) -> Result<(), Error> {
    if LabelOptions::checked(&spec.labels).depends_on.is_empty() {
        return Ok(());
    }
    let others: Vec<&ServiceSpec> = view.services().map(|service| &service.spec).collect();
    plan::dependency_cycle(&others, spec).map_or(Ok(()), |dependency_cycle| {
        let dependency_cycle = dependency_cycle.join(" waits for ");
        Err(Error::invalid(format!(
            "label bramble.depends_on: {dependency_cycle}: none of them would ever start"
        )))
    })
}

/// True for a job that runs at given times.
fn is_timed(spec: &ServiceSpec) -> bool {
    LabelOptions::checked(&spec.labels).schedule.is_some()
}

/// Numbers that Docker's engine fills in before it keeps a spec; the docker command relies on them.
fn fill_in(spec: &mut ServiceSpec) {
    if let Some(replicated) = &mut spec.mode.replicated {
        replicated.replicas.get_or_insert(1);
    }
    if let Some(job) = &mut spec.mode.replicated_job {
        let concurrent = *job.max_concurrent.get_or_insert(1);
        job.total_completions.get_or_insert(concurrent);
    }
}

/// Keeps the stored policy if a client sends it back with the defaults that the API shows. The review and rollbacks compare whole specs.
fn keep_restart_policy(spec: &mut ServiceSpec, old: &ServiceSpec) {
    let stored = &old.task_template.restart_policy;
    if spec.task_template.restart_policy == stored.clone().map(model::RestartPolicy::with_defaults) {
        spec.task_template.restart_policy.clone_from(stored);
    }
}

fn kind(spec: &ServiceSpec) -> [bool; 4] {
    let mode = &spec.mode;
    [
        mode.replicated.is_some(),
        mode.global.is_some(),
        mode.replicated_job.is_some(),
        mode.global_job.is_some(),
    ]
}

fn endpoint(spec: &ServiceSpec) -> Endpoint {
    let wanted = spec.endpoint_spec.clone().unwrap_or_default();
    let asked = wanted.ports.iter().flatten();
    let ports: Vec<PortConfig> = asked.map(PortConfig::with_defaults).collect();
    Endpoint {
        spec: wanted,
        ports: Some(ports).filter(|ports| !ports.is_empty()),
        virtual_ips: None,
    }
}

/// A port or an address that the allocator chose stays when the service is updated.
fn keep_chosen(mut new: Endpoint, old: &Endpoint) -> Endpoint {
    new.virtual_ips.clone_from(&old.virtual_ips);
    for port in new
        .ports
        .iter_mut()
        .flatten()
        .filter(|port| port.published_port.unwrap_or(0) == 0)
    {
        let mut same_mode = old
            .ports
            .iter()
            .flatten()
            .filter(|old| old.publish_mode == port.publish_mode);
        let kept = same_mode.find_map(|old| old.published_for(port));
        port.published_port = kept.or(port.published_port);
    }
    new
}

#[cfg(test)]
#[path = "services_tests.rs"]
mod tests;

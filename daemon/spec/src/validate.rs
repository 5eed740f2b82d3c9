//! Validation of a service's spec: it must be well-formed, and supported by this release.
//!
//! Everything in a spec takes effect or is rejected with an explanation.

mod container_spec;
mod file_references;
mod mounts;

use crate::{Constraint, LabelOptions};
use model::errdefs::{Error, Reason};
use model::{
    ContainerSpec, EndpointMode, EndpointSpec, Placement, PortConfig, ResourceRequirements, RestartPolicy,
    ServiceSpec, TaskSpec, UpdateConfig,
};
use std::collections::BTreeSet;

/// The number of TCP and UDP ports. Responses list every port, so ranges must not expand without bound.
const MAX_PORTS: usize = 2 << 16;
/// Ports without a published number: free numbers are chosen from 30000 to 60999, in mode `host` from 32768 on.
const MAX_OPEN_PORTS: usize = 28_000;
/// Swarm's limit of a service's name: what a DNS label holds.
const NAME_LENGTH: usize = 63;
/// Docker does not limit network names; this is the maximum length of a file name.
const NETWORK_NAME_LENGTH: usize = 255;

/// The minimum nano-CPUs and memory bytes that may be requested (swarmkit's limits).
const MIN_NANO_CPUS: i64 = 1_000_000;
const MIN_MEMORY: i64 = 4 << 20;

/// Checks a spec whose name has been filled in.
///
/// # Errors
/// [`Error::Invalid`] or [`Error::Unimplemented`], with what is wrong.
pub fn service(spec: &ServiceSpec) -> Result<(), Error> {
    let mut ports = spec
        .endpoint_spec
        .iter()
        .flat_map(|endpoint| endpoint.ports.iter().flatten());
    let mut networks = spec.networks().iter();
    if ports.any(|port| port.host_ip.is_some()) || networks.any(|config| config.endpoint.is_some()) {
        return Err(Error::invalid(
            "host addresses of ports and endpoint settings are only supported for standalone containers",
        ));
    }
    name(&spec.name).map_err(|error| error.because(Reason::InvalidName))?;
    checked(spec, container_spec::container)
}

/// Checks the spec of a standalone container, whose name has been filled in.
///
/// # Errors
/// As for [`service`].
pub fn standalone(spec: &ServiceSpec) -> Result<(), Error> {
    container_name(&spec.name)?;
    checked(spec, container_spec::literal)
}

fn checked(spec: &ServiceSpec, container: impl Fn(&ContainerSpec) -> Result<(), Error>) -> Result<(), Error> {
    mode(spec)?;
    LabelOptions::of_service(spec).map_err(|error| Error::invalid(error.to_string()))?;
    task(&spec.task_template, container)?;
    if let Some(container) = &spec.task_template.container_spec {
        crate::BackupChoice::of(container).map_err(Error::Invalid)?;
    }
    for config in [&spec.update_config, &spec.rollback_config].into_iter().flatten() {
        update(config)?;
    }
    if let Some(endpoint) = &spec.endpoint_spec {
        ports(endpoint)?;
    }
    Ok(())
}

/// Letters, digits, `-`, `_` and inner dots, as swarmkit has it (its own made-up names hold `_`).
///
/// # Errors
/// [`Error::Invalid`], with what is wrong.
pub fn name(name: &str) -> Result<(), Error> {
    let edge = |c: char| c.is_ascii_alphanumeric();
    let inner = |c: char| edge(c) || "-_.".contains(c);
    if name.is_empty() {
        return Err(Error::invalid("meta: name must be provided"));
    }
    if name.len() > NAME_LENGTH {
        return Err(Error::invalid(format!(
            "name must be {NAME_LENGTH} characters or fewer"
        )));
    }
    if !name.chars().all(inner) || !name.starts_with(edge) || !name.ends_with(edge) {
        return Err(Error::invalid("name must be valid as a DNS name component"));
    }
    Ok(())
}

/// Docker's rule for networks of a board's own drivers: nearly everything. Compose makes their names of a project's and a network's.
///
/// # Errors
/// [`Error::Invalid`], with what is wrong.
pub fn network_name(name: &str) -> Result<(), Error> {
    match name.trim().is_empty() || name.contains(char::is_control) || name.len() > NETWORK_NAME_LENGTH {
        true => Err(Error::invalid(format!("invalid name: {name:?}"))),
        false => Ok(()),
    }
}

/// Docker's rule for container names, which is more lenient: Compose prefixes an ID to a name while it recreates a container.
///
/// # Errors
/// [`Error::Invalid`], with what is wrong.
pub fn container_name(name: &str) -> Result<(), Error> {
    let fits = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let begins = name.starts_with(|c: char| c.is_ascii_alphanumeric());
    match begins && name.chars().all(fits) && name.len() <= model::CONTAINER_NAME_LENGTH {
        true => Ok(()),
        false => Err(Error::invalid(format!("Invalid container name ({name})"))),
    }
}

fn mode(spec: &ServiceSpec) -> Result<(), Error> {
    let mode = &spec.mode;
    let given = [
        mode.replicated.is_some(),
        mode.global.is_some(),
        mode.replicated_job.is_some(),
        mode.global_job.is_some(),
    ];
    match given.iter().filter(|given| **given).count() {
        0 => {
            return Err(Error::invalid(
                "Unrecognized service mode: expected replicated, global or a job",
            ));
        }
        1 => {}
        _ => return Err(Error::invalid("must specify only one service mode")),
    }
    if spec.is_job() && (spec.update_config.is_some() || spec.rollback_config.is_some()) {
        return Err(Error::invalid(
            "job-mode services cannot have update or rollback config",
        ));
    }
    let too_many = |count: Option<u64>| count.is_some_and(|count| count > 100_000);
    let job = mode.replicated_job.unwrap_or_default();
    if too_many(spec.replicas()) || too_many(job.max_concurrent) || too_many(job.total_completions) {
        return Err(Error::invalid("a service can have at most 100000 tasks"));
    }
    Ok(())
}

fn task(spec: &TaskSpec, container: impl Fn(&ContainerSpec) -> Result<(), Error>) -> Result<(), Error> {
    if spec.plugin_spec.is_some() || spec.network_attachment_spec.is_some() {
        return Err(Error::Unimplemented(
            "only container tasks are supported: provide a ContainerSpec".into(),
        ));
    }
    if spec
        .runtime
        .as_deref()
        .is_some_and(|runtime| !matches!(runtime, "" | "container"))
    {
        return Err(Error::Unimplemented(
            "only the runtime 'container' is supported".into(),
        ));
    }
    let Some(container_spec) = &spec.container_spec else {
        return Err(Error::invalid(
            "TaskSpec: missing runtime: a ContainerSpec is required",
        ));
    };
    container(container_spec)?;
    spec.resources.as_ref().map_or(Ok(()), resources)?;
    spec.restart_policy.as_ref().map_or(Ok(()), restart)?;
    spec.placement.as_ref().map_or(Ok(()), placement)
}

fn resources(resources: &ResourceRequirements) -> Result<(), Error> {
    let limits = resources.limits.clone().unwrap_or_default();
    let kept = resources.reservations.clone().unwrap_or_default();
    for cpus in [limits.nano_cpus, kept.nano_cpus].into_iter().flatten() {
        if cpus != 0 && cpus < MIN_NANO_CPUS {
            return Err(Error::invalid(format!(
                "invalid cpu value {}: Must be at least 0.001",
                cpus as f64 / 1e9
            )));
        }
    }
    for memory in [limits.memory_bytes, kept.memory_bytes].into_iter().flatten() {
        if memory != 0 && memory < MIN_MEMORY {
            return Err(Error::invalid(format!(
                "invalid memory value {memory}: Must be at least 4MiB"
            )));
        }
    }
    if limits.pids.is_some_and(|pids| pids < -1) {
        return Err(Error::invalid(
            "invalid pids limit: must be positive, or -1 for none",
        ));
    }
    container_spec::swap(resources)
}

fn restart(policy: &RestartPolicy) -> Result<(), Error> {
    if policy.delay.is_some_and(|delay| delay < 0) {
        return Err(Error::invalid("TaskSpec: restart-delay cannot be negative"));
    }
    if policy.window.is_some_and(|window| window < 0) {
        return Err(Error::invalid("TaskSpec: restart-window cannot be negative"));
    }
    Ok(())
}

fn placement(placement: &Placement) -> Result<(), Error> {
    for text in placement.constraints.iter().flatten() {
        Constraint::parse(text).map_err(|error| Error::invalid(error.to_string()))?;
    }
    Ok(())
}

fn update(config: &UpdateConfig) -> Result<(), Error> {
    if config.delay.is_some_and(|delay| delay < 0) {
        return Err(Error::invalid("TaskSpec: update-delay cannot be negative"));
    }
    if config.monitor.is_some_and(|monitor| monitor < 0) {
        return Err(Error::invalid("TaskSpec: update-monitor cannot be negative"));
    }
    if !(0.0..=1.0).contains(&config.max_failure_ratio.0) {
        return Err(Error::invalid(
            "TaskSpec: update-maxfailureratio cannot be less than 0 or bigger than 1",
        ));
    }
    Ok(())
}

fn ranges(ports: &[PortConfig]) -> Result<(), Error> {
    let count = |port: &PortConfig| usize::from(port.following) + 1;
    if ports.iter().map(count).sum::<usize>() > MAX_PORTS {
        return Err(Error::invalid(format!(
            "EndpointSpec: at most {MAX_PORTS} ports can be published"
        )));
    }
    let first = |port: &PortConfig| port.target_port.max(port.published().unwrap_or_default());
    if ports
        .iter()
        .any(|port| first(port).checked_add(port.following).is_none())
    {
        return Err(Error::invalid(
            "EndpointSpec: a port range extends beyond port 65535",
        ));
    }
    let open: usize = ports
        .iter()
        .filter(|port| port.published().is_none())
        .map(count)
        .sum();
    if open > MAX_OPEN_PORTS {
        return Err(Error::invalid(format!(
            "EndpointSpec: at most {MAX_OPEN_PORTS} ports can be assigned dynamically, not {open}: specify the published ports"
        )));
    }
    Ok(())
}

/// Checks the ports that an endpoint publishes.
///
/// # Errors
/// [`Error::Invalid`], with what is wrong.
pub fn ports(endpoint: &EndpointSpec) -> Result<(), Error> {
    ranges(endpoint.ports.as_deref().unwrap_or_default())?;
    let mut seen = BTreeSet::new();
    for port in endpoint.ports.iter().flatten().flat_map(PortConfig::unfolded) {
        if port.target_port == 0 {
            return Err(Error::invalid("EndpointSpec: target port must be 1 to 65535"));
        }
        if endpoint.mode == Some(EndpointMode::Dnsrr) && port.is_of_mesh() {
            return Err(Error::invalid(
                "EndpointSpec: port published with ingress mode can't be used with dnsrr mode",
            ));
        }
        let published = port.published_port.unwrap_or_default();
        let number = (port.protocol.unwrap_or_default(), published, port.host_ip);
        if published != 0 && !seen.insert(number) {
            return Err(Error::invalid("EndpointSpec: duplicate published ports provided"));
        }
    }
    Ok(())
}

/// The error for an invalid container spec, with swarmkit's prefix.
pub fn invalid_container(text: impl std::fmt::Display) -> Error {
    Error::Invalid(format!("ContainerSpec: {text}"))
}

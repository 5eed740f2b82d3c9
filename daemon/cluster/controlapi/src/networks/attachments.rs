//! Networks that the tasks of services are attached to.

use model::errdefs::Error;
use model::{Network, NetworkAttachmentConfig, ServiceSpec};
use state::View;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The longest DNS name.
const ALIAS_LENGTH: usize = 253;

/// Replaces the network names in a service's spec with IDs, as Docker's engine does, and checks that its tasks can attach to them.
///
/// # Errors
/// [`Error`], in Docker's words where it has some.
pub fn resolve(view: &View, spec: &mut ServiceSpec) -> Result<(), Error> {
    let publishes = publishes(spec);
    // A newly founded cluster gets its ingress network in a moment.
    if publishes
        && view.cluster().is_some_and(|cluster| cluster.mesh_by_hand)
        && !view.networks().any(|network| network.is_ingress())
    {
        return Err(Error::precondition(
            "service needs ingress network, but no ingress network is present: create one (docker network create --driver \
             overlay --ingress ingress)",
        ));
    }
    for networks in [&mut spec.task_template.networks, &mut spec.networks] {
        let networks = networks.as_deref_mut().unwrap_or_default();
        let mut seen = BTreeSet::new();
        for network in networks.iter_mut() {
            attachment(view, network)?;
            if !seen.insert(network.target().to_owned()) {
                return Err(Error::invalid(format!(
                    "network {} is specified twice",
                    network.target()
                )));
            }
        }
        if seen.contains("host") && seen.len() > 1 {
            return Err(Error::invalid(
                "a task on the host network can't be attached to other networks",
            ));
        }
        if seen.contains("host") && publishes {
            return Err(Error::invalid(
                "EndpointSpec: a service on the host network can't publish ports with ingress mode: use mode=host",
            ));
        }
    }
    Ok(())
}

/// Services can't have addresses on the LAN; Docker's words.
///
/// # Errors
/// [`Error::Invalid`]
pub(crate) fn for_services(view: &View, spec: &ServiceSpec) -> Result<(), Error> {
    let mut networks = spec
        .networks()
        .iter()
        .filter_map(|config| view.network(&config.target().into()));
    match networks.find(|network| network.lan().is_some()) {
        Some(network) => Err(Error::invalid(format!(
            "network {} cannot be used with services. Only networks scoped to the swarm can be used, such as those created \
             with the overlay driver.",
            network.spec.name
        ))),
        None => Ok(()),
    }
}

pub(super) fn attachment(view: &View, config: &mut NetworkAttachmentConfig) -> Result<(), Error> {
    for alias in config.aliases.iter().flatten() {
        let fits = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        if alias.is_empty() || alias.len() > ALIAS_LENGTH || !alias.chars().all(fits) {
            return Err(Error::invalid(format!(
                "network alias {alias:?} must be valid as a DNS name"
            )));
        }
    }
    match config.target() {
        "" => return Err(Error::invalid("TaskSpec: network attachment without a name")),
        "bridge" | "host" => return Ok(()),
        // Only standalone containers have such settings.
        "none" if config.endpoint.is_some() => return Ok(()),
        _ if config.endpoint.is_some() && config.container().is_some() => return Ok(()),
        "none" => {
            return Err(Error::invalid(
                "network none cannot be used with services. Only networks scoped to the swarm can be used, such as \
                 those created with the overlay driver.",
            ));
        }
        _ => {}
    }
    let network = find(view, config.target())
        .ok_or_else(|| Error::not_found(format!("network {}", config.target())))?;
    if network.is_ingress() {
        return Err(Error::invalid(format!(
            "Service cannot be explicitly attached to the ingress network {:?}",
            network.spec.name
        )));
    }
    if network.is_config_only() {
        return Err(Error::Forbidden(
            "cannot create endpoint on configuration-only network".to_owned(),
        ));
    }
    if let Some(address) = config.ipv4_address() {
        own_address(network, address)?;
    }
    config.target = Some(network.id.to_string());
    Ok(())
}

/// Docker's rules and words for an address that a container asks for.
fn own_address(network: &Network, address: Ipv4Addr) -> Result<(), Error> {
    let why = match network.asked().and_then(|asked| asked.subnet.as_ref()) {
        None => "user specified IP address is supported only when connecting to networks with user configured subnets"
            .to_owned(),
        Some(_) if network.subnet().is_some_and(|subnet| !subnet.contains(address)) => {
            format!("no configured subnet contains IP address {address}")
        }
        Some(_) => return Ok(()),
    };
    Err(Error::invalid(format!(
        "invalid config for network {}: invalid endpoint settings:\n{why}",
        network.spec.name
    )))
}

/// Finds a network by ID, name or unique ID prefix.
fn find<'a>(view: &'a View, wanted: &str) -> Option<&'a Network> {
    let by_id = view.network(&wanted.into());
    let by_name = || view.networks().find(|network| network.spec.name == wanted);
    let by_beginning = || {
        let mut fitting = view
            .networks()
            .filter(|network| network.id.as_str().starts_with(wanted));
        fitting.next().filter(|_| fitting.next().is_none())
    };
    by_id
        .or_else(by_name)
        .or_else(by_beginning)
        .map(|network| &**network)
}

/// True if a service needs the routing mesh.
pub(super) fn publishes(spec: &ServiceSpec) -> bool {
    spec::needs_ingress(&spec.labels, spec.ports())
}

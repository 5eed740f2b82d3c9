//! Creation and removal of networks. The planner allocates their subnets, VXLAN IDs and addresses.

mod attachments;
mod driver;
mod ports;

pub(crate) use attachments::for_services;
pub use attachments::resolve;
pub use ports::ports;

use crate::{standalone, subnets};
use attachments::publishes;
use driver::{driver, encryption};
use model::errdefs::Error;
use model::{
    Cluster, Meta, Network, NetworkAttachmentConfig, NetworkId, NetworkSpec, PREDEFINED, TaskState, Timestamp,
};
use spec::validate;
use state::{Transaction, View};

/// Creates a network with this ID. A no-op if it exists: an earlier leader created it but could not reply.
///
/// # Errors
/// [`Error`] if the spec can't be right, its name or its subnet is taken, or the cluster's pools are used up.
pub fn create(view: &View, id: &NetworkId, spec: NetworkSpec, now: Timestamp) -> Result<Transaction, Error> {
    if view.network(id).is_some() {
        return Ok(Transaction::new());
    }
    if view.networks().any(|other| other.spec.name == spec.name) || PREDEFINED.contains(&spec.name.as_str()) {
        return Err(Error::exists(format!("network {} already exists", spec.name)));
    }
    let network = Network {
        id: id.clone(),
        meta: Meta::new(now),
        spec,
        ..Network::default()
    };
    // A configuration-only network is validated with the networks that use it.
    let is_config_only = network.is_config_only();
    if !is_config_only {
        driver(network.spec.driver_configuration.as_ref())?;
    }
    match network.is_of_board() {
        true => validate::network_name(&network.spec.name)?,
        false => validate::name(&network.spec.name)?,
    }
    if network.is_ingress() {
        mesh(view, &network)?;
    }
    if network.is_encrypted() && !is_config_only {
        encryption(view, &network.spec.name)?;
    }
    match network.lan() {
        _ if is_config_only => {}
        Some(_) => subnets::on_lan(view, &network)?,
        None => subnets::check(view, &network)?,
    }
    let mut transaction = Transaction::new();
    transaction.create(network);
    Ok(transaction)
}

/// Validates an ingress network, of which there can be only one.
fn mesh(view: &View, network: &Network) -> Result<(), Error> {
    if let Some(other) = view.networks().find(|other| other.is_ingress()) {
        return Err(Error::exists(format!(
            "ingress network ({}) is already present",
            other.id
        )));
    }
    if network.spec.attachable == Some(true) {
        return Err(Error::invalid("ingress network cannot be attachable"));
    }
    let refused = [
        (network.is_encrypted(), "--opt encrypted"),
        (network.has_ipv6(), "--ipv6"),
        (network.spec.internal == Some(true), "--internal"),
    ];
    match refused.into_iter().find(|(asked, _)| *asked) {
        Some((_, option)) => Err(Error::Unimplemented(format!(
            "an ingress network does not support {option}: it only carries published ports, which answer by IPv4 and IPv6 anyway"
        ))),
        None => Ok(()),
    }
}

/// Removes a network that no service is in. That of the routing mesh is made again only by users.
///
/// Standalone containers are taken out of it. Only their boards know whether they run, so the caller checks that first. If they are too many
/// for one transaction, the network is still there after it, and the caller repeats this.
///
/// # Errors
/// [`Error`]
pub fn remove(view: &View, id: &NetworkId) -> Result<Transaction, Error> {
    let network = view
        .network(id)
        .ok_or_else(|| Error::not_found(format!("network {id}")))?;
    let publisher = view
        .services()
        .find(|service| network.is_ingress() && publishes(&service.spec));
    if let Some(service) = publisher {
        return Err(Error::precondition(format!(
            "ingress network cannot be removed because service {} depends on it",
            service.id
        )));
    }
    let name = &network.spec.name;
    let is_made_from_it = |other: &Network| other.spec.config_from.as_ref() == Some(name);
    if network.is_config_only() && view.networks().any(|other| is_made_from_it(other)) {
        return Err(Error::Forbidden(format!(
            "configuration network {name:?} is in use"
        )));
    }
    if let Some(user) = user(view, id) {
        return Err(Error::precondition(format!("network {id} is in use by {user}")));
    }
    let mut transaction = Transaction::new();
    if !standalone::lose_network(view, network, &mut transaction) {
        return Ok(transaction);
    }
    transaction.remove((**network).clone());
    if let Some(cluster) = view.cluster().filter(|_| network.is_ingress()) {
        transaction.update(Cluster {
            mesh_by_hand: true,
            ..(**cluster).clone()
        });
    }
    Ok(transaction)
}

/// The service or task that uses a network, in Swarm's wording. Tasks that are stopping don't count.
fn user(view: &View, id: &NetworkId) -> Option<String> {
    let names =
        |networks: &[NetworkAttachmentConfig]| networks.iter().any(|network| network.target() == id.as_str());
    let mut services = view.services().filter(|service| service.standalone.is_none());
    let service = services.find(|service| names(service.spec.networks()));
    let task = || {
        view.tasks()
            .filter(|task| task.desired_state <= TaskState::Running && !task.is_standalone())
            // All tasks of a removed service are stopping, and `docker stack rm` removes the network at the same moment.
            .filter(|task| view.service(&task.service_id).is_some())
            .find(|task| task.held().iter().any(|held| held.network.id == *id))
    };
    service
        .map(|service| format!("service {}", service.id))
        .or_else(|| task().map(|task| format!("task {}", task.id)))
}

#[cfg(test)]
mod tests;

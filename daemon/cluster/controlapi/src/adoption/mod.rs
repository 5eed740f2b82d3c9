//! Adoption: the standalone containers and networks that a board had before joining become the cluster's, unchanged on the board. The
//! same applies to those of a member that the store is too old to list: see `kept.rs`.
//!
//! IDs are preserved, so that containers keep running and the request is idempotent. A conflicting name gets the board's name appended,
//! and a conflicting subnet is replaced.

mod check;
mod kept;
mod rename;

use crate::{standalone, subnets};
use check::{check, with_free_subnets};
use model::errdefs::Error;
use model::{Network, NetworkId, NodeId, PREDEFINED, Service, Task, Timestamp};
use rename::{free_name, moved, rename};
use state::{Transaction, View};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// Containers are committed in batches of about this many bytes.
const PART: usize = 512 << 10;

/// The containers and networks of a board that joins, or those that a member keeps.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct JoiningBoard {
    /// Networks that its user made.
    pub networks: Vec<Network>,
    /// Standalone containers, each with its task.
    pub containers: Vec<(Service, Task)>,
    /// The board's own addresses in its networks.
    pub places: BTreeMap<NetworkId, Ipv4Addr>,
    /// True if the board is a member, and the store is too old to list these.
    pub is_member: bool,
}

impl JoiningBoard {
    /// True if the board's containers and networks are still the same.
    pub fn is_still(&self, view: &View) -> bool {
        let containers = self.containers.iter().map(|(service, _)| service);
        let same = |service: &Service| {
            let now = view.service(&service.id);
            now.is_some_and(|now| now.meta.version == service.meta.version)
        };
        let own = view.networks().filter(|network| !network.is_ingress());
        view.services().count() == self.containers.len()
            && containers.into_iter().all(same)
            && own
                .map(|network| &network.id)
                .eq(self.networks.iter().map(|network| &network.id))
    }

    /// The same in parts, each with all networks: containers that are committed together.
    pub fn parts(&self) -> Vec<Self> {
        let empty = || Self {
            containers: Vec::new(),
            ..self.clone()
        };
        let (mut parts, mut part, mut size) = (Vec::new(), empty(), 0);
        for container in &self.containers {
            let more = state::size(container);
            if size > 0 && size + more > PART {
                size = 0;
                parts.push(std::mem::replace(&mut part, empty()));
            }
            size += more;
            part.containers.push(container.clone());
        }
        parts.push(part);
        parts
    }
}

/// The transaction that adopts them, without those that were adopted before.
///
/// # Errors
/// [`Error`] if one of them can't be in this cluster.
pub fn adopt(view: &View, me: &NodeId, board: &JoiningBoard, now: Timestamp) -> Result<Transaction, Error> {
    let node = crate::nodes::find(view, me)?;
    let hostname = node.description.hostname.as_str();
    let mut transaction = Transaction::new();
    let mut taken = subnets::taken(view);
    // By id, the names that the board's networks have here.
    let mut own = BTreeMap::new();
    let mut names: BTreeSet<String> = view.networks().map(|network| network.spec.name.clone()).collect();
    names.extend(PREDEFINED.map(str::to_owned));
    for network in &board.networks {
        if let Some(known) = view.network(&network.id) {
            let same = (known.vni(), known.meta.created_at) == (network.vni(), network.meta.created_at);
            if !same {
                return Err(Error::Conflict(format!(
                    "the swarm has a different network with the ID {}",
                    network.id
                )));
            }
            own.insert(network.id.clone(), known.spec.name.clone());
            continue;
        }
        let mut network = with_free_subnets(view, &taken, network, board.is_member)?;
        network.spec.name = free_name(&network.spec.name, hostname, |name| names.contains(name));
        names.insert(network.spec.name.clone());
        own.insert(network.id.clone(), network.spec.name.clone());
        taken.add_network(&network);
        transaction.create(network);
    }
    let mut placed = (**node).clone();
    for (network, address) in board
        .places
        .iter()
        .filter(|(network, _)| own.contains_key(*network))
    {
        placed.places.entry(network.clone()).or_insert(*address);
    }
    if placed.places != node.places {
        transaction.update(placed);
    }
    let mut names: BTreeMap<&str, &str> = BTreeMap::new();
    names.extend(
        view.services()
            .map(|service| (service.spec.name.as_str(), service.id.as_str())),
    );
    let mut given = BTreeSet::new();
    for (service, task) in &board.containers {
        let holder = standalone::task(view, &service.id).and_then(|task| task.node_id.as_ref());
        if holder == Some(me) {
            continue;
        }
        check(view, node, &own, service, task, board.is_member)?;
        let is_taken = |name: &str| {
            let other = names.get(name).is_some_and(|other| *other != service.id.as_str());
            other || given.contains(name)
        };
        let name = free_name(&service.spec.name, hostname, is_taken);
        given.insert(name.clone());
        let (mut service, mut task) = moved(service, task, me, &own);
        if board.is_member {
            kept::leave_taken_addresses(view, &mut task);
        }
        if service.spec.name != name {
            let other = names.get(service.spec.name.as_str());
            let other = other.and_then(|id| view.service(&(*id).into()));
            rename(&mut service, name, other.map(|other| &**other));
        }
        service.meta.updated_at = now;
        match view.service(&service.id) {
            Some(known) => {
                service.meta.version = known.meta.version;
                transaction.update(service);
            }
            None => drop(transaction.create(service)),
        }
        match view.task(&task.id) {
            Some(known) => {
                task.meta.version = known.meta.version;
                transaction.update(task);
            }
            None => drop(transaction.create(task)),
        }
    }
    Ok(transaction)
}

#[cfg(test)]
mod tests;

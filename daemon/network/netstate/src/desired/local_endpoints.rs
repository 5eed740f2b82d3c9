//! Endpoints in overlay networks that are on this board, and the networks that they are in.

use std::{collections::BTreeSet, net::Ipv4Addr};

use exec::SandboxOptions;
use model::network_map::{NetworkMap, Overlay};
use model::{Subnet, TaskId};
use serde::{Deserialize, Serialize};

use super::{Attachment, DesiredState, Scope};
use crate::{Error, overlay::endpoint_link_name};

/// A task's place in an overlay network, as the kernel knows it: the network by its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalEndpoint {
    /// The network.
    pub vni: u32,
    /// The task's address in it.
    pub address: Ipv4Addr,
    /// Length of the subnet's prefix, in bits.
    pub prefix: u8,
}

impl LocalEndpoint {
    /// True if an address is in its network.
    pub fn shares_with(&self, address: Ipv4Addr) -> bool {
        Subnet::around(self.address, self.prefix).contains(address)
    }
}

impl Attachment {
    /// The names of the board's ends of its endpoints' links.
    pub fn endpoint_links(&self) -> impl Iterator<Item = String> {
        self.local_endpoints
            .iter()
            .map(|local_endpoint| endpoint_link_name(local_endpoint.vni, local_endpoint.address))
    }
}

impl DesiredState {
    /// The managers' network map, and networks that are no longer in it but that tasks here are still in.
    pub fn network_map(&self) -> &NetworkMap {
        &self.network_map
    }

    /// The addresses of all tasks in the network map, and of the endpoints on this board.
    pub fn addresses(&self) -> BTreeSet<Ipv4Addr> {
        let endpoints = self.network_map.networks.iter().flat_map(|one| &one.endpoints);
        let local_endpoints = self
            .remaining()
            .flat_map(|attachment| &attachment.local_endpoints);
        let connected = local_endpoints.map(|local_endpoint| local_endpoint.address);
        endpoints.map(|one| one.address).chain(connected).collect()
    }

    /// The addresses of tasks that take no new calls while others of their service do.
    pub fn draining(&self) -> BTreeSet<Ipv4Addr> {
        let mut draining = BTreeSet::new();
        for overlay in &self.network_map.networks {
            let (taking, others): (Vec<_>, Vec<_>) =
                overlay.endpoints.iter().partition(|one| one.accepts_connections);
            let served: BTreeSet<_> = taking.into_iter().map(|one| &one.service).collect();
            let replaced = others.into_iter().filter(|one| served.contains(&one.service));
            draining.extend(replaced.map(|one| one.address));
        }
        draining
    }

    /// The network of a number.
    pub fn overlay(&self, vni: u32) -> Option<&Overlay> {
        self.network_map
            .networks
            .iter()
            .find(|overlay| overlay.vni == vni)
    }

    /// True if the board has a route to a network.
    pub fn is_routed(&self, overlay: &Overlay) -> bool {
        !self.unrouted.contains(&overlay.vni)
    }

    /// Leaves the addresses of these networks to the board's LAN, and only theirs. True if that is a change.
    pub fn set_unrouted(&mut self, networks: BTreeSet<u32>) -> bool {
        let changed = self.unrouted != networks;
        self.unrouted = networks;
        changed
    }

    /// Takes in a new network map, and returns what the map concerns.
    pub fn apply(&mut self, network_map: &NetworkMap) -> Scope {
        let connected = self.networks_in_use();
        let before = std::mem::replace(&mut self.network_map, network_map.clone());
        let remains = |old: &Overlay| {
            let same = |new: &Overlay| new.id == old.id || new.vni == old.vni;
            network_map.networks.iter().any(same)
        };
        let lingering = before
            .networks
            .iter()
            .filter(|old| connected.contains(&old.vni) && !remains(old));
        self.lingering.clear();
        for overlay in lingering {
            self.lingering.insert(overlay.vni);
            self.network_map.networks.push(overlay.clone());
        }
        let mut scope = Scope::between(&before, &self.network_map);
        for (id, attachment) in &mut self.attachments {
            for local_endpoint in &mut attachment.local_endpoints {
                let now = renumbered(&self.network_map, id, *local_endpoint);
                if std::mem::replace(local_endpoint, now) != now {
                    scope = Scope::Whole;
                }
            }
            attachment.internal_only = !attachment.in_bridge
                && internal_only(
                    &self.network_map,
                    &attachment.local_endpoints,
                    attachment.internal_only,
                )
                .unwrap_or(attachment.internal_only);
        }
        scope
    }

    /// Forgets unused networks that are no longer in the managers' map. True if there were any.
    pub fn prune(&mut self) -> bool {
        let connected = self.networks_in_use();
        let over: BTreeSet<u32> = self.lingering.difference(&connected).copied().collect();
        self.lingering.retain(|vni| !over.contains(vni));
        self.network_map
            .networks
            .retain(|overlay| !over.contains(&overlay.vni));
        !over.is_empty()
    }

    /// The numbers of the networks that tasks here are in, those being detached too.
    pub fn networks_in_use(&self) -> BTreeSet<u32> {
        let local_endpoints = self
            .attachments
            .values()
            .flat_map(|attachment| &attachment.local_endpoints);
        local_endpoints.map(|local_endpoint| local_endpoint.vni).collect()
    }

    /// The endpoints that a request resolves to, and true if the task has no external connectivity.
    pub(super) fn local_endpoints_for(
        &self,
        options: &SandboxOptions,
        before: Option<&Attachment>,
    ) -> Result<(Vec<LocalEndpoint>, bool), Error> {
        let mut local_endpoints = Vec::with_capacity(options.places.len());
        for place in &options.places {
            let known = self
                .network_map
                .networks
                .iter()
                .find(|one| one.id == place.network);
            let had = || {
                before?
                    .local_endpoints
                    .iter()
                    .find(|local_endpoint| local_endpoint.address == place.address)
                    .map(|local_endpoint| local_endpoint.vni)
            };
            // A daemon without a network map yet may know the task already.
            let vni = known.map(|overlay| overlay.vni).or_else(had);
            let local_endpoint = LocalEndpoint {
                vni: vni.ok_or_else(|| Error::UnknownNetwork(place.network.to_string()))?,
                address: place.address,
                prefix: place.prefix,
            };
            let local_endpoint = renumbered(&self.network_map, &options.task, local_endpoint);
            self.check_endpoint_is_free(&options.task, &local_endpoint, &local_endpoints)?;
            local_endpoints.push(local_endpoint);
        }
        let internal_only = !options.in_bridge
            && internal_only(&self.network_map, &local_endpoints, options.is_disconnected)
                .unwrap_or_else(|| before.is_some_and(|b| b.internal_only));
        Ok((local_endpoints, internal_only))
    }

    fn check_endpoint_is_free(
        &self,
        task: &TaskId,
        local_endpoint: &LocalEndpoint,
        own: &[LocalEndpoint],
    ) -> Result<(), Error> {
        let refuse = |reason: String| {
            Err(Error::Invalid {
                task: task.clone(),
                reason,
            })
        };
        if !(1..=30).contains(&local_endpoint.prefix) {
            return refuse(format!(
                "{}/{} is not a valid endpoint address",
                local_endpoint.address, local_endpoint.prefix
            ));
        }
        if own.iter().any(|other| other.vni == local_endpoint.vni) {
            return refuse("two endpoints in the same network".to_owned());
        }
        let has = |other: &Attachment| {
            let same =
                |one: &LocalEndpoint| (one.vni, one.address) == (local_endpoint.vni, local_endpoint.address);
            other.local_endpoints.iter().any(same)
        };
        if let Some((other, _)) = self
            .attachments
            .iter()
            .find(|(id, attachment)| *id != task && has(attachment))
        {
            return Err(Error::AddressTaken {
                address: local_endpoint.address,
                by: other.to_string(),
            });
        }
        Ok(())
    }
}

/// A task's endpoint in its network's current subnet: renumbering moves all endpoints along. Updates of the network and the task arrive
/// separately, so the network's takes precedence.
fn renumbered(network_map: &NetworkMap, task: &TaskId, local_endpoint: LocalEndpoint) -> LocalEndpoint {
    let follow = || {
        let overlay = network_map
            .networks
            .iter()
            .find(|one| one.vni == local_endpoint.vni)?;
        let subnet = model::Subnet::around(overlay.subnet, overlay.prefix);
        if subnet.contains(local_endpoint.address) {
            return None;
        }
        let own = overlay.endpoints.iter().find(|one| one.task == *task)?;
        Some(LocalEndpoint {
            address: own.address,
            prefix: overlay.prefix,
            ..local_endpoint
        })
    };
    follow().unwrap_or(local_endpoint)
}

/// True if a task with these endpoints has no external connectivity, as all its networks are internal. The ingress network does not
/// count, because its replies are routed separately. `None` if a network is unknown; `without_networks` for a task in no network.
fn internal_only(
    network_map: &NetworkMap,
    local_endpoints: &[LocalEndpoint],
    without_networks: bool,
) -> Option<bool> {
    let of = |local_endpoint: &LocalEndpoint| {
        network_map
            .networks
            .iter()
            .find(|one| one.vni == local_endpoint.vni)
    };
    let overlays: Vec<&Overlay> = local_endpoints.iter().map(of).collect::<Option<_>>()?;
    let mut own = overlays.iter().filter(|overlay| !overlay.ingress).peekable();
    Some((without_networks || own.peek().is_some()) && own.all(|overlay| overlay.internal))
}

//! From the managers' network map to bridges, tunnels, neighbours and rules: only what differs is touched.

use std::{collections::BTreeSet, net::Ipv4Addr, time::Duration};

use exec::NetworkFailure;
use model::{PortProtocol, PortSpan, TaskId, network_map::NetworkMap, route::ProxyPorts};
use netstate::desired::{LocalEndpoint, Scope};
use tokio::time::Instant;

use super::board_network::BoardNetwork;
use crate::{Error, ports};

/// For so long after everything was reconciled, a map that only adds networks or changes their members is applied to those networks alone. A later
/// map also repairs what other programs have changed.
const TRUSTED: Duration = Duration::from_secs(30);

/// Published ports.
type Ports = BTreeSet<(PortProtocol, u16)>;
/// Ports that are published at one address.
type BoundPorts = BTreeSet<(Ipv4Addr, PortProtocol, u16)>;

impl BoardNetwork {
    /// Applies a network map to this board, continuing after errors. Returns the parts that failed.
    pub(super) async fn apply(&mut self, network_map: &NetworkMap) -> Result<Vec<NetworkFailure>, Error> {
        let (before, draining_before) = (self.desired.addresses(), self.desired.draining());
        let scope = self.desired.apply(network_map);
        self.readdressed.extend(self.desired.add_second_addresses());
        self.set_program_ports().await;
        self.save_attachments().await;
        self.save_network_map().await;
        if let Scope::Members(networks) = scope
            && self.is_trusted()
        {
            match self.apply_members(&networks).await {
                Ok(()) => {
                    self.cut_since(&before, &draining_before).await;
                    return Ok(Vec::new());
                }
                Err(error) => tracing::debug!(%error, "changing some networks failed, reconciling all"),
            }
        }
        self.set_unrouted().await;
        self.apply_networks(&before, &draining_before).await
    }

    /// Redirects ports 80 and 443 to the routes' proxy, or stops that.
    pub(super) async fn set_proxy(&mut self, ports: Option<ProxyPorts>) -> Result<(), Error> {
        if self.desired.proxy.is_none() && ports.is_none() {
            return Ok(());
        }
        self.desired.proxy = ports;
        self.set_program_ports().await;
        self.save_attachments().await;
        self.filter().await
    }

    /// Takes the cluster's floating address.
    pub(super) async fn set_floating(&mut self, address: Option<Ipv4Addr>) -> Result<(), Error> {
        let before = std::mem::replace(&mut self.desired.floating, address);
        let map = self.desired.network_map();
        if before == address || map.board_ports.is_empty() && map.routing.proxies.tasks.is_empty() {
            return Ok(());
        }
        self.filter().await
    }

    /// True if the kernel can be assumed to have what was applied last.
    fn is_trusted(&self) -> bool {
        let mut attachments = self.desired.attachments().iter();
        let lacks_rules = attachments
            .any(|(id, attachment)| attachment.has_own_rules() && !self.applied_task_rules.contains_key(id));
        let is_recent = self.reconciled.is_some_and(|at| at.elapsed() < TRUSTED);
        is_recent && !lacks_rules && self.readdressed.is_empty()
    }

    /// Applies the members of some networks to the kernel's tables, the tasks in those networks, and the board's packet filter.
    async fn apply_members(&mut self, networks: &BTreeSet<u32>) -> Result<(), Error> {
        self.add_overlays(networks).await?;
        self.update_neighbours(networks, &[]).await?;
        let attachments = self.desired.attachments().iter();
        let concerned = attachments.filter(|(_, attachment)| {
            let mut endpoints = attachment.local_endpoints.iter();
            endpoints.any(|endpoint| networks.contains(&endpoint.vni))
        });
        let tasks: Vec<TaskId> = concerned.map(|(id, _)| id.clone()).collect();
        for (_, result) in self.apply_task_rules(&tasks).await {
            result?;
        }
        self.filter().await
    }

    /// Cuts connections to endpoints that have been removed, or have started draining.
    async fn cut_since(&mut self, before: &BTreeSet<Ipv4Addr>, draining_before: &BTreeSet<Ipv4Addr>) {
        let gone = before - &self.desired.addresses();
        self.cut_connections(&gone, &(&self.desired.draining() - draining_before))
            .await;
    }

    /// Reconciles the networks' links, tables and rules, and cuts connections to endpoints that have been removed or have started draining.
    ///
    /// A failure of one network or task is returned, and does not affect the others.
    pub(super) async fn apply_networks(
        &mut self,
        before: &BTreeSet<Ipv4Addr>,
        draining_before: &BTreeSet<Ipv4Addr>,
    ) -> Result<Vec<NetworkFailure>, Error> {
        let (mut failures, mut errors) = (Vec::new(), Vec::new());
        self.reconciled = None;
        let mut links = self.links.all().await?;
        let addresses = self.links.all_addresses().await?;
        let fixed = self.ensure_overlays(&links, &addresses, &mut failures).await;
        let mended = self.ensure_endpoints(&links, &mut errors).await;
        if fixed || mended {
            links = self.links.all().await?;
        }
        errors.extend(self.set_neighbours(&links).await.err());
        errors.extend(self.ensure_default_network().await.err());
        errors.extend(self.apply_all_task_rules().await);
        let filtered = self.filter().await;
        self.cut_since(before, draining_before).await;
        errors.extend(self.remove_stray_links(&links).await.err());
        filtered?;
        failures.extend(errors.into_iter().map(|error| NetworkFailure {
            network: None,
            reason: error.to_string(),
        }));
        self.reconciled = failures.is_empty().then(Instant::now);
        Ok(failures)
    }

    /// Leaves published ports to programs of the board that listen there.
    async fn set_program_ports(&mut self) {
        let network_map = self.desired.network_map();
        let has_ranges = network_map.ports.iter().any(|port| port.following > 0)
            || network_map
                .bound_ports
                .iter()
                .any(|bound| bound.port.following > 0);
        let listed = match has_ranges {
            true => tokio::task::spawn_blocking(ports::listed)
                .await
                .unwrap_or_default(),
            false => Ports::new(),
        };
        let of_proxy = self.desired.proxy.iter().flat_map(|_| [80, 443]);
        let ports = network_map
            .ports
            .iter()
            .flat_map(|port| ports::suspects(port.span(), &listed))
            .chain(of_proxy.map(|port| (PortProtocol::Tcp, port)))
            .collect();
        let mut at_addresses = BoundPorts::new();
        for bound in &network_map.bound_ports {
            let suspects = ports::suspects(bound.port.span(), &listed).into_iter();
            at_addresses.extend(suspects.map(|(protocol, port)| (bound.address, protocol, port)));
        }
        self.leave_to_programs(ports, at_addresses).await;
    }

    /// Resumes serving published ports that host processes have released. True if there are any. Other ports are not checked, as any
    /// client on the board may briefly use one as its source port.
    pub(super) async fn serve_left_ports(&mut self) -> bool {
        let ports = self.desired.program_ports() | self.desired.loopback_ports();
        let bound = self.desired.bound_program_ports().clone();
        self.leave_to_programs(ports, bound).await
    }

    /// Finds which of these ports host processes listen on, and leaves only those to them. Logs new ones. True if a process has
    /// released any.
    async fn leave_to_programs(&mut self, mut own: Ports, mut bound: BoundPorts) -> bool {
        own.retain(|(protocol, port)| ports::unused_at(Ipv4Addr::UNSPECIFIED, *protocol, *port).is_err());
        bound.retain(|(address, protocol, port)| ports::unused_at(*address, *protocol, *port).is_err());
        let had = self.desired.program_ports().clone();
        let had_bound = self.desired.bound_program_ports().clone();
        let (loopback, own) = self.at_loopback_only(own).await;
        self.desired.set_loopback_ports(loopback);
        for (protocol, port) in self.desired.set_program_ports(own) {
            tracing::warn!(%protocol, port, "a host process uses this port: the routing mesh does not serve it on this board");
        }
        for (address, protocol, port) in self.desired.set_bound_program_ports(bound) {
            tracing::warn!(%address, %protocol, port, "a host process uses this port: it is not forwarded to a container");
        }
        let left_bound = &had_bound - self.desired.bound_program_ports();
        let mut left = &had - self.desired.program_ports();
        left.extend(left_bound.into_iter().map(|(_, protocol, port)| (protocol, port)));
        // A continuing flow of datagrams would still go to the exited process: redirect it as if the port had been unused.
        self.udp_ports.retain(|port, takers| {
            let span = PortSpan::new(PortProtocol::Udp, *port, takers.following);
            left.range(span.bounds()).next().is_none()
        });
        !left.is_empty()
    }

    /// Divides ports of programs into those that they have at loopback addresses only, and all others.
    async fn at_loopback_only(&self, own: Ports) -> (Ports, Ports) {
        if own.is_empty() {
            return Default::default();
        }
        let addresses = match self.links.all_addresses().await {
            Ok(addresses) => addresses,
            Err(error) => {
                tracing::debug!(%error, "listing the board's addresses failed");
                return (Ports::new(), own);
            }
        };
        let addresses = addresses.into_values().flatten().map(|(address, _)| address);
        let others: Vec<Ipv4Addr> = addresses.filter(|address| !address.is_loopback()).collect();
        if others.is_empty() {
            // Before the LAN gives the board an address, nothing tells them apart.
            return (Ports::new(), own);
        }
        own.into_iter().partition(|(protocol, port)| {
            let mut others = others.iter();
            others.all(|address| ports::unused_at(*address, *protocol, *port).is_ok())
        })
    }

    /// Removes table entries and lingering networks that are unused since these endpoints left.
    pub(super) async fn remove_unused(&mut self, left: &[LocalEndpoint]) -> Result<(), Error> {
        let updated = self.update_neighbours(&BTreeSet::new(), left).await;
        self.prune().await.and(updated)
    }

    pub(super) async fn prune(&mut self) -> Result<(), Error> {
        if !self.desired.prune() {
            return Ok(());
        }
        let kept: BTreeSet<u32> = self
            .desired
            .network_map()
            .networks
            .iter()
            .map(|one| one.vni)
            .collect();
        self.overlays_on_board.retain(|vni, _| kept.contains(vni));
        let links = self.links.all().await?;
        self.remove_stray_links(&links).await
    }
}

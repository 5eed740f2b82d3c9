//! The networks of a container: the board's, its own, and its places in overlays.

use super::Container;
use crate::container_files;
use crate::oci::{self, Joined};
use exec::{Error, HostPort, LanEndpoint, Link, OverlayEndpoint, SandboxOptions};
use fsutil::threads::run_blocking;
use model::{NetworkAttachment, PortConfig, PublishMode};
use std::net::Ipv4Addr;

/// Ports that a board chooses by itself, for services that ask for none in particular.
const OWN_PORTS: std::ops::Range<u16> = 32768..60999;

/// A task's address in a network, and the length of its prefix.
fn address(attachment: &NetworkAttachment) -> Option<(Ipv4Addr, u8)> {
    let (address, prefix) = attachment.addresses.as_ref()?.first()?.split_once('/')?;
    Some((address.parse().ok()?, prefix.parse().ok()?))
}

/// `02:42:0a:09:00:c8`
fn octets(mac: &str) -> Option<[u8; 6]> {
    let octets = mac.split([':', '-']).map(|octet| u8::from_str_radix(octet, 16));
    let octets: Vec<u8> = octets.collect::<Result<_, _>>().ok()?;
    octets.try_into().ok()
}

impl Container {
    /// Its places in networks that the cluster carries, as the managers gave them.
    fn places(&self) -> Vec<OverlayEndpoint> {
        let attachments = self.task.networks_attachments.iter().flatten();
        let place = |attachment: &NetworkAttachment| {
            let (address, prefix) = address(attachment)?;
            Some(OverlayEndpoint {
                network: attachment.network.id.clone(),
                address,
                prefix,
            })
        };
        let carried = attachments.filter(|attachment| attachment.network.lan().is_none());
        carried.filter_map(place).collect()
    }

    /// Its places on the LAN.
    fn lans(&self) -> Vec<LanEndpoint> {
        let attachments = self.task.networks_attachments.iter().flatten();
        let place = |attachment: &NetworkAttachment| {
            let (address, prefix) = address(attachment)?;
            let given = attachment.network.given();
            Some(LanEndpoint {
                link: attachment.network.lan()?,
                address,
                prefix,
                gateway: given.and_then(|given| given.gateway.as_ref()?.parse().ok()),
                mac: self.mac(attachment.network.id.as_str()),
            })
        };
        attachments.filter_map(place).collect()
    }

    fn lan_is_first(&self) -> bool {
        let attachments = self.task.networks_attachments.iter().flatten();
        let mut networks = attachments.map(|attachment| &attachment.network);
        let first = networks.find(|network| !network.is_ingress());
        first.is_some_and(|network| network.lan().is_some())
    }

    /// The hardware address that its user chose in a network.
    fn mac(&self, network: &str) -> Option<[u8; 6]> {
        let mut configs = self.task.spec.networks.iter().flatten();
        let config = configs.find(|config| config.target() == network)?;
        octets(&config.endpoint.as_ref()?.mac_address)
    }

    /// The same of its first network, which is its way out.
    fn first_mac(&self) -> Option<[u8; 6]> {
        let first = self.task.spec.networks.iter().flatten().next();
        if let Some(first) = first.filter(|first| first.target() != "bridge") {
            return self.mac(first.target());
        }
        octets(self.task.mac_in_bridge()?)
    }

    /// Names that it alone has for others.
    fn links(&self) -> Vec<Link> {
        let networks = self.task.spec.networks.iter().flatten();
        let of_network = |config: &model::NetworkAttachmentConfig| {
            let network: model::NetworkId = config.target().into();
            let links = config
                .endpoint
                .iter()
                .flat_map(|endpoint| endpoint.links.iter().flatten());
            let link = |text: &String| {
                let (name, alias) = text.split_once(':').unwrap_or((text, text));
                Link {
                    network: network.clone(),
                    name: name.to_owned(),
                    alias: alias.to_owned(),
                }
            };
            links.map(link).collect::<Vec<_>>()
        };
        networks.flat_map(of_network).collect()
    }

    pub fn host_ports(&self) -> Vec<HostPort> {
        let host = self
            .task
            .origin
            .ports
            .iter()
            .filter(|port| port.publish_mode == Some(PublishMode::Host));
        host.map(|port| HostPort {
            protocol: port.protocol.unwrap_or_default(),
            published: port
                .published_port
                .filter(|port| *port != 0)
                .unwrap_or_else(|| self.own_port(port)),
            target: port.target_port,
            following: port.following,
        })
        .collect()
    }

    /// A port for a service that asks for none in particular: spread by task, the same each time.
    fn own_port(&self, port: &PortConfig) -> u16 {
        let seed = self.id.bytes().fold(u32::from(port.target_port), |sum, byte| {
            sum.wrapping_mul(31).wrapping_add(byte.into())
        });
        let width = u32::from(
            (OWN_PORTS.end - OWN_PORTS.start)
                .saturating_sub(port.following)
                .max(1),
        );
        OWN_PORTS.start + u16::try_from(seed % width).unwrap_or(0)
    }

    /// Saves its addresses, for itself (`/etc/hosts`) and for `docker inspect`.
    pub async fn keep_addresses(&self) -> Result<(), Error> {
        let (folder, hosts, task) = (self.folder(), self.run_folder().join("hosts"), self.task.clone());
        let write = move || -> std::io::Result<()> {
            let Some(before) = container_files::load_task(&folder) else {
                return Ok(());
            };
            let known = std::fs::read_to_string(&hosts).unwrap_or_default();
            let text = oci::readdressed(&known, &before, &task);
            if text != known {
                // In place: the container has this very file.
                std::fs::write(&hosts, text)?;
            }
            container_files::save_task(&folder, &task)
        };
        let failed = |error| Error::Temporary(format!("writing a container's addresses: {error}"));
        run_blocking(write).await?.map_err(failed)
    }

    /// Gives it its network, for it runs or is about to.
    pub async fn attach(&self) -> Result<Option<exec::Sandbox>, Error> {
        let lans = self.lans();
        let mac = self.first_mac().filter(|_| lans.is_empty());
        self.attach_with(self.host_ports(), Some(lans), mac).await
    }

    /// The same before it is started. Until then another container may have its address on the LAN, or its hardware address: so
    /// `docker compose up` replaces one. In a handover the predecessor still has the ports.
    pub async fn attach_unstarted(&self) -> Result<Option<exec::Sandbox>, Error> {
        let mut host_ports = self.host_ports();
        if let Some(handover) = &self.task.origin.handover {
            host_ports.retain(|port| !handover.host_ports.contains(&port.published));
        }
        self.attach_with(host_ports, None, None).await
    }

    /// `lans`: none before the start.
    async fn attach_with(
        &self,
        host_ports: Vec<HostPort>,
        lans: Option<Vec<LanEndpoint>>,
        mac: Option<[u8; 6]>,
    ) -> Result<Option<exec::Sandbox>, Error> {
        if self.task.is_on_host() || !matches!(self.joined().await?, Joined::Usual) {
            return Ok(None);
        }
        let task = self.expanded()?;
        let default = model::ContainerSpec::default();
        let container = task.spec.container_spec.as_ref().unwrap_or(&default);
        let options = SandboxOptions {
            task: self.task.id.clone(),
            host_ports,
            places: self.places(),
            in_bridge: self.task.is_in_bridge(),
            is_disconnected: self.task.is_disconnected(),
            in_default_network: self.task.is_in_default_network(),
            hostname: oci::name_of(container, &self.id),
            resolvers: oci::resolvers(container)?,
            links: self.links(),
            mac,
            lan_is_first: self.lan_is_first(),
            is_unstarted: lans.is_none(),
            lans: lans.unwrap_or_default(),
        };
        let attached = self.engine.network.attach(&options).await?;
        container_files::save_network(&self.run_folder(), &attached);
        Ok(Some(attached))
    }
}

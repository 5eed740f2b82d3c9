//! Network options of a new container: its networks, its ports, its name servers and hosts.

use super::links;
use super::published_ports::{PublishedPorts, published_ports};
use crate::Error;
use model::{
    CONTAINER_MODE, CreateRequest, DnsConfig, EndpointSettings, HostConfig, NetworkAttachmentConfig,
};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// An address that is asked for, or nothing.
fn address<A: std::str::FromStr>(text: &str, kind: &str) -> Result<(), Error> {
    match text.is_empty() || text.parse::<A>().is_ok() {
        true => Ok(()),
        false => Err(Error::Invalid(format!(
            "invalid endpoint settings:\ninvalid {kind} address: {text}"
        ))),
    }
}

/// The attachment to a network that a request asks for. Fields without effect are added to the warnings.
///
/// # Errors
/// 400 for a wrong value.
pub(crate) fn attachment(
    network: &str,
    mut endpoint: EndpointSettings,
    warnings: &mut Vec<String>,
) -> Result<NetworkAttachmentConfig, Error> {
    let ipam = endpoint.ipam_config.clone().unwrap_or_default();
    let of_board = matches!(network, "bridge" | "default");
    if of_board && !(ipam.ipv4_address.is_empty() && ipam.ipv6_address.is_empty()) {
        return Err(Error::Invalid(
            "invalid config for network bridge: invalid endpoint settings:\nuser specified IP address is supported on user \
             defined networks only"
                .to_owned(),
        ));
    }
    address::<Ipv4Addr>(&ipam.ipv4_address, "IPv4")?;
    address::<Ipv6Addr>(&ipam.ipv6_address, "IPv6")?;
    for link_local in ipam.link_local_ips.iter().flatten() {
        address::<IpAddr>(link_local, "link-local IP")?;
    }
    let full = |link: &String| links::parse(link).map(|(name, alias)| format!("{name}:{alias}"));
    let links: Vec<String> = endpoint
        .links
        .iter()
        .flatten()
        .map(full)
        .collect::<Result<_, _>>()?;
    endpoint.links = Some(links).filter(|links| !links.is_empty());
    if !endpoint.mac_address.is_empty() {
        endpoint.mac_address = mac(&endpoint.mac_address)?;
    }
    let options = endpoint.driver_opts.as_ref();
    for (asked, what) in [
        (
            !ipam.ipv6_address.is_empty(),
            "--ip6: the IPv6 address is derived from the IPv4 address",
        ),
        (
            ipam.link_local_ips.is_some_and(|all| !all.is_empty()),
            "--link-local-ip",
        ),
        (
            options.is_some_and(|options| !options.is_empty()),
            "endpoint driver options",
        ),
        (
            endpoint.gw_priority != 0,
            "gw-priority: a container's default route goes through its board",
        ),
    ] {
        if asked {
            warnings.push(format!("network {network}: no effect here: {what}"));
        }
    }
    let aliases = endpoint.aliases.take().filter(|aliases| !aliases.is_empty());
    Ok(NetworkAttachmentConfig {
        target: Some(network.to_owned()),
        aliases,
        driver_opts: None,
        // What it says of a board's own network has no effect.
        endpoint: Some(endpoint).filter(|endpoint| !of_board && *endpoint != EndpointSettings::default()),
    })
}

/// A hardware address as Docker shows it.
fn mac(text: &str) -> Result<String, Error> {
    let parts: Vec<&str> = text.split([':', '-']).collect();
    let octet = |part: &&str| part.len() == 2 && part.bytes().all(|digit| digit.is_ascii_hexdigit());
    match parts.len() == 6 && parts.iter().all(octet) {
        true => Ok(parts.join(":").to_lowercase()),
        false => Err(Error::Invalid(format!("address {text}: invalid MAC address"))),
    }
}

/// The fields of `HostConfig` that concern networks.
#[derive(Debug, Default, PartialEq)]
pub(super) struct NetworkOptions {
    /// `default`, `host`, `none`, `container:ID`, or a network's name.
    pub mode: String,
    pub published: PublishedPorts,
    pub dns: DnsConfig,
    /// Lines for `/etc/hosts`.
    pub hosts: Option<Vec<String>>,
    /// `container:alias`
    pub links: Vec<String>,
    /// True if all ports that it serves at are published.
    pub publish_all: bool,
}

impl NetworkOptions {
    /// Reads all of it.
    ///
    /// # Errors
    /// 400 for a wrong value.
    pub fn read(config: &HostConfig) -> Result<Self, Error> {
        let list = |list: &Option<Vec<String>>| list.clone().filter(|list| !list.is_empty());
        let network = Self {
            mode: config.network_mode.clone(),
            published: published_ports(config.port_bindings.as_ref())?,
            dns: DnsConfig {
                nameservers: list(&config.dns),
                search: list(&config.dns_search),
                options: list(&config.dns_options),
            },
            hosts: hosts(config.extra_hosts.as_deref().unwrap_or_default())?,
            links: config.links.clone().unwrap_or_default(),
            publish_all: config.publish_all_ports,
        };
        network.check()?;
        Ok(network)
    }

    /// True if it has a network of its own, whose ports can be published.
    pub fn has_own(&self) -> bool {
        !matches!(self.mode.as_str(), "host" | "none") && !self.mode.starts_with(CONTAINER_MODE)
    }

    /// True if it is in the network that each board has for itself.
    pub fn is_default(&self) -> bool {
        matches!(self.mode.as_str(), "" | "default" | "bridge")
    }

    /// True if it has to do with the network of its board: it is on it, or has a name for it.
    pub fn is_of_board(&self) -> bool {
        let mut hosts = self.hosts.iter().flatten();
        self.mode == "host" || hosts.any(|line| line.starts_with("host-gateway "))
    }

    /// Warnings for what has no effect.
    pub fn warnings(&self) -> Vec<String> {
        let ipv6 = self.published.ipv6.iter();
        let ipv6 = ipv6.map(|address| {
            format!(
                "ports can't be published on a single IPv6 address such as {address}: leave out the address"
            )
        });
        let discarded = (self.mode == "host" && !self.published.ports.is_empty())
            .then(|| "Published ports are discarded when using host network mode".to_owned());
        ipv6.chain(discarded).collect()
    }

    /// Rejects options that do not go together, in Docker's words.
    fn check(&self) -> Result<(), Error> {
        let conflict = |text: &str| Err(Error::Invalid(format!("conflicting options: {text}")));
        if self.mode == "host" && !self.links.is_empty() {
            return conflict(
                "host type networking can't be used with links. This would result in undefined behavior",
            );
        }
        match self.mode.strip_prefix(CONTAINER_MODE) {
            Some("") => {
                return Err(Error::Invalid(
                    "Invalid network mode: invalid container format container:<name|id>".to_owned(),
                ));
            }
            None => return Ok(()),
            Some(_) => {}
        }
        if !self.links.is_empty() {
            return conflict(
                "container type network can't be used with links. This would result in undefined behavior",
            );
        }
        if self.dns.nameservers.is_some() {
            return conflict("dns and the network mode");
        }
        if self.hosts.is_some() {
            return conflict("custom host-to-IP mapping and the network mode");
        }
        if !self.published.ports.is_empty() || self.publish_all {
            return conflict("port publishing and the container type network mode");
        }
        Ok(())
    }
}

/// The networks that a container is to be in: the one of `--network` first.
///
/// # Errors
/// 400 for a wrong value.
pub(super) fn networks(
    host: &NetworkOptions,
    asked: &CreateRequest,
    warnings: &mut Vec<String>,
) -> Result<Vec<NetworkAttachmentConfig>, Error> {
    let mode = host.mode.as_str();
    let mut endpoints = asked.networking_config.endpoints_config.clone();
    let names_bridge = endpoints
        .keys()
        .any(|name| matches!(name.as_str(), "default" | "bridge"));
    // As with Docker: settings for other networks alone mean those alone, whatever the mode.
    let joins_mode = endpoints.is_empty() || endpoints.contains_key(mode);
    let mut own = endpoints.remove(mode).flatten().unwrap_or_default();
    if mode.starts_with(CONTAINER_MODE) && !asked.hostname.is_empty() {
        return Err(Error::Invalid(
            "conflicting options: hostname and the network mode".to_owned(),
        ));
    }
    if own.mac_address.is_empty() {
        own.mac_address.clone_from(&asked.mac_address);
    }
    if !host.has_own() {
        if !asked.mac_address.is_empty() && mode != "none" {
            return Err(Error::Invalid(
                "conflicting options: mac-address and the network mode".to_owned(),
            ));
        }
        // The others are what a client makes of it: there is no second network beside these.
        let network = NetworkAttachmentConfig {
            target: Some(mode.to_owned()),
            // By this managers know it for a standalone container's.
            endpoint: (mode != "host").then(EndpointSettings::default),
            ..NetworkAttachmentConfig::default()
        };
        return Ok(vec![network]);
    }
    let mut networks = Vec::new();
    if host.is_default() {
        networks.push(attachment("bridge", own, warnings)?);
    } else if joins_mode {
        let links = own.links.get_or_insert_default();
        let more: Vec<String> = host
            .links
            .iter()
            .filter(|link| !links.contains(link))
            .cloned()
            .collect();
        links.extend(more);
        networks.push(attachment(mode, own, warnings)?);
    }
    let others = networks.len();
    for (name, endpoint) in endpoints {
        if !matches!(name.as_str(), "default" | "bridge") {
            networks.push(attachment(&name, endpoint.unwrap_or_default(), warnings)?);
        }
    }
    if host.is_default() && (networks.len() == others || !names_bridge) {
        // As in Docker, the default network is implied if no other is named, and dropped if only others are.
        networks.remove(0);
    } else if !host.is_default() && names_bridge {
        networks.push(attachment("bridge", EndpointSettings::default(), warnings)?);
    }
    Ok(networks)
}

/// `name:address` as a service writes it: `address name`. `host-gateway` stays: its board fills it in.
fn hosts(lines: &[String]) -> Result<Option<Vec<String>>, Error> {
    let line = |text: &String| {
        let parts = text
            .split_once(':')
            .filter(|(name, address)| !name.is_empty() && !address.is_empty());
        let (name, address) =
            parts.ok_or_else(|| Error::Invalid(format!("bad format for add-host: \"{text}\"")))?;
        let bare = address
            .strip_prefix('[')
            .and_then(|address| address.strip_suffix(']'));
        let address = bare.unwrap_or(address);
        if address != "host-gateway" && address.parse::<IpAddr>().is_err() {
            return Err(Error::Invalid(format!(
                "invalid IP address in add-host: \"{address}\""
            )));
        }
        Ok(format!("{address} {name}"))
    };
    let lines: Vec<String> = lines.iter().map(line).collect::<Result<_, _>>()?;
    Ok(Some(lines).filter(|lines| !lines.is_empty()))
}

#[cfg(test)]
mod tests;

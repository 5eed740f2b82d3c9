//! Validation of the subnets that networks request, and of the address pools.

use ipnet::Ipv6Net;
use model::errdefs::Error;
use model::{DualStack, IpamConfig, IpamOptions, MTU_OPTION, Network, Subnet};
use plan::ipam::TakenSubnets;
use state::View;
use std::fmt::Display;
use std::net::{Ipv4Addr, Ipv6Addr};

/// Prefix lengths of subnets that can hold tasks and that boards can route.
const PREFIXES: std::ops::RangeInclusive<u8> = 8..=29;
/// IPv6 needs links that carry packets of so many bytes (RFC 8200).
const LEAST_MTU: u16 = 1280;
/// IPv6 ranges that no network may use: reserved, link-local and multicast (RFC 4291).
const SPECIAL: [(Ipv6Addr, u8); 3] = [
    (Ipv6Addr::UNSPECIFIED, 8),
    (Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0), 10),
    (Ipv6Addr::new(0xff00, 0, 0, 0, 0, 0, 0, 0), 8),
];

/// Pools that networks are to get their subnets from, at a cluster's founding.
///
/// # Errors
/// [`Error::Invalid`]
pub fn pools(pools: &[String], size: u32) -> Result<(), Error> {
    let mut all: Vec<Subnet> = Vec::new();
    for text in pools {
        let pool = subnet(text)?;
        if all.iter().any(|other| other.overlaps(pool)) {
            return Err(Error::invalid(format!(
                "default address pool {text} overlaps another pool"
            )));
        }
        if size != 0 && size < pool.prefix().into() {
            return Err(Error::invalid(format!(
                "invalid subnet size {size}: the default address pool {text} is smaller"
            )));
        }
        all.push(pool);
    }
    if size != 0 && !u8::try_from(size).is_ok_and(|size| PREFIXES.contains(&size)) {
        return Err(Error::invalid(format!(
            "invalid subnet size {size}: must be 8 to 29 bits"
        )));
    }
    Ok(())
}

/// Checks that a new network can have the subnets that it asks for, or that there are some for it.
///
/// # Errors
/// [`Error`] if they can't be right or are taken, or if the cluster's pools are used up.
pub(super) fn check(view: &View, network: &Network) -> Result<(), Error> {
    let (ipv4, ipv6) = configs(network.spec.ipam_options.as_ref())?;
    let (taken, cluster) = (taken(view), view.cluster().map(|cluster| &**cluster));
    let subnet = match ipv4.map(asked).transpose()?.flatten() {
        Some(subnet) if taken.overlaps(subnet) => return Err(overlaps(subnet)),
        Some(subnet) => subnet,
        None => taken.free_subnet(cluster).ok_or_else(|| used_up("IPv4"))?,
    };
    if !network.has_ipv6() {
        return match ipv6 {
            Some(config) => Err(Error::invalid(format!(
                "invalid subnet {}: an IPv6 subnet requires --ipv6",
                said(config)
            ))),
            None => Ok(()),
        };
    }
    let mtu = network.option(MTU_OPTION).and_then(|mtu| mtu.parse().ok());
    if mtu.is_some_and(|mtu: u16| mtu < LEAST_MTU) {
        return Err(Error::invalid(format!(
            "invalid {MTU_OPTION}: IPv6 requires at least {LEAST_MTU} bytes"
        )));
    }
    match ipv6.map(|config| asked_ipv6(config, subnet)).transpose()? {
        Some(subnet) if taken.overlaps_ipv6(subnet) => Err(overlaps(subnet)),
        None if taken.free_ipv6(cluster).is_none() => Err(used_up("IPv6")),
        _ => Ok(()),
    }
}

/// Checks that a new LAN network specifies its address range, and that no other network assigns the same addresses.
///
/// # Errors
/// [`Error`]
pub(super) fn on_lan(view: &View, network: &Network) -> Result<(), Error> {
    let (ipv4, _) = configs(network.spec.ipam_options.as_ref())?;
    let Some(subnet) = ipv4.map(asked).transpose()?.flatten() else {
        return Err(Error::invalid(format!(
            "network {} needs the subnet of the LAN (--subnet 192.168.1.0/24), and a range in it that the router does not assign \
             (--ip-range 192.168.1.192/27)",
            network.spec.name
        )));
    };
    let mut others = view.networks();
    if others.any(|other| other.subnet().is_some_and(|other| other.overlaps(subnet))) {
        return Err(overlaps(subnet));
    }
    Ok(())
}

fn overlaps(subnet: impl Display) -> Error {
    Error::invalid(format!(
        "invalid pool request: Pool overlaps with other one on this address space: {subnet}"
    ))
}

fn used_up(family: &str) -> Error {
    Error::precondition(format!(
        "could not find an available, non-overlapping {family} address pool among the defaults to assign to the network: specify \
         one with --subnet, or remove networks"
    ))
}

/// The subnets that are asked for, of IPv4 and of IPv6.
fn configs(ipam: Option<&IpamOptions>) -> Result<(Option<&IpamConfig>, Option<&IpamConfig>), Error> {
    let Some(ipam) = ipam else {
        return Ok((None, None));
    };
    let name = ipam.driver.as_ref().and_then(|driver| driver.name.as_deref());
    if let Some(name) = name.filter(|name| !matches!(*name, "default" | "")) {
        return Err(Error::Unimplemented(format!(
            "IPAM driver {name} is not supported: use the default driver"
        )));
    }
    let both = (ipam.of_ipv4(), ipam.of_ipv6());
    let read = [both.0, both.1].into_iter().flatten().count();
    if ipam.configs.iter().flatten().count() > read {
        return Err(Error::Unimplemented(
            "an overlay network supports only one IPv4 subnet and one IPv6 subnet: use one larger subnet"
                .to_owned(),
        ));
    }
    Ok(both)
}

/// The first thing that a config says.
fn said(config: &IpamConfig) -> &str {
    let all = [&config.subnet, &config.range, &config.gateway];
    let mut all = all.into_iter().flatten().filter(|text| !text.is_empty());
    all.next().map(String::as_str).unwrap_or_default()
}

/// The IPv4 subnet that is asked for, if one is.
fn asked(config: &IpamConfig) -> Result<Option<Subnet>, Error> {
    let IpamConfig {
        subnet: whole,
        range,
        gateway,
        ..
    } = config;
    let Some(whole) = whole.as_ref().filter(|text| !text.is_empty()) else {
        return match said(config) {
            "" => Ok(None),
            given => Err(in_no_subnet(given)),
        };
    };
    let whole = subnet(whole)?;
    if let Some(range) = range.as_ref().filter(|range| !range.is_empty())
        && !whole.holds(range.parse().map_err(invalid)?)
    {
        return Err(Error::invalid(format!(
            "IP range {range} is not in subnet {whole}"
        )));
    }
    if let Some(gateway) = gateway.as_ref().filter(|gateway| !gateway.is_empty()) {
        let address: Option<Ipv4Addr> = gateway.parse().ok();
        let inner = |address: &Ipv4Addr| {
            whole.contains(*address) && *address != whole.first() && *address != whole.last()
        };
        if !address.as_ref().is_some_and(inner) {
            return Err(Error::invalid(format!(
                "gateway {gateway} is not a host address in subnet {whole}"
            )));
        }
    }
    Ok(Some(whole))
}

fn in_no_subnet(given: &str) -> Error {
    Error::invalid(format!(
        "{given} is not in any subnet: specify its subnet with --subnet"
    ))
}

/// The IPv6 subnet that is asked for, to stand beside `ipv4`.
fn asked_ipv6(config: &IpamConfig, ipv4: Subnet) -> Result<Ipv6Net, Error> {
    let Some(text) = &config.subnet else {
        return Err(in_no_subnet(said(config)));
    };
    let subnet = config.subnet6().ok_or_else(|| {
        Error::invalid(format!(
            "invalid subnet {text}: expected an IPv6 network such as fd00:1::/64"
        ))
    })?;
    let overlaps = |(first, prefix): &(Ipv6Addr, u8)| {
        let shared = u32::from(subnet.prefix_len().min(*prefix));
        (u128::from(*first) ^ u128::from(subnet.network())).leading_zeros() >= shared
    };
    if SPECIAL.iter().any(overlaps) {
        return Err(not_ones_own(text));
    }
    let range = config.range6();
    if config.range.is_some() && !range.is_some_and(|range| subnet.contains(&range)) {
        return Err(Error::invalid(format!(
            "IP range {} is not in subnet {subnet}",
            config.range.as_deref().unwrap_or_default()
        )));
    }
    if let Some(gateway) = &config.gateway {
        let address: Option<Ipv6Addr> = gateway.parse().ok();
        if !address.is_some_and(|address| subnet.contains(&address) && address != subnet.network()) {
            return Err(Error::invalid(format!(
                "gateway {gateway} is not a host address in subnet {subnet}"
            )));
        }
    }
    if DualStack::new(ipv4, subnet, range).is_none() {
        return Err(Error::invalid(format!(
            "{} has fewer addresses than {ipv4}: each container needs an address from both",
            range.unwrap_or(subnet)
        )));
    }
    Ok(subnet)
}

fn not_ones_own(subnet: &str) -> Error {
    Error::invalid(format!("invalid subnet {subnet}: this address range is reserved"))
}

/// A subnet that networks can have.
pub(crate) fn subnet(text: &str) -> Result<Subnet, Error> {
    let subnet: Subnet = text.parse().map_err(invalid)?;
    if !PREFIXES.contains(&subnet.prefix()) {
        return Err(Error::invalid(format!(
            "invalid subnet {text}: the prefix must have 8 to 29 bits"
        )));
    }
    let first = subnet.first();
    if first.is_loopback() || first.is_multicast() || first.is_link_local() || first.octets()[0] == 0 {
        return Err(not_ones_own(text));
    }
    Ok(subnet)
}

fn invalid(error: model::SubnetError) -> Error {
    Error::invalid(error.to_string())
}

/// The address space that networks have or have asked for, and that boards have themselves.
pub fn taken(view: &View) -> TakenSubnets {
    let mut taken = TakenSubnets::by_boards(view.nodes().map(|node| &**node));
    let held = view.tasks().flat_map(|task| task.held());
    // Configuration-only networks occupy no addresses.
    let networks = view
        .networks()
        .filter(|network| !network.is_config_only())
        .map(|network| &**network)
        .chain(held.map(|held| &held.network));
    for network in networks {
        let asked = || network.asked()?.subnet.as_ref()?.parse().ok();
        if let Some(subnet) = network.subnet().or_else(asked) {
            taken.add(subnet);
        }
        let given = network.dual_stack().map(|both| both.subnet());
        let asked = || network.spec.ipam_options.as_ref()?.of_ipv6()?.subnet6();
        if let Some(subnet) = given.or_else(asked) {
            taken.add_ipv6(subnet);
        }
    }
    taken
}

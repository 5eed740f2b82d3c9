//! `PortBindings`: the boards' ports that lead to a container's.

use crate::Error;
use model::{PortBinding, PortConfig, PortProtocol, PortSpan, container_port};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;

/// Published ports: each on every board, or at one address.
#[derive(Debug, Default, PartialEq)]
pub(super) struct PublishedPorts {
    pub ports: Vec<PortConfig>,
    /// Ranges that the numbers of some of them are to be chosen from, by their places in the list.
    pub ranges: Vec<(usize, RangeInclusive<u16>)>,
    /// IPv6 addresses, at which nothing is published here.
    pub ipv6: Vec<IpAddr>,
}

/// Reads `80/tcp` and the boards' ports that lead to it.
///
/// # Errors
/// 400 for what is no port or no address.
pub(super) fn published_ports(
    bindings: Option<&BTreeMap<String, Option<Vec<PortBinding>>>>,
) -> Result<PublishedPorts, Error> {
    let (mut all, mut seen) = (PublishedPorts::default(), BTreeSet::new());
    let any = [PortBinding::default()];
    for (target, bindings) in bindings.into_iter().flatten() {
        // A port that is only named is published as well.
        let bindings = bindings.as_deref().filter(|bindings| !bindings.is_empty());
        for binding in bindings.unwrap_or(&any) {
            let host_ip = match host_address(&binding.host_ip)? {
                Some(IpAddr::V4(address)) => Some(address),
                Some(address) => {
                    all.ipv6.push(address);
                    continue;
                }
                None => None,
            };
            let numbers = numbers(&binding.host_port)?;
            let single = numbers
                .as_ref()
                .filter(|numbers| numbers.start() == numbers.end());
            let port = PortConfig {
                host_ip,
                ..port(target, single.map(|numbers| *numbers.start()))?
            };
            // Newer commands name IPv4 and IPv6 apart.
            if !seen.insert((port.protocol, port.target_port, port.published_port, port.host_ip)) {
                continue;
            }
            if let Some(numbers) = numbers.filter(|_| port.published_port.is_none()) {
                all.ranges.push((all.ports.len(), numbers));
            }
            all.ports.push(port);
        }
    }
    Ok(all)
}

/// Chooses numbers of ports from their ranges: the first that nobody has, at any address.
///
/// # Errors
/// 500 as Docker's, if there is none.
pub(super) fn choose(
    ports: &mut [PortConfig],
    ranges: &[(usize, RangeInclusive<u16>)],
    mut taken: BTreeSet<(PortProtocol, u16)>,
) -> Result<(), Error> {
    for (at, range) in ranges {
        let Some(port) = ports.get_mut(*at) else { continue };
        let protocol = port.protocol.unwrap_or_default();
        let free = range.clone().find(|number| taken.insert((protocol, *number)));
        port.published_port = Some(free.ok_or_else(|| {
            let address = port.host_ip.unwrap_or(Ipv4Addr::UNSPECIFIED);
            Error::Internal(format!(
                "Bind for {address}:{} failed: port is already allocated",
                range.end()
            ))
        })?);
    }
    Ok(())
}

/// The one address that a port is published at; none for all of them.
fn host_address(text: &str) -> Result<Option<IpAddr>, Error> {
    let address: Option<IpAddr> = match text {
        "" => None,
        text => Some(
            text.parse()
                .map_err(|_| Error::Invalid(format!("invalid IP address: {text}")))?,
        ),
    };
    Ok(address.filter(|address| !address.is_unspecified()))
}

/// `8080`, or `8000-8010`; none if the number does not matter.
///
/// # Errors
/// 400 for anything else.
pub(super) fn numbers(text: &str) -> Result<Option<RangeInclusive<u16>>, Error> {
    if matches!(text, "" | "0") {
        return Ok(None);
    }
    match PortSpan::parse(text).filter(|span| span.first > 0 && !text.contains('/')) {
        Some(span) => Ok(Some(span.numbers())),
        None => Err(Error::Invalid(format!("invalid port specification: \"{text}\""))),
    }
}

/// The ports of `80/tcp` or `8000-8010/udp`, as images and older clients expose them; none for anything else.
pub(super) fn exposed(text: &str) -> impl Iterator<Item = PortConfig> {
    let span = PortSpan::parse(text).filter(|span| span.first > 0);
    span.into_iter()
        .flat_map(PortSpan::ports)
        .map(|(protocol, target_port)| PortConfig {
            protocol: Some(protocol),
            target_port,
            ..PortConfig::default()
        })
}

/// Reads `80/tcp`.
///
/// # Errors
/// 400 for what is no port.
fn port(text: &str, published: Option<u16>) -> Result<PortConfig, Error> {
    let port = container_port(text).filter(|(_, number)| *number > 0);
    let (protocol, target_port) =
        port.ok_or_else(|| Error::Invalid(format!("invalid port specification: \"{text}\"")))?;
    Ok(PortConfig {
        protocol: Some(protocol),
        target_port,
        published_port: published,
        ..PortConfig::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(bindings: serde_json::Value) -> Result<PublishedPorts, Error> {
        published_ports(Some(&serde_json::from_value(bindings).unwrap()))
    }

    #[test]
    fn a_port_answers_on_every_board_or_at_one_address() {
        let bound = |address: &str, port: &str| {
            let read = read(json!({ "80/udp": [{ "HostIp": address, "HostPort": port }] }));
            read.map(|all| (all.ports[0].host_ip, all.ports[0].published_port))
        };
        assert_eq!(bound("", "8080"), Ok((None, Some(8080))));
        assert_eq!(bound("0.0.0.0", ""), Ok((None, None)));
        assert_eq!(
            bound("127.0.0.1", "53"),
            Ok((Some(Ipv4Addr::LOCALHOST), Some(53)))
        );
        assert_eq!(
            bound("192.168.1.2", "0"),
            Ok((Some([192, 168, 1, 2].into()), None))
        );
        for (address, port) in [
            ("localhost", "80"),
            ("", "x"),
            ("", "9-8"),
            ("", "70000"),
            ("", "-1"),
        ] {
            assert!(
                matches!(bound(address, port), Err(Error::Invalid(_))),
                "{address} {port}"
            );
        }
        let twice = json!({ "80/tcp": [{ "HostIp": "0.0.0.0", "HostPort": "1" }, { "HostIp": "::", "HostPort": "1" }] });
        assert_eq!(read(twice).unwrap().ports.len(), 1);
        let named = read(json!({ "80/tcp": null, "81/tcp": [] })).unwrap().ports;
        let published: Vec<_> = named.iter().map(|port| port.published_port).collect();
        assert_eq!(published, [None, None]);
        let ipv6 = read(json!({ "80/tcp": [{ "HostIp": "::1", "HostPort": "1" }] })).unwrap();
        assert_eq!((ipv6.ports.len(), ipv6.ipv6.len()), (0, 1));
    }

    #[test]
    fn a_number_is_chosen_from_a_range() {
        let mut all =
            read(json!({ "80/tcp": [{ "HostPort": "8000-8002" }], "81/tcp": [{ "HostPort": "8000-8002" }] }))
                .unwrap();
        let taken = BTreeSet::from([(PortProtocol::Tcp, 8000), (PortProtocol::Udp, 8001)]);
        choose(&mut all.ports, &all.ranges, taken).unwrap();
        let chosen: Vec<_> = all.ports.iter().map(|port| port.published_port).collect();
        assert_eq!(chosen, [Some(8001), Some(8002)]);
        let mut full =
            read(json!({ "80/tcp": [{ "HostPort": "8000-8000" }, { "HostPort": "8000-8001" }] })).unwrap();
        let taken = BTreeSet::from([(PortProtocol::Tcp, 8000), (PortProtocol::Tcp, 8001)]);
        let refused = choose(&mut full.ports, &full.ranges, taken)
            .unwrap_err()
            .to_string();
        assert!(
            refused.contains("8001 failed: port is already allocated"),
            "{refused}"
        );
    }

    #[test]
    fn an_exposed_range_stands_for_all_its_ports() {
        let targets = |text| exposed(text).map(|port| port.target_port).collect::<Vec<_>>();
        assert_eq!(targets("8000-8002/udp"), [8000, 8001, 8002]);
        assert_eq!(targets("80"), [80]);
        assert!(
            ["0/tcp", "9-8/tcp", "80/http", "x"]
                .map(targets)
                .iter()
                .all(Vec::is_empty)
        );
    }
}

//! Ranges of ports. The Engine API lists every port by itself; the store, the boards and the packet filter have one entry for a range.
//!
//! ```text
//!  request ── fold ──> store, tasks, network maps ── unfold ──> answer
//! ```

use crate::{CreateRequest, EmptyObject, PortBinding, PortConfig, PortProtocol, Service, ServiceSpec};
use crate::{Standalone, Task, container_port};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Fewer consecutive ports stay single ones, which every release reads.
pub const SHORTEST_RANGE: usize = 16;

/// Consecutive ports of one protocol; at least one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PortSpan {
    /// Protocol.
    pub protocol: PortProtocol,
    /// The lowest port.
    pub first: u16,
    /// The highest port.
    pub last: u16,
}

impl PortSpan {
    /// A port and so many after it, as far as there are ports.
    pub fn new(protocol: PortProtocol, first: u16, following: u16) -> Self {
        Self {
            protocol,
            first,
            last: first.saturating_add(following),
        }
    }

    /// Parses Docker's notation: `80`, `53/udp` or `8000-8010/tcp`.
    pub fn parse(text: &str) -> Option<Self> {
        let (numbers, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
        let (first, last) = numbers.split_once('-').unwrap_or((numbers, numbers));
        let number = |text: &str| text.parse::<u16>().ok().filter(|_| !text.starts_with('+'));
        let (protocol, first, last) = (PortProtocol::parse(protocol)?, number(first)?, number(last)?);
        (first <= last).then_some(Self {
            protocol,
            first,
            last,
        })
    }

    /// The ports' numbers.
    pub fn numbers(self) -> RangeInclusive<u16> {
        self.first..=self.last
    }

    /// The ports, each with its protocol.
    pub fn ports(self) -> impl Iterator<Item = (PortProtocol, u16)> {
        self.numbers().map(move |number| (self.protocol, number))
    }

    /// The bounds by which the ports are found in a sorted set or map.
    pub fn bounds(self) -> RangeInclusive<(PortProtocol, u16)> {
        (self.protocol, self.first)..=(self.protocol, self.last.max(self.first))
    }

    /// True if the port is among them.
    pub fn contains(self, protocol: PortProtocol, number: u16) -> bool {
        self.protocol == protocol && self.numbers().contains(&number)
    }

    /// True if both have a port in common.
    pub fn overlaps(self, other: Self) -> bool {
        self.protocol == other.protocol && self.first <= other.last && other.first <= self.last
    }
}

impl PortConfig {
    /// True if it stands for several ports.
    pub fn is_range(&self) -> bool {
        self.following > 0
    }

    /// The ports in the container.
    pub fn target_span(&self) -> PortSpan {
        PortSpan::new(
            self.protocol.unwrap_or_default(),
            self.target_port,
            self.following,
        )
    }

    /// The ports on the boards, if it has numbers yet.
    pub fn published_span(&self) -> Option<PortSpan> {
        Some(PortSpan::new(
            self.protocol.unwrap_or_default(),
            self.published()?,
            self.following,
        ))
    }

    /// True if this port of the boards leads to the container.
    pub fn publishes(&self, protocol: PortProtocol, number: u16) -> bool {
        self.published_span()
            .is_some_and(|span| span.contains(protocol, number))
    }

    /// The first published port that leads to the targets of `other`; none unless this one has all those targets.
    pub fn published_for(&self, other: &Self) -> Option<u16> {
        let (own, wanted) = (self.target_span(), other.target_span());
        let covers = own.contains(wanted.protocol, wanted.first) && wanted.last <= own.last;
        let offset = wanted.first.checked_sub(own.first).filter(|_| covers)?;
        self.published()?.checked_add(offset)
    }

    /// Its single ports.
    pub fn unfolded(&self) -> impl Iterator<Item = Self> {
        (0..=self.following).map_while(move |offset| {
            Some(Self {
                target_port: self.target_port.checked_add(offset)?,
                published_port: match self.published() {
                    Some(first) => Some(first.checked_add(offset)?),
                    None => self.published_port,
                },
                following: 0,
                ..self.clone()
            })
        })
    }
}

/// The same ports, each by itself.
pub fn unfold_ports(ports: &[PortConfig]) -> Vec<PortConfig> {
    ports.iter().flat_map(PortConfig::unfolded).collect()
}

/// The same ports, with a range for each long run of consecutive ones, in whichever order they come. A range takes the place of its first port.
pub fn fold_ports(ports: &[PortConfig]) -> Vec<PortConfig> {
    let singles = unfold_ports(ports);
    let mut sorted: Vec<(usize, &PortConfig)> = singles.iter().enumerate().collect();
    sorted.sort_by_key(|&(_, port)| (kind(port), port.target_port));
    let follows = |one: &(usize, &PortConfig), next: &(usize, &PortConfig)| {
        kind(one.1) == kind(next.1) && one.1.target_port.checked_add(1) == Some(next.1.target_port)
    };
    let mut folded = BTreeMap::new();
    for run in sorted.chunk_by(follows) {
        match *run {
            [(at, first), .., (_, last)] if run.len() >= SHORTEST_RANGE => {
                let range = PortConfig {
                    following: last.target_port - first.target_port,
                    ..first.clone()
                };
                folded.insert(at, range);
            }
            _ => folded.extend(run.iter().map(|&(at, port)| (at, port.clone()))),
        }
    }
    folded.into_values().collect()
}

/// All that the ports of a range have in common.
fn kind(port: &PortConfig) -> impl Ord {
    let shift = port
        .published()
        .map(|number| i32::from(number) - i32::from(port.target_port));
    let protocol = port.protocol.unwrap_or_default();
    (
        protocol,
        port.is_of_mesh(),
        port.host_ip,
        port.name.as_deref(),
        shift,
    )
}

impl ServiceSpec {
    /// The ports that it asks for.
    pub fn ports(&self) -> &[PortConfig] {
        let endpoint = self.endpoint_spec.as_ref();
        endpoint
            .and_then(|endpoint| endpoint.ports.as_deref())
            .unwrap_or_default()
    }
}

impl Service {
    /// True if a release that knows no ranges would lose ports of it.
    pub fn has_port_ranges(&self) -> bool {
        let specs = std::iter::once(&self.spec).chain(&self.previous_spec);
        let mut ports = specs
            .flat_map(ServiceSpec::ports)
            .chain(self.endpoint.ports.iter().flatten());
        ports.any(PortConfig::is_range) || self.standalone.as_ref().is_some_and(Standalone::has_port_ranges)
    }

    /// Lists every port by itself, as the Engine API does.
    pub fn unfold_ports(&mut self) {
        let specs = std::iter::once(&mut self.spec).chain(&mut self.previous_spec);
        let asked = specs
            .filter_map(|spec| spec.endpoint_spec.as_mut())
            .map(|endpoint| &mut endpoint.ports);
        let given = [&mut self.endpoint.spec.ports, &mut self.endpoint.ports];
        for ports in asked.chain(given).flatten() {
            *ports = unfold_ports(ports);
        }
    }
}

impl Task {
    /// True if a release that knows no ranges would lose ports of it.
    pub fn has_port_ranges(&self) -> bool {
        let standalone = self.origin.standalone.as_ref();
        self.origin.ports.iter().any(PortConfig::is_range)
            || standalone.is_some_and(Standalone::has_port_ranges)
    }
}

/// Consecutive entries of `PortBindings`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct BindingRange {
    /// The ports in the container.
    pub targets: PortSpan,
    /// The bindings of the first port. Numbers of boards' ports count up with the targets.
    pub bindings: Option<Vec<PortBinding>>,
}

impl Standalone {
    fn has_port_ranges(&self) -> bool {
        !self.exposed_ranges.is_empty() || !self.binding_ranges.is_empty()
    }

    /// Moves long runs of ports out of its request, into ranges.
    pub fn fold_ports(&mut self) {
        let Some(request) = &mut self.request else {
            return;
        };
        if let Some(exposed) = &mut request.exposed_ports {
            let runs = take_runs(exposed, |_, _| true);
            self.exposed_ranges.extend(runs.into_iter().map(|(span, _)| span));
        }
        if let Some(bound) = &mut request.host_config.port_bindings {
            let runs = take_runs(bound, |one, next| shifted(one.as_deref(), 1) == *next);
            let range = |(targets, bindings)| BindingRange { targets, bindings };
            self.binding_ranges.extend(runs.into_iter().map(range));
        }
    }

    /// Its request with all ports, as the client sent them.
    pub fn unfolded_request(&self) -> Option<CreateRequest> {
        let mut request = self.request.as_deref()?.clone();
        for port in self.exposed_ranges.iter().flat_map(|span| span.ports()) {
            request
                .exposed_ports
                .get_or_insert_default()
                .insert(name(port), EmptyObject {});
        }
        for range in &self.binding_ranges {
            let all = request.host_config.port_bindings.get_or_insert_default();
            for port in range.targets.ports() {
                let offset = port.1 - range.targets.first;
                all.insert(name(port), shifted(range.bindings.as_deref(), offset));
            }
        }
        Some(request)
    }
}

fn name((protocol, number): (PortProtocol, u16)) -> String {
    format!("{number}/{protocol}")
}

/// The bindings of the port that is `offset` further in a range. A binding that leaves the number open is the same for all.
fn shifted(bindings: Option<&[PortBinding]>, offset: u16) -> Option<Vec<PortBinding>> {
    let shift = |binding: &PortBinding| {
        let number = binding
            .host_port
            .parse::<u32>()
            .ok()
            .filter(|number| *number != 0 && offset != 0);
        let next = number.map(|number| number.saturating_add(offset.into()).to_string());
        PortBinding {
            host_ip: binding.host_ip.clone(),
            host_port: next.unwrap_or_else(|| binding.host_port.clone()),
        }
    };
    Some(bindings?.iter().map(shift).collect())
}

/// Removes long runs of consecutive ports from a map whose keys are like `80/tcp`. Returns each run with its first value.
fn take_runs<V: Clone>(
    all: &mut BTreeMap<String, V>,
    follows: impl Fn(&V, &V) -> bool,
) -> Vec<(PortSpan, V)> {
    // Other spellings stay as they are: `inspect` shows what the client sent.
    let usual = |key: &str| container_port(key).filter(|port| name(*port) == key);
    let mut sorted: Vec<_> = all
        .iter()
        .filter_map(|(key, value)| Some((usual(key)?, value)))
        .collect();
    sorted.sort_by_key(|(port, _)| *port);
    let runs = sorted.chunk_by(|(one, value), (next, next_value)| {
        one.0 == next.0 && one.1.checked_add(1) == Some(next.1) && follows(value, next_value)
    });
    let runs = runs.filter(|run| run.len() >= SHORTEST_RANGE).filter_map(|run| {
        let (((protocol, first), value), ((_, last), _)) = (*run.first()?, *run.last()?);
        Some((
            PortSpan {
                protocol,
                first,
                last,
            },
            value.clone(),
        ))
    });
    let runs: Vec<(PortSpan, V)> = runs.collect();
    for port in runs.iter().flat_map(|(span, _)| span.ports()) {
        all.remove(&name(port));
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::{Map, Value, json};

    fn range(published: Option<u16>, target_port: u16, following: u16) -> PortConfig {
        PortConfig {
            published_port: published,
            target_port,
            following,
            ..PortConfig::default()
        }
    }

    #[test]
    fn long_runs_become_ranges_in_any_order_and_short_ones_stay() {
        let ranges = [
            range(Some(20_000), 10_000, 10_000),
            range(None, 65_500, 35),
            range(Some(65_520), 100, 15),
        ];
        let mut singles = unfold_ports(&ranges);
        assert_eq!(singles.len(), 10_001 + 36 + 16);
        assert_eq!(singles[10_000], range(Some(30_000), 20_000, 0));
        assert_eq!(fold_ports(&singles), ranges);
        singles.reverse();
        assert!(fold_ports(&singles).iter().rev().eq(&ranges));
        let short = unfold_ports(&[range(Some(80), 80, 14)]);
        assert_eq!(fold_ports(&short), short);
    }

    #[test]
    fn a_single_port_is_stored_as_earlier_releases_store_it() {
        let stored = json!({ "TargetPort": 80, "PublishedPort": 8080 });
        assert_eq!(json!(range(Some(8080), 80, 0)), stored);
        assert_eq!(
            serde_json::from_value::<PortConfig>(stored).unwrap(),
            range(Some(8080), 80, 0)
        );
    }

    proptest! {
        #[test]
        fn folding_keeps_every_port(parts in proptest::collection::vec((0..3_u16, 1..60_u16, 0..40_u16, any::<bool>()), 0..5)) {
            let port = |&(shift, target, following, is_udp): &(u16, u16, u16, bool)| PortConfig {
                protocol: is_udp.then_some(PortProtocol::Udp),
                ..range((shift > 0).then_some(target + shift), target, following)
            };
            let singles = unfold_ports(&parts.iter().map(port).collect::<Vec<_>>());
            let sorted = |mut ports: Vec<PortConfig>| {
                ports.sort_by_key(|port| (port.protocol, port.target_port, port.published_port));
                ports
            };
            prop_assert_eq!(sorted(unfold_ports(&fold_ports(&singles))), sorted(singles));
        }
    }

    #[test]
    fn a_request_with_ranges_is_stored_small_and_shown_as_it_was_sent() {
        let (mut exposed, mut bound) = (Map::new(), Map::new());
        let mut publish = |port: String, host_port: String| {
            exposed.insert(port.clone(), json!({}));
            bound.insert(port, json!([{ "HostIp": "", "HostPort": host_port }]));
        };
        (10_000..=20_000).for_each(|port| publish(format!("{port}/udp"), (port + 10_000).to_string()));
        (20_001..20_100).for_each(|port| publish(format!("{port}/udp"), String::new()));
        publish("80/tcp".to_owned(), "8080".to_owned());
        publish("9999/UDP".to_owned(), "19999".to_owned());
        let sent: Value = json!({ "ExposedPorts": exposed, "HostConfig": { "PortBindings": bound } });
        let request: CreateRequest = serde_json::from_value(sent).unwrap();
        let mut standalone = Standalone {
            request: Some(Box::new(request.clone())),
            ..Standalone::default()
        };
        standalone.fold_ports();
        let stored = serde_json::to_string(&standalone).unwrap();
        assert!(stored.len() < 1_000, "{stored}");
        let read: Standalone = serde_json::from_str(&stored).unwrap();
        assert!(read.unfolded_request() == Some(request));
    }
}

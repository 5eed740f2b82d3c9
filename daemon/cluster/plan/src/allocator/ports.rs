//! Published ports: `endpoint.ports` is what the spec asks for, with a free number where it leaves the choice.
//!
//! Two services that ask for the same port are refused when they are written (`controlapi`); here only free
//! numbers are chosen, and a number once given stays.

use crate::draft::{Draft, Reason, Subject};
use model::{PortConfig, PortProtocol, PortSpan, PublishMode, Service};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// Numbers that are chosen from.
const DYNAMIC: RangeInclusive<u16> = 30_000..=32_767;
/// The same for ranges, which go on into the numbers that Docker chooses from where they find no room below.
const DYNAMIC_RANGES: RangeInclusive<u16> = 30_000..=60_999;

type TakenPorts = BTreeSet<(PortProtocol, u16)>;

/// Gives services the published ports that they lack.
pub fn apply(draft: &mut Draft<'_>) {
    let mut unsettled = draft.due_services();
    unsettled.retain(|service| !is_settled(service));
    if unsettled.is_empty() {
        return;
    }
    let services = draft.services();
    let mut taken: TakenPorts = services.iter().flat_map(|service| numbers(service)).collect();
    // A service there would be taken for the web page or the API.
    let own = draft.nodes().flat_map(|node| &node.description.chosen_ports);
    taken.extend(own.map(|number| (PortProtocol::Tcp, *number)));
    for service in &unsettled {
        // In case no number is free.
        draft.retry(Subject::Service(service.id.clone()));
        let (ports, reasons) = choose(service, &mut taken);
        draft.edit_service(&service.id, |service| {
            service.endpoint.spec = service.spec.endpoint_spec.clone().unwrap_or_default();
            service.endpoint.ports = Some(ports).filter(|ports| !ports.is_empty());
        });
        if draft
            .service(&service.id)
            .is_some_and(|now| now.endpoint != service.endpoint)
        {
            reasons.into_iter().for_each(|reason| draft.add_reason(reason));
        }
    }
}

/// True if the endpoint was made from this very spec and nothing in it is open.
fn is_settled(service: &Service) -> bool {
    let asked = service.spec.endpoint_spec.clone().unwrap_or_default();
    let given = service.endpoint.ports.as_deref().unwrap_or_default();
    asked == service.endpoint.spec
        && asked.ports.as_deref().unwrap_or_default().len() == given.len()
        && !given.iter().any(is_open)
}

/// True if a number is to be chosen. Ports of a task's own board are chosen there.
fn is_open(port: &PortConfig) -> bool {
    port.publish_mode.unwrap_or_default() == PublishMode::Ingress && port.published().is_none()
}

/// Numbers that a service has or asks for, in host mode too: the mesh can't have such a number on the boards of the service's tasks.
fn numbers(service: &Service) -> impl Iterator<Item = (PortProtocol, u16)> {
    let ports = service
        .spec
        .ports()
        .iter()
        .chain(service.endpoint.ports.iter().flatten());
    ports
        .filter_map(PortConfig::published_span)
        .flat_map(PortSpan::ports)
}

/// The lowest number from which on all of a port's numbers are free.
fn free(port: &PortConfig, taken: &TakenPorts) -> Option<u16> {
    let pool = if port.is_range() { DYNAMIC_RANGES } else { DYNAMIC };
    let mut first = *pool.start();
    loop {
        let span = PortSpan::new(port.protocol.unwrap_or_default(), first, port.following);
        if !pool.contains(&span.last) {
            return None;
        }
        match taken.range(span.bounds()).next_back() {
            Some((_, number)) => first = number + 1,
            None => return Some(first),
        }
    }
}

fn choose(service: &Service, taken: &mut TakenPorts) -> (Vec<PortConfig>, Vec<Reason>) {
    // As `controlapi` writes them: tasks are compared with them.
    let asked: Vec<PortConfig> = service
        .spec
        .ports()
        .iter()
        .map(PortConfig::with_defaults)
        .collect();
    let had = service
        .endpoint
        .ports
        .iter()
        .flatten()
        .filter(|old| old.is_of_mesh());
    // A number that the spec names itself is not handed on to another of its ports.
    let mut given: TakenPorts = asked
        .iter()
        .filter_map(PortConfig::published_span)
        .flat_map(PortSpan::ports)
        .collect();
    let (mut ports, mut reasons) = (Vec::new(), Vec::new());
    for mut port in asked {
        if is_open(&port) {
            let span = |first| PortSpan::new(port.protocol.unwrap_or_default(), first, port.following);
            let is_chosen = |first: &u16| {
                DYNAMIC_RANGES.contains(first) && given.range(span(*first).bounds()).next().is_none()
            };
            let kept = had
                .clone()
                .filter_map(|old| old.published_for(&port))
                .find(is_chosen);
            let (name, target) = (service.spec.name.clone(), port.target_port);
            match kept.or_else(|| free(&port, taken)) {
                Some(chosen) => {
                    taken.extend(span(chosen).ports());
                    given.extend(span(chosen).ports());
                    port.published_port = Some(chosen);
                    if kept.is_none() {
                        reasons.push(Reason::Port {
                            service: name,
                            target,
                            published: chosen,
                        });
                    }
                }
                None => reasons.push(Reason::NoPort {
                    service: name,
                    target,
                }),
            }
        }
        ports.push(port);
    }
    (ports, reasons)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::EndpointSpec;

    /// A service that publishes one port.
    fn publishing(port: PortConfig) -> Service {
        let mut service = Service::default();
        service.spec.endpoint_spec = Some(EndpointSpec {
            ports: Some(vec![port]),
            ..EndpointSpec::default()
        });
        service
    }

    #[test]
    fn a_port_that_tasks_have_on_their_boards_is_not_chosen_for_the_mesh() {
        let of_boards = publishing(PortConfig {
            target_port: 80,
            published_port: Some(30_000),
            publish_mode: Some(PublishMode::Host),
            ..PortConfig::default()
        });
        let open = publishing(PortConfig {
            target_port: 80,
            ..PortConfig::default()
        });
        let mut taken: TakenPorts = numbers(&of_boards).collect();
        let (ports, _) = choose(&open, &mut taken);
        assert_eq!(ports[0].published_port, Some(30_001));
    }

    #[test]
    fn a_port_that_a_client_wrote_without_its_mode_stays_what_it_is() {
        let asked = PortConfig {
            target_port: 80,
            ..PortConfig::default()
        };
        let given = vec![PortConfig {
            published_port: Some(30_005),
            ..asked.with_defaults()
        }];
        let mut service = publishing(asked);
        service.endpoint.ports = Some(given.clone());
        let (ports, _) = choose(&service, &mut TakenPorts::new());
        assert_eq!(ports, given);
    }

    #[test]
    fn a_range_gets_consecutive_free_numbers_and_keeps_them() {
        let mut service = publishing(PortConfig {
            target_port: 10_000,
            following: 10_000,
            ..PortConfig::default()
        });
        let mut taken = TakenPorts::from([(PortProtocol::Tcp, 30_500), (PortProtocol::Udp, 31_000)]);
        let (first, _) = choose(&service, &mut taken);
        assert_eq!(first[0].published_port, Some(30_501));
        assert_eq!(choose(&service, &mut taken).0[0].published_port, Some(40_502));
        assert_eq!(choose(&service, &mut taken).0[0].published_port, Some(50_503));
        assert_eq!(choose(&service, &mut taken).0[0].published_port, None);
        service.endpoint.ports = Some(first.clone());
        assert_eq!(choose(&service, &mut taken).0, first);
    }
}

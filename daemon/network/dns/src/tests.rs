//! A zone and questions about it.

mod ipv6;
mod loops;
mod malformed;
mod messages;
mod serve;
mod zone;

use std::net::Ipv4Addr;

use exec::OverlayEndpoint;
use hickory_proto::{
    op::{Edns, Message, MessageType, Query, ResponseCode},
    rr::{Name, RData, RecordType},
};
use model::network_map::{Endpoint, NetworkMap, NetworkService, Overlay};

use super::{
    message::{Parsed, Question, parse},
    zone::{TaskDns, Zone},
};

fn ip(text: &str) -> Ipv4Addr {
    text.parse().unwrap()
}

fn endpoint(service: &str, slot: u8, address: &str, accepts_connections: bool) -> Endpoint {
    Endpoint {
        task: format!("id{slot}").as_str().into(),
        name: format!("{service}.{slot}.id{slot}"),
        hostname: None,
        service: service.into(),
        node: "n".into(),
        address: ip(address),
        accepts_connections,
        targets: Vec::new(),
    }
}

fn service(name: &str, aliases: &[&str], address: Option<&str>) -> NetworkService {
    NetworkService {
        service: name.into(),
        name: name.to_owned(),
        aliases: aliases.iter().map(|&alias| alias.to_owned()).collect(),
        address: address.map(ip),
    }
}

fn overlay(name: &str, subnet: &str, endpoints: Vec<Endpoint>, services: Vec<NetworkService>) -> Overlay {
    Overlay {
        id: name.into(),
        name: name.to_owned(),
        vni: 4097,
        subnet: ip(subnet),
        prefix: 24,
        board: ip(subnet),
        ingress: name == "ingress",
        endpoints,
        services,
        ..Overlay::default()
    }
}

fn place(network: &str, address: &str) -> OverlayEndpoint {
    OverlayEndpoint {
        network: network.into(),
        address: ip(address),
        prefix: 24,
    }
}

/// A shop in front of a store; the task asked of is in both and in the routing mesh.
fn network_map() -> NetworkMap {
    let front = overlay(
        "front",
        "10.0.1.0",
        vec![
            endpoint("web", 1, "10.0.1.11", true),
            endpoint("web", 2, "10.0.1.12", true),
            endpoint("web", 3, "10.0.1.13", false),
            endpoint("shop", 1, "10.0.1.21", true),
            endpoint("lost", 1, "10.0.1.31", false),
        ],
        vec![
            service("web", &["www", "shared"], Some("10.0.1.2")),
            service("shop", &["shared"], Some("10.0.1.3")),
            service("lost", &[], None),
        ],
    );
    let back = overlay(
        "back",
        "10.0.2.0",
        vec![
            endpoint("db", 1, "10.0.2.11", true),
            endpoint("db", 2, "10.0.2.12", true),
            endpoint("db", 3, "10.0.2.13", true),
            endpoint("db", 4, "10.0.2.14", false),
        ],
        vec![
            service("db", &["store"], None),
            service("web", &[], Some("10.0.2.2")),
        ],
    );
    let elsewhere = overlay(
        "elsewhere",
        "10.0.3.0",
        vec![endpoint("secret", 1, "10.0.3.11", true)],
        vec![service("secret", &[], Some("10.0.3.2"))],
    );
    let ingress = overlay(
        "ingress",
        "10.0.0.0",
        vec![endpoint("open", 1, "10.0.0.11", true)],
        vec![service("open", &[], Some("10.0.0.2"))],
    );
    NetworkMap {
        number: 1,
        bound_ports: Vec::new(),
        board_ports: Vec::new(),
        lans: Vec::new(),
        routing: Default::default(),
        key: None,
        networks: vec![ingress, back, front, elsewhere],
        ports: Vec::new(),
    }
}

/// The same with 250 tasks of "web" in "front", more than any datagram has room for.
fn crowded(mut network_map: NetworkMap) -> NetworkMap {
    let mut networks = network_map.networks.iter_mut();
    let front = networks.find(|one| one.name == "front").unwrap();
    front.services = vec![service("web", &[], None)];
    let slots = (1..=250).map(|slot| endpoint("web", slot, &format!("10.0.1.{slot}"), true));
    front.endpoints = slots.collect();
    network_map
}

fn dns() -> TaskDns {
    TaskDns {
        links: Vec::new(),
        hostname: "0123456789ab".to_owned(),
        address: ip("172.30.0.5"),
        places: vec![
            place("ingress", "10.0.0.21"),
            place("front", "10.0.1.21"),
            place("back", "10.0.2.21"),
        ],
        in_bridge: false,
        on_lan: None,
        resolvers: Vec::new(),
    }
}

fn zone_of<'a>(network_map: &'a NetworkMap, dns: &'a TaskDns) -> Zone<'a> {
    Zone { network_map, dns }
}

fn question(name: &str, kind: RecordType, payload: Option<u16>) -> Vec<u8> {
    let mut message = Message::query();
    message.metadata.id = 77;
    message.metadata.recursion_desired = true;
    message.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    if let Some(payload) = payload {
        let mut edns = Edns::new();
        edns.set_max_payload(payload);
        message.set_edns(edns);
    }
    message.to_vec().unwrap()
}

fn asked(bytes: &[u8]) -> Question {
    match parse(bytes) {
        Parsed::Question(asked) => *asked,
        _ => panic!("not a question"),
    }
}

/// The answer of a zone; none if others are asked.
fn answer_in(
    network_map: &NetworkMap,
    dns: &TaskDns,
    name: &str,
    kind: RecordType,
    turn: usize,
) -> Option<Message> {
    let asked = asked(&question(name, kind, None));
    let bytes = asked.answer(&zone_of(network_map, dns), turn, asked.limit())?;
    let message = Message::from_vec(&bytes).unwrap();
    assert_eq!(
        (message.metadata.id, message.metadata.message_type),
        (77, MessageType::Response)
    );
    assert!(message.metadata.recursion_available && message.metadata.recursion_desired);
    assert_eq!(message.queries.len(), 1);
    Some(message)
}

fn answer(name: &str, kind: RecordType, turn: usize) -> Option<Message> {
    answer_in(&network_map(), &dns(), name, kind, turn)
}

fn addresses(message: &Message) -> Vec<String> {
    let text = |data: &RData| match data {
        RData::A(address) => address.to_string(),
        RData::AAAA(address) => address.to_string(),
        RData::PTR(name) => name.to_string(),
        other => panic!("{other:?}"),
    };
    message.answers.iter().map(|record| text(&record.data)).collect()
}

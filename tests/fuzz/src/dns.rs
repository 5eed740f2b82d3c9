//! Queries that a container sends to its name server.

use dns::message::{Parsed, Question, parse, with_id};
use dns::zone::{TaskDns, Zone};
use exec::OverlayEndpoint;
use hickory_proto::op::{Message, MessageType};
use hickory_proto::rr::RData;
use model::DualStack;
use model::network_map::{Endpoint, NetworkMap, NetworkService, Overlay};
use std::net::Ipv4Addr;
use std::sync::LazyLock;

/// The third octet of the task's own network, and of another.
const OWN: u8 = 1;
const FOREIGN: u8 = 2;

/// The service `web` has more tasks than a datagram has room for.
static NETWORK_MAP: LazyLock<NetworkMap> = LazyLock::new(|| NetworkMap {
    networks: vec![
        network("back", FOREIGN, "secret", 2),
        network("front", OWN, "web", 130),
    ],
    ..NetworkMap::default()
});

static TASK: LazyLock<TaskDns> = LazyLock::new(|| TaskDns {
    hostname: "0123456789ab".to_owned(),
    address: Ipv4Addr::new(172, 30, 0, 5),
    places: vec![OverlayEndpoint {
        network: "front".into(),
        address: Ipv4Addr::new(10, 0, OWN, 200),
        prefix: 24,
    }],
    in_bridge: true,
    on_lan: None,
    resolvers: Vec::new(),
    links: Vec::new(),
});

/// Checks a DNS message.
pub fn check(bytes: &[u8]) -> bool {
    match parse(bytes) {
        Parsed::Invalid => return false,
        Parsed::Rejected(reply) => assert!(reply_to(bytes, &reply, 512).answers.is_empty()),
        Parsed::Question(question) => check_question(bytes, &question),
    }
    true
}

fn check_question(bytes: &[u8], question: &Question) {
    let query = Message::from_vec(bytes).expect("hickory reads the question");
    let checked = |reply: &[u8], limit: u16| {
        let message = reply_to(bytes, reply, limit);
        assert_eq!(message.queries, query.queries);
        // A forwarded query has another ID, and only a reply with that ID counts.
        let other = !question.number();
        assert!(question.verdict_on(other, &with_id(reply, other)).is_some());
        assert_eq!(question.verdict_on(other, reply), None);
        message
    };
    assert_eq!(question.verdict_on(question.number(), bytes), None);
    checked(&question.server_failure(), 512);
    assert!(checked(&question.truncated(), 512).metadata.truncation);
    let zone = Zone {
        network_map: &NETWORK_MAP,
        dns: &TASK,
    };
    let answer = |limit| Some(checked(&question.answer(&zone, bytes.len(), limit)?, limit));
    let (by_udp, by_tcp) = (answer(question.limit()), answer(u16::MAX));
    assert_eq!(by_udp.is_some(), by_tcp.is_some());
    let Some((by_udp, by_tcp)) = by_udp.zip(by_tcp) else {
        return;
    };
    assert!(by_tcp.answers.starts_with(&by_udp.answers) && !by_tcp.metadata.truncation);
    assert_eq!(
        by_udp.metadata.truncation,
        by_udp.answers.len() < by_tcp.answers.len()
    );
    for record in &by_tcp.answers {
        let is_own = match &record.data {
            RData::A(address) => address.0.octets()[2] == OWN,
            RData::AAAA(address) => address.0.segments()[1] == u16::from(OWN),
            RData::PTR(name) => !name.0.to_ascii().ends_with(".back."),
            _ => false,
        };
        assert!(is_own, "{record}");
    }
}

/// Reads a reply, and checks what holds for all replies.
fn reply_to(query: &[u8], reply: &[u8], limit: u16) -> Message {
    assert!(reply.len() <= usize::from(limit));
    let message = Message::from_vec(reply).expect("a well-formed reply");
    assert_eq!(message.metadata.message_type, MessageType::Response);
    assert_eq!(reply[..2], query[..2]);
    assert!(
        matches!(parse(reply), Parsed::Invalid),
        "two servers would answer each other for ever"
    );
    message
}

/// A network with one service, whose virtual address is named `vip`, and whose tasks have its own name.
fn network(name: &str, octet: u8, service: &str, tasks: u8) -> Overlay {
    let address = |last| Ipv4Addr::new(10, 0, octet, last);
    let endpoint = |slot: u8| Endpoint {
        task: format!("id{slot}").as_str().into(),
        name: format!("{service}.{slot}.id{slot}"),
        hostname: None,
        service: service.into(),
        node: "node".into(),
        address: address(10 + slot),
        accepts_connections: true,
        targets: Vec::new(),
    };
    let named = |name: &str, address| NetworkService {
        service: service.into(),
        name: name.to_owned(),
        aliases: Vec::new(),
        address,
    };
    let ipv4 = format!("{}/24", address(0)).parse().expect("a subnet");
    let ipv6 = format!("fd00:{octet}::/64").parse().expect("a subnet");
    Overlay {
        id: name.into(),
        name: name.to_owned(),
        subnet: address(0),
        prefix: 24,
        dual_stack: DualStack::new(ipv4, ipv6, None),
        endpoints: (1..=tasks).map(endpoint).collect(),
        services: vec![named(service, None), named("vip", Some(address(2)))],
        ..Overlay::default()
    }
}

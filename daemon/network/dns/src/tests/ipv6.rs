//! Names in networks that carry IPv6.

use model::DualStack;

use super::*;
use crate::message::LARGE;

/// The networks of the others, where "front" carries IPv6.
fn network_map() -> NetworkMap {
    let mut network_map = super::network_map();
    for network in &mut network_map.networks {
        if network.name == "front" {
            let ipv6 = "fd00:1::/64".parse().unwrap();
            network.dual_stack = DualStack::new("10.0.1.0/24".parse().unwrap(), ipv6, None);
            network.endpoints[0].hostname = Some("first".to_owned());
        }
    }
    network_map
}

fn answer(name: &str, kind: RecordType, turn: usize) -> Option<Message> {
    answer_in(&network_map(), &dns(), name, kind, turn)
}

fn answers(name: &str, kind: RecordType) -> Vec<String> {
    let message = answer(name, kind, 0).unwrap_or_else(|| panic!("{name} is asked of others"));
    assert_eq!(message.metadata.response_code, ResponseCode::NoError, "{name}");
    addresses(&message)
}

#[test]
fn names_have_ipv6_addresses_beside_their_ipv4_ones() {
    let table: &[(&str, &[&str], &[&str])] = &[
        ("web.", &["10.0.1.2"], &["fd00:1::2"]),
        ("shared.", &["10.0.1.2", "10.0.1.3"], &["fd00:1::2", "fd00:1::3"]),
        (
            "tasks.web.",
            &["10.0.1.11", "10.0.1.12"],
            &["fd00:1::b", "fd00:1::c"],
        ),
        ("web.3.id3.front.", &["10.0.1.13"], &["fd00:1::d"]),
        ("first.", &["10.0.1.11"], &["fd00:1::b"]),
        ("0123456789ab.", &["10.0.1.21"], &["fd00:1::15"]),
        ("lost.", &[], &[]),
        // In a network that carries IPv4 only.
        ("web.back.", &["10.0.2.2"], &[]),
        ("db.", &["10.0.2.11", "10.0.2.12", "10.0.2.13"], &[]),
    ];
    for (name, ipv4, ipv6) in table {
        assert_eq!(answers(name, RecordType::A), *ipv4, "{name}");
        assert_eq!(answers(name, RecordType::AAAA), *ipv6, "{name}");
        assert!(answers(name, RecordType::MX).is_empty(), "{name}");
    }
    let second = answer("tasks.web.", RecordType::AAAA, 1).unwrap();
    let first = RData::AAAA("fd00:1::c".parse::<std::net::Ipv6Addr>().unwrap().into());
    assert_eq!(second.answers[0].data, first, "they take turns");
}

#[test]
fn ipv6_addresses_have_names() {
    let reversed = |address: &str| Name::from(address.parse::<std::net::Ipv6Addr>().unwrap()).to_ascii();
    for (address, name) in [
        ("fd00:1::b", "web.1.id1.front."),
        ("fd00:1::2", "web.front."),
        ("fd00:1::15", "shop.1.id1.front."),
    ] {
        assert_eq!(answers(&reversed(address), RecordType::PTR), [name], "{address}");
    }
    for nobody in ["fd00:1::c8", "fd00:1::1:b", "fd00:1::ffff:ffff:ffff:ffff"] {
        let message = answer(&reversed(nobody), RecordType::PTR, 0).unwrap();
        assert_eq!(message.metadata.response_code, ResponseCode::NXDomain, "{nobody}");
    }
    let long = reversed("fd00:1::b");
    for foreign in [
        &reversed("fd00:2::b"),
        &long[2..],
        &format!("0.{long}"),
        "g.ip6.arpa.",
        "10.ip6.arpa.",
    ] {
        assert!(answer(foreign, RecordType::PTR, 0).is_none(), "{foreign}");
    }
}

#[test]
fn ipv6_addresses_without_room_are_left_out() {
    let (network_map, dns) = (crowded(network_map()), dns());
    let zone = zone_of(&network_map, &dns);
    for (payload, few, many) in [(None, 14, 18), (Some(1232), 38, 44), (Some(65535), 100, 100)] {
        let asked = asked(&question("web.", RecordType::AAAA, payload));
        let bytes = asked.answer(&zone, 3, asked.limit()).unwrap();
        let message = Message::from_vec(&bytes).unwrap();
        assert!(
            bytes.len() <= usize::from(payload.unwrap_or(512).min(LARGE)),
            "{payload:?}"
        );
        assert!(
            (few..=many).contains(&message.answers.len()),
            "{payload:?}: {}",
            message.answers.len()
        );
        assert!(message.metadata.truncation);
    }
}

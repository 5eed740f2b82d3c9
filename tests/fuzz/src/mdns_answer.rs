//! Responses from the LAN to a query for `nas.local`.

use hickory_proto::op::{Message, MessageType};
use hickory_proto::rr::{Name, RecordType};
use resolver::mdns::addresses_in;
use std::net::IpAddr;

/// Checks an mDNS message.
pub fn check(bytes: &[u8]) -> bool {
    let name = Name::from_ascii("nas.local.").expect("a name");
    let found = [RecordType::A, RecordType::AAAA].map(|kind| {
        let found = addresses_in(bytes, &name, kind);
        assert!(found.len() <= 8);
        for address in &found {
            assert!(
                is_usable(address) && address.is_ipv4() == (kind == RecordType::A),
                "{address}"
            );
        }
        // The daemon also reads messages whose further records hickory refuses, but none with more than 255 queries or answers.
        if matches!(bytes.get(4..8), Some([0, _, 0, _]))
            && let Ok(message) = Message::from_vec(bytes)
        {
            assert_eq!(found, expected(&message, &name, kind));
        }
        found.len()
    });
    found != [0, 0]
}

fn expected(message: &Message, name: &Name, kind: RecordType) -> Vec<IpAddr> {
    if message.metadata.message_type == MessageType::Query {
        return Vec::new();
    }
    let answers = message.answers.iter();
    let answers =
        answers.filter(|record| record.name == *name && record.record_type() == kind && record.ttl > 0);
    answers
        .filter_map(|record| record.data.ip_addr())
        .filter(is_usable)
        .take(8)
        .collect()
}

fn is_usable(address: &IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => !matches!(address.octets(), [0, 0, 0, 0] | [127 | 224..=239, ..]),
        IpAddr::V6(address) => {
            u128::from(*address) > 1 && !matches!(address.segments()[0], 0xfe80..=0xfebf | 0xff00..)
        }
    }
}

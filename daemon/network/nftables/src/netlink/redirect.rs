//! The rule that changes the port of connections to one address, in the kernel's words.

use netlink_packet_netfilter::nftables::{
    ExpressionAttribute, Expressions, ListAttribute, Payload, Register,
};
use nix::libc::{NFT_PAYLOAD_NETWORK_HEADER, NFT_PAYLOAD_TRANSPORT_HEADER, c_int};

use super::balance::{equals, only, to_first};
use crate::{Balance, Redirect};

/// The offset of the destination in an IPv4 header, and in the header of a protocol with ports.
const ADDRESS_OFFSET: u32 = 16;
const PORT_OFFSET: u32 = 2;

/// The expressions of the rule.
pub fn expressions(
    &Redirect { protocol, from, to }: &Redirect,
) -> Option<Vec<ListAttribute<ExpressionAttribute>>> {
    let destination = Balance {
        protocol: None,
        to: vec![vec![(*from.ip()).into(), to.into()]],
    };
    let mut all = Vec::from(has(
        NFT_PAYLOAD_NETWORK_HEADER,
        ADDRESS_OFFSET,
        &from.ip().octets(),
    ));
    all.extend(only(protocol));
    all.extend(has(
        NFT_PAYLOAD_TRANSPORT_HEADER,
        PORT_OFFSET,
        &from.port().to_be_bytes(),
    ));
    all.extend(to_first(&destination)?);
    Some(all)
}

/// Goes on only if a header has these bytes at an offset.
fn has(header: c_int, offset: u32, bytes: &[u8]) -> [ListAttribute<ExpressionAttribute>; 2] {
    let load = Expressions::Payload(vec![
        Payload::DestinationRegister(Register::Reg1),
        Payload::Base(header.unsigned_abs()),
        Payload::Offset(offset),
        Payload::Len(bytes.len() as u32),
    ]);
    [load.into(), equals(bytes.to_vec())]
}

//! The rule that hands connections out in turn, in the kernel's words: a counter looks up the next destination in a map that has no
//! name, and the connection's destination is changed to that.
//!
//! The counter (`numgen`) and the change (`nat`) are not among the expressions of `netlink-packet-netfilter`, so their
//! attributes are numbered here. What nft notes for itself is noted too: it needs that to print the rule.

use model::PortProtocol;
use netlink_packet_netfilter::nftables::{
    Cmp, DataAttribute, ExpressionAttribute, Expressions, Immediate, ListAttribute, Lookup, Meta, MetaKey,
    Operator, Register, SetAttribute, SetDescription, SetElementAttribute, SetFlags,
};
use nix::libc::{NFT_NAT_DNAT, NFT_NG_INCREMENTAL};
use rtnetlink::packet_core::DefaultNla;

use crate::{
    Balance, Value, Values,
    value::{bytes, protocol_number},
};

/// Numbers of attributes: `enum nft_numgen_attributes` and `enum nft_nat_attributes`.
const NUMGEN_REGISTER: u16 = 1;
const NUMGEN_MODULUS: u16 = 2;
const NUMGEN_TYPE: u16 = 3;
const NUMGEN_OFFSET: u16 = 4;
const NAT_TYPE: u16 = 1;
const NAT_FAMILY: u16 = 2;
const NAT_ADDRESS_REGISTER: u16 = 3;
const NAT_PORT_REGISTER: u16 = 5;

/// The number of nft's type `integer`. Of joined types each has six bits.
const INTEGER: u32 = 4;
const IPV4: u32 = 7;
const IPV6: u32 = 8;
const PORT: u32 = 13;

/// The kernel finds a name by itself for a map that has none; until then it goes by its number in the transaction.
pub const NAMELESS: &str = "__map%d";

/// The kind of all destinations of a rule.
struct Kind {
    /// The number of its type to nft.
    number: u32,
    /// `NFPROTO_IPV4` or `NFPROTO_IPV6`.
    family: u32,
    /// The register that a port comes to stand in behind its address.
    port: Option<Register>,
}

impl Kind {
    fn of(destination: &Values) -> Option<Self> {
        let (address, family, behind) = match destination.first()? {
            Value::Ipv4(_) => (IPV4, 2, Register::Reg32_01),
            Value::Ipv6(_) => (IPV6, 10, Register::Reg2),
            _ => return None,
        };
        let has_port = destination.len() > 1;
        Some(Kind {
            number: if has_port { address << 6 | PORT } else { address },
            family,
            port: has_port.then_some(behind),
        })
    }
}

/// A rule and its map, which is to be in the same transaction before it.
pub struct BalanceMessages {
    /// The map.
    pub map: Vec<SetAttribute>,
    /// The map's elements.
    pub elements: Vec<ListAttribute<SetElementAttribute>>,
    /// The rule.
    pub expressions: Vec<ListAttribute<ExpressionAttribute>>,
}

impl BalanceMessages {
    /// With a map of this number, which no other one of the transaction has; none if there is no destination.
    pub fn of(rule: &Balance, map: u32) -> Option<Self> {
        let kind = Kind::of(rule.to.first()?)?;
        let to: Vec<Vec<u8>> = rule.to.iter().map(|to| bytes(to)).collect();
        let count = u32::try_from(to.len()).ok()?;
        let length = u32::try_from(to.first()?.len()).ok()?;
        let mut expressions = rule.protocol.map(only).unwrap_or_default();
        expressions.extend(hand_out(&kind, count, map));
        Some(BalanceMessages {
            map: describe(&kind, length, count, map),
            elements: (0..).zip(to).map(|(turn, to)| element(turn, to)).collect(),
            expressions,
        })
    }
}

/// The rule that leads to the first destination, without a map; none if there is no destination.
pub fn to_first(rule: &Balance) -> Option<Vec<ListAttribute<ExpressionAttribute>>> {
    let first = rule.to.first()?;
    let kind = Kind::of(first)?;
    let mut expressions = rule.protocol.map(only).unwrap_or_default();
    for (value, register) in first.chunks(1).zip([Register::Reg1, Register::Reg2]) {
        let load = Expressions::Immediate(vec![
            Immediate::DestinationRegister(register),
            Immediate::Data(DataAttribute::Value(bytes(value))),
        ]);
        expressions.push(load.into());
    }
    expressions.push(dnat(kind.family, kind.port.and(Some(Register::Reg2))));
    Some(expressions)
}

fn element(turn: u32, to: Vec<u8>) -> ListAttribute<SetElementAttribute> {
    ListAttribute::Element(vec![
        SetElementAttribute::Key(DataAttribute::Value(turn.to_ne_bytes().to_vec())),
        SetElementAttribute::Data(DataAttribute::Value(to)),
    ])
}

fn describe(kind: &Kind, length: u32, count: u32, map: u32) -> Vec<SetAttribute> {
    vec![
        SetAttribute::Name(NAMELESS.to_owned()),
        SetAttribute::Flags(SetFlags::Anonymous | SetFlags::Constant | SetFlags::Map),
        SetAttribute::KeyType(INTEGER),
        SetAttribute::KeyLen(4),
        SetAttribute::DataType(kind.number),
        SetAttribute::DataLen(length),
        SetAttribute::Id(map),
        SetAttribute::Description(vec![SetDescription::Size(count)]),
        SetAttribute::UserData(byte_orders(kind)),
    ]
}

/// Notes of nft's own on a map, without which it would print the turns' numbers backwards: type, length, value. Keys (0) are in the
/// processor's order (1), single values (1) in the network's (2).
fn byte_orders(kind: &Kind) -> Vec<u8> {
    let values: u32 = if kind.port.is_some() { 0 } else { 2 };
    let notes = [(0, 1_u32), (1, values)];
    let note = |(what, order): (u8, u32)| [what, 4].into_iter().chain(order.to_ne_bytes());
    notes.into_iter().flat_map(note).collect()
}

/// Goes on with one protocol only.
pub(super) fn only(protocol: PortProtocol) -> Vec<ListAttribute<ExpressionAttribute>> {
    let load = Expressions::Meta(vec![
        Meta::Key(MetaKey::L4Proto),
        Meta::DestinationRegister(Register::Reg1),
    ]);
    vec![load.into(), equals(vec![protocol_number(protocol)])]
}

/// Goes on only if the first register has this value.
pub(super) fn equals(value: Vec<u8>) -> ListAttribute<ExpressionAttribute> {
    Expressions::Cmp(vec![
        Cmp::SourceRegister(Register::Reg1),
        Cmp::Op(Operator::Equal),
        Cmp::Data(DataAttribute::Value(value)),
    ])
    .into()
}

fn hand_out(kind: &Kind, count: u32, map: u32) -> [ListAttribute<ExpressionAttribute>; 3] {
    let turn = raw(
        "numgen",
        &[
            (NUMGEN_REGISTER, u32::from(Register::Reg1)),
            (NUMGEN_MODULUS, count),
            (NUMGEN_TYPE, NFT_NG_INCREMENTAL.unsigned_abs()),
            (NUMGEN_OFFSET, 0),
        ],
    );
    let next = Expressions::Lookup(vec![
        Lookup::SourceRegister(Register::Reg1),
        Lookup::DestinationRegister(Register::Reg1),
        Lookup::Set(NAMELESS.to_owned()),
        Lookup::SetId(map),
    ]);
    [turn, next.into(), dnat(kind.family, kind.port)]
}

/// Changes a connection's destination to the address in the first register, and to the port in this one.
fn dnat(family: u32, port: Option<Register>) -> ListAttribute<ExpressionAttribute> {
    let mut attributes = vec![
        (NAT_TYPE, NFT_NAT_DNAT.unsigned_abs()),
        (NAT_FAMILY, family),
        (NAT_ADDRESS_REGISTER, u32::from(Register::Reg1)),
    ];
    attributes.extend(port.map(|port| (NAT_PORT_REGISTER, u32::from(port))));
    raw("nat", &attributes)
}

/// An expression that the crate has no type for.
fn raw(name: &str, attributes: &[(u16, u32)]) -> ListAttribute<ExpressionAttribute> {
    let attribute = |&(kind, value): &(u16, u32)| DefaultNla::new(kind, value.to_be_bytes().to_vec());
    Expressions::Other {
        expression_type: name.to_owned(),
        attributes: attributes.iter().map(attribute).collect(),
    }
    .into()
}

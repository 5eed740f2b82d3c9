//! Values that elements of sets and maps consist of: as nft writes them, and as the kernel has them.

use std::{
    fmt::Write,
    net::{Ipv4Addr, Ipv6Addr},
};

use model::PortProtocol;

/// The length of a link's name, with the zeros behind it.
const NAME: usize = 16;

/// The type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// An IPv4 address.
    Ipv4,
    /// An IPv6 address.
    Ipv6,
    /// A protocol that has ports.
    Protocol,
    /// A port.
    Port,
    /// A hardware address.
    Mac,
    /// A link's name.
    Link,
    /// A packet's mark.
    Mark,
}

/// A value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Value {
    /// An IPv4 address.
    Ipv4(Ipv4Addr),
    /// An IPv6 address.
    Ipv6(Ipv6Addr),
    /// A protocol that has ports.
    Protocol(PortProtocol),
    /// A port.
    Port(u16),
    /// A hardware address.
    Mac([u8; 6]),
    /// A link's name, at most 15 bytes.
    Link(String),
    /// A packet's mark.
    Mark(u32),
}

/// The types of joined values as nft writes them, like `inet_proto . inet_service`.
pub fn type_names(types: &[Type]) -> String {
    let names: Vec<&str> = types.iter().map(|one| one.name()).collect();
    names.join(" . ")
}

/// Joined values as nft writes them, like `tcp . 80`.
pub fn text(values: &[Value]) -> String {
    let mut text = String::new();
    for (n, value) in values.iter().enumerate() {
        if n > 0 {
            text.push_str(" . ");
        }
        value.write(&mut text);
    }
    text
}

/// Joined values as the kernel has them: each begins at a register of its own. One alone is not filled up.
pub fn bytes(values: &[Value]) -> Vec<u8> {
    if let [value] = values {
        return value.bytes();
    }
    let mut bytes = Vec::new();
    for value in values {
        bytes.extend(value.bytes());
        bytes.resize(bytes.len().next_multiple_of(4), 0);
    }
    bytes
}

/// A protocol's number.
pub fn protocol_number(protocol: PortProtocol) -> u8 {
    match protocol {
        PortProtocol::Tcp => 6,
        PortProtocol::Udp => 17,
        PortProtocol::Sctp => 132,
    }
}

impl Type {
    fn name(self) -> &'static str {
        match self {
            Type::Ipv4 => "ipv4_addr",
            Type::Ipv6 => "ipv6_addr",
            Type::Protocol => "inet_proto",
            Type::Port => "inet_service",
            Type::Mac => "ether_addr",
            Type::Link => "ifname",
            Type::Mark => "mark",
        }
    }
}

impl Value {
    fn write(&self, text: &mut String) {
        // Writing to a String cannot fail.
        let _ = match self {
            Value::Ipv4(address) => write!(text, "{address}"),
            Value::Ipv6(address) => write!(text, "{address}"),
            Value::Protocol(protocol) => write!(text, "{protocol}"),
            Value::Port(port) => write!(text, "{port}"),
            Value::Mac([a, b, c, d, e, f]) => {
                write!(text, "{a:02x}:{b:02x}:{c:02x}:{d:02x}:{e:02x}:{f:02x}")
            }
            Value::Link(name) => write!(text, "\"{name}\""),
            Value::Mark(mark) => write!(text, "{mark:#010x}"),
        };
    }

    fn bytes(&self) -> Vec<u8> {
        match self {
            Value::Ipv4(address) => address.octets().to_vec(),
            Value::Ipv6(address) => address.octets().to_vec(),
            Value::Protocol(protocol) => vec![protocol_number(*protocol)],
            Value::Port(port) => port.to_be_bytes().to_vec(),
            Value::Mac(octets) => octets.to_vec(),
            Value::Link(name) => {
                let mut bytes = name.as_bytes().to_vec();
                bytes.resize(NAME, 0);
                bytes
            }
            // The only one here that the kernel has in the processor's own order.
            Value::Mark(mark) => mark.to_ne_bytes().to_vec(),
        }
    }
}

impl From<Ipv4Addr> for Value {
    fn from(address: Ipv4Addr) -> Self {
        Value::Ipv4(address)
    }
}

impl From<Ipv6Addr> for Value {
    fn from(address: Ipv6Addr) -> Self {
        Value::Ipv6(address)
    }
}

impl From<PortProtocol> for Value {
    fn from(protocol: PortProtocol) -> Self {
        Value::Protocol(protocol)
    }
}

impl From<u16> for Value {
    fn from(port: u16) -> Self {
        Value::Port(port)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_values_begin_at_registers() {
        let port = [PortProtocol::Udp.into(), 8080.into()];
        assert_eq!(text(&port), "udp . 8080");
        assert_eq!(bytes(&port), [17, 0, 0, 0, 0x1f, 0x90, 0, 0]);
        let endpoint = [
            Value::Link("bramble-001001".to_owned()),
            Ipv4Addr::new(10, 0, 1, 13).into(),
        ];
        assert_eq!(text(&endpoint), "\"bramble-001001\" . 10.0.1.13");
        assert_eq!(bytes(&endpoint), b"bramble-001001\0\0\x0a\0\x01\x0d");
    }

    #[test]
    fn a_value_alone_is_not_filled_up() {
        assert_eq!(bytes(&[80.into()]), [0, 80]);
        let mac = [Value::Mac([2, 0x42, 10, 0, 1, 13])];
        assert_eq!(
            (text(&mac), bytes(&mac)),
            ("02:42:0a:00:01:0d".to_owned(), vec![2, 0x42, 10, 0, 1, 13])
        );
        let mark = [Value::Mark(0x0a00_0101)];
        assert_eq!(
            (text(&mark), bytes(&mark)),
            ("0x0a000101".to_owned(), 0x0a00_0101_u32.to_ne_bytes().to_vec())
        );
    }
}

//! Connections as the kernel lists them.

use std::net::SocketAddr;

use netlink_packet_netfilter::{
    NetfilterMessage, NetfilterMessageInner,
    conntrack::{
        ConntrackAttribute, ConntrackMessage, IPTuple, ProtoInfo, ProtoTuple, Protocol, Status, Tuple,
    },
};
use rtnetlink::packet_core::{NLA_TYPE_MASK, Nla, NlasIterator};

/// Numbers of the kernel's attributes of an SCTP association.
const CTA_PROTOINFO_SCTP: u16 = 3;
const CTA_PROTOINFO_SCTP_VTAG_REPLY: u16 = 3;

/// A connection and its server.
pub(super) struct ConntrackEntry {
    pub tuple: Vec<Tuple>,
    pub protocol: Protocol,
    pub caller: SocketAddr,
    pub called: SocketAddr,
    /// After all translations.
    pub server: SocketAddr,
    /// True if the server has ever answered.
    pub answered: bool,
    /// The tag by which the caller's SCTP knows packets to it.
    pub tag: Option<u32>,
}

impl ConntrackEntry {
    /// Reads it; none if a part that every connection has is missing.
    pub fn of(message: NetfilterMessage) -> Option<Self> {
        let NetfilterMessageInner::Conntrack(ConntrackMessage::New(attributes)) = message.inner else {
            return None;
        };
        let (mut made, mut reply, mut tag, mut answered) = (None, None, None, false);
        for attribute in attributes {
            match attribute {
                ConntrackAttribute::CtaTupleOrig(tuple) => made = Some(tuple),
                ConntrackAttribute::CtaTupleReply(tuple) => reply = Some(tuple),
                ConntrackAttribute::CtaStatus(status) => answered = status.contains(Status::SeenReply),
                ConntrackAttribute::CtaProtoInfo(state) => tag = state.iter().find_map(sctp_tag),
                _ => {}
            }
        }
        let tuple = made?;
        let (protocol, caller, called) = ends(&tuple)?;
        let (_, server, _) = ends(&reply?)?;
        Some(ConntrackEntry {
            tuple,
            protocol,
            caller,
            called,
            server,
            answered,
            tag,
        })
    }
}

/// The tag of packets to the caller; zero while the kernel has seen none.
fn sctp_tag(state: &ProtoInfo) -> Option<u32> {
    let ProtoInfo::Other(sctp) = state else {
        return None;
    };
    // Flags are left in the kind of what the library does not know.
    if sctp.kind() & NLA_TYPE_MASK != CTA_PROTOINFO_SCTP {
        return None;
    }
    let mut parts = vec![0; sctp.value_len()];
    sctp.emit_value(&mut parts);
    let mut parts = NlasIterator::new(parts.as_slice()).flatten();
    let tag = parts.find(|part| part.kind() == CTA_PROTOINFO_SCTP_VTAG_REPLY)?;
    let tag = u32::from_be_bytes(tag.value().try_into().ok()?);
    (tag != 0).then_some(tag)
}

/// Source and destination. Protocols without ports have zeros.
fn ends(tuple: &[Tuple]) -> Option<(Protocol, SocketAddr, SocketAddr)> {
    let (mut source, mut destination, mut protocol) = (None, None, None);
    let (mut from, mut to) = (0, 0);
    for part in tuple {
        match part {
            Tuple::Ip(parts) => {
                for part in parts {
                    match part {
                        IPTuple::SourceAddress(address) => source = Some(*address),
                        IPTuple::DestinationAddress(address) => destination = Some(*address),
                        _ => {}
                    }
                }
            }
            Tuple::Proto(parts) => {
                for part in parts {
                    match part {
                        ProtoTuple::Protocol(found) => protocol = Some(*found),
                        ProtoTuple::SourcePort(port) => from = *port,
                        ProtoTuple::DestinationPort(port) => to = *port,
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }
    Some((
        protocol?,
        SocketAddr::new(source?, from),
        SocketAddr::new(destination?, to),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rtnetlink::packet_core::{NlaBuffer, Parseable};

    #[test]
    fn the_tag_of_an_association_is_found() {
        // As of Linux 6.1: state, the tag of packets from the caller, that of packets to it.
        let attribute = [
            28, 0, 3, 0x80, 5, 0, 1, 0, 3, 0, 0, 0, 8, 0, 2, 0, 9, 9, 9, 9, 8, 0, 3, 0, 1, 2, 3, 4,
        ];
        let state = ProtoInfo::parse(&NlaBuffer::new(&attribute[..])).unwrap();
        assert_eq!(sctp_tag(&state), Some(0x0102_0304));
    }
}

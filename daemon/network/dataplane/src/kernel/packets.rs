//! Packets that no socket of the kernel's sends for us, to end connections between others. There are none between two families
//! of addresses.
//!
//! They are written out here: two packets of one form each take fewer lines than it takes to have `etherparse` and `crc32c` make them.

use std::net::{IpAddr, SocketAddr};

const TCP: u8 = 6;
const SCTP: u8 = 132;
/// A TCP segment without options and content, in bytes.
const SEGMENT: u8 = 20;
/// An SCTP packet with a chunk that has no content, in bytes.
const CHUNK: u8 = 16;

/// A TCP segment in which there is nothing but ACK, numbered zero.
pub fn segment(from: SocketAddr, to: SocketAddr) -> Option<Vec<u8>> {
    let (header, addresses) = header(TCP, SEGMENT, from.ip(), to.ip())?;
    let mut segment = between::<{ SEGMENT as usize }>(from, to);
    segment[12] = 5 << 4;
    segment[13] = 0x10;
    let sum = checksum(&addresses, &segment);
    segment[16..18].copy_from_slice(&sum.to_be_bytes());
    Some([header, addresses, segment.to_vec()].concat())
}

/// An SCTP packet that ends an association (RFC 9260, 3.3.7), with the tag by which its receiver knows it.
pub fn abort(from: SocketAddr, to: SocketAddr, tag: u32) -> Option<Vec<u8>> {
    let (header, addresses) = header(SCTP, CHUNK, from.ip(), to.ip())?;
    let mut packet = between::<{ CHUNK as usize }>(from, to);
    packet[4..8].copy_from_slice(&tag.to_be_bytes());
    // Chunk 6, no flags, four octets long.
    packet[12] = 6;
    packet[15] = 4;
    let sum = crc32c(&packet);
    packet[8..12].copy_from_slice(&sum.to_le_bytes());
    Some([header, addresses, packet.to_vec()].concat())
}

/// A header of IP for so many bytes, and the addresses that end it.
fn header(protocol: u8, length: u8, from: IpAddr, to: IpAddr) -> Option<(Vec<u8>, Vec<u8>)> {
    match (from, to) {
        (IpAddr::V4(from), IpAddr::V4(to)) => {
            // The kernel fills in the header's length, identifier and checksum.
            let header = [0x45, 0, 0, 0, 0, 0, 0, 0, 64, protocol, 0, 0];
            Some((header.to_vec(), [from.octets(), to.octets()].concat()))
        }
        (IpAddr::V6(from), IpAddr::V6(to)) => {
            let header = [0x60, 0, 0, 0, 0, length, protocol, 64];
            Some((header.to_vec(), [from.octets(), to.octets()].concat()))
        }
        _ => None,
    }
}

/// Nothing but the ports, which TCP and SCTP have at the same place.
fn between<const LENGTH: usize>(from: SocketAddr, to: SocketAddr) -> [u8; LENGTH] {
    let mut content = [0; LENGTH];
    content[0..2].copy_from_slice(&from.port().to_be_bytes());
    content[2..4].copy_from_slice(&to.port().to_be_bytes());
    content
}

/// SCTP's checksum (RFC 9260, appendix A).
fn crc32c(octets: &[u8]) -> u32 {
    let bit = |sum: u32| (sum >> 1) ^ (0x82f6_3b78 * (sum & 1));
    !octets.iter().fold(!0, |sum, octet| {
        (0..8).fold(sum ^ u32::from(*octet), |sum, _| bit(sum))
    })
}

/// TCP's, over addresses, protocol, length and segment.
fn checksum(addresses: &[u8], segment: &[u8]) -> u16 {
    let words = addresses.as_chunks().0.iter().chain(segment.as_chunks().0);
    let mut sum = words.fold(u32::from(TCP) + u32::from(SEGMENT), |sum, word| {
        sum + u32::from(u16::from_be_bytes(*word))
    });
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    !u16::try_from(sum).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Callers and called of both families, and where in their packets the addresses begin.
    fn ends() -> [(SocketAddr, SocketAddr, usize); 2] {
        [
            ("10.0.0.1:8080", "192.168.7.9:51000", 12),
            ("[fd00::1]:8080", "[fd00:7::9]:51000", 8),
        ]
        .map(|(from, to, header)| (from.parse().unwrap(), to.parse().unwrap(), header))
    }

    #[test]
    fn a_segment_is_one_that_a_kernel_takes() {
        for (from, to, header) in ends() {
            let packet = segment(from, to).unwrap();
            let (addresses, segment) = packet[header..].split_at(packet.len() - header - 20);
            // The sum over all with its checksum in place is nothing.
            assert_eq!(checksum(addresses, segment), 0);
            assert_eq!(segment[..4], [0x1f, 0x90, 0xc7, 0x38]);
        }
        assert!(segment("10.0.0.1:1".parse().unwrap(), "[::1]:1".parse().unwrap()).is_none());
    }

    #[test]
    fn an_abort_carries_the_tag_and_a_sum_over_all_but_itself() {
        // The check value of the catalogue of CRCs for CRC-32/ISCSI.
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
        for (from, to, _) in ends() {
            let mut packet = abort(from, to, 0x0102_0304).unwrap();
            let packet = packet.last_chunk_mut::<16>().unwrap();
            assert_eq!(packet[..8], [0x1f, 0x90, 0xc7, 0x38, 1, 2, 3, 4]);
            let sum = packet[8..12].to_vec();
            packet[8..12].fill(0);
            assert_eq!(sum, crc32c(packet).to_le_bytes());
        }
    }
}

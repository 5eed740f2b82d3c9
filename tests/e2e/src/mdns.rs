//! Names of the LAN, asked for as a laptop on the boards' network does.

use anyhow::Result;
use lab::Lab;
use std::net::{Ipv4Addr, Ipv6Addr, UdpSocket};
use std::time::Duration;

/// The switch's own address (tests/lab/README.md).
const SWITCH: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
/// The group and port of mDNS.
pub const GROUP: (Ipv4Addr, u16) = (Ipv4Addr::new(224, 0, 0, 251), 5353);
/// For an answer.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The types of records with an IPv4 and an IPv6 address.
const A: u8 = 1;
const AAAA: u8 = 28;

/// The address that answers to a name such as `home.local`, if any does within a second.
///
/// # Errors
/// If the question can't be sent.
pub fn resolve(lab: &Lab, name: &str) -> Result<Option<Ipv4Addr>> {
    Ok(address::<4>(&ask(lab, name, A)?, A).map(Ipv4Addr::from))
}

/// The same for its IPv6 address.
///
/// # Errors
/// If the question can't be sent.
pub fn resolve_ipv6(lab: &Lab, name: &str) -> Result<Option<Ipv6Addr>> {
    Ok(address::<16>(&ask(lab, name, AAAA)?, AAAA).map(Ipv6Addr::from))
}

/// The first answer to a question; empty if there is none.
fn ask(lab: &Lab, name: &str, kind: u8) -> Result<Vec<u8>> {
    let question = question(name, kind);
    lab.on_switch(move || {
        let socket = UdpSocket::bind((SWITCH, 0))?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        socket.send_to(&question, GROUP)?;
        let mut answer = [0; 4096];
        // An error means that nobody has answered in time.
        let length = socket.recv(&mut answer).unwrap_or_default();
        Ok(answer[..length].to_vec())
    })
}

fn question(name: &str, kind: u8) -> Vec<u8> {
    let mut bytes = vec![0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    for label in name.split('.') {
        bytes.push(u8::try_from(label.len()).unwrap_or_default());
        bytes.extend(label.as_bytes());
    }
    bytes.extend([0, 0, kind, 0, 1]);
    bytes
}

/// An address in an answer: its type, class IN (first bit: the only one), 4 bytes of time, its length, its bytes.
fn address<const BYTES: usize>(answer: &[u8], kind: u8) -> Option<[u8; BYTES]> {
    answer.windows(10 + BYTES).find_map(|record| match record {
        [0, found, 0 | 0x80, 1, _, _, _, _, 0, length, address @ ..]
            if *found == kind && usize::from(*length) == BYTES =>
        {
            address.try_into().ok()
        }
        _ => None,
    })
}

//! Parses the lists of sockets in `/proc/net`, which need no kernel module.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

use model::PortProtocol;

use super::Port;

/// The files below `/proc/net`. A kernel without IPv6 or SCTP lacks some.
pub const SOCKET_LISTS: [(PortProtocol, &str); 5] = [
    (PortProtocol::Tcp, "tcp"),
    (PortProtocol::Tcp, "tcp6"),
    (PortProtocol::Udp, "udp"),
    (PortProtocol::Udp, "udp6"),
    (PortProtocol::Sctp, "sctp/eps"),
];

const ESTABLISHED: &str = "01";
const SYN_RECEIVED: &str = "03";
/// The client has sent everything, and may still wait for the response.
const CLOSE_WAIT: &str = "08";
const LISTEN: &str = "0A";
const MAX_SERVERS: usize = 3;

/// A summary of a task's sockets, without those at loopback addresses.
#[derive(Debug, Default)]
pub struct Sockets {
    /// The ports that accept connections or datagrams.
    pub listening: BTreeSet<Port>,
    /// The TCP connections of clients outside the app.
    pub connections: usize,
    /// The first few servers outside the app with which the task has a TCP connection, or had one in the last minute.
    pub servers: BTreeSet<SocketAddr>,
}

impl Sockets {
    /// Adds the next line of a list, in which listeners come before connections. `app` has the app's own addresses.
    pub fn add(&mut self, protocol: PortProtocol, line: &str, app: &BTreeSet<IpAddr>) {
        let fields: Vec<&str> = line.split_whitespace().take(6).collect();
        let [_, local, remote, state, _, sctp_port] = fields[..] else {
            return;
        };
        if protocol == PortProtocol::Sctp {
            let port = sctp_port.parse::<u16>().ok();
            self.listening.extend(port.map(|port| (protocol, port)));
            return;
        }
        let Some((_, port)) = endpoint(local).filter(|(address, _)| !address.is_loopback()) else {
            return;
        };
        if protocol == PortProtocol::Udp || state == LISTEN {
            self.listening.insert((protocol, port));
            return;
        }

        let Some(peer) = endpoint(remote).filter(|(address, _)| !app.contains(address)) else {
            return;
        };
        if self.listening.contains(&(protocol, port)) {
            self.connections += usize::from([ESTABLISHED, SYN_RECEIVED, CLOSE_WAIT].contains(&state));
        } else if self.servers.len() < MAX_SERVERS {
            self.servers.insert(peer.into());
        }
    }
}

/// Parses `0100007F:0050`. The address consists of 32-bit words in the processor's byte order.
fn endpoint(text: &str) -> Option<(IpAddr, u16)> {
    let (words, port) = text.split_once(':')?;
    let mut bytes: Vec<u8> = Vec::new();
    for start in (0..words.len()).step_by(8) {
        let word = u32::from_str_radix(words.get(start..start + 8)?, 16).ok()?;
        bytes.extend(word.to_ne_bytes());
    }
    let address = match <[u8; 4]>::try_from(bytes.as_slice()) {
        Ok(ipv4) => IpAddr::from(ipv4),
        Err(_) => IpAddr::from(<[u8; 16]>::try_from(bytes.as_slice()).ok()?),
    };
    Some((address.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_open_connections_of_outside_clients_count() {
        let app = BTreeSet::from([IpAddr::from([10, 1, 0, 3])]);
        let mapped = "0000000000000000FFFF0000";
        let mapped = format!("{mapped}0200010A:0050 {mapped}0300010A:BF20 01");
        let mut sockets = Sockets::default();
        for (case, fields, connections) in [
            ("heading", "local_address rem_address st", 0),
            ("listener", "00000000:0050 00000000:0000 0A", 0),
            ("loopback listener", "0B00007F:9000 00000000:0000 0A", 0),
            ("health check", "0100007F:0050 0100007F:BF20 01", 0),
            ("own task", mapped.as_str(), 0),
            ("outgoing", "0200010A:BF20 0100010A:0050 01", 0),
            ("closed", "0200010A:0050 0100010A:BF20 06", 0),
            ("client", "0200010A:0050 0100010A:BF21 01", 1),
            ("handshake", "0200010A:0050 0100010A:BF22 03", 2),
        ] {
            sockets.add(PortProtocol::Tcp, &format!(" 0: {fields} 0:0 0:0 0"), &app);
            assert_eq!(sockets.connections, connections, "{case}");
        }
        assert_eq!(sockets.servers, BTreeSet::from([([10, 1, 0, 1], 80).into()]));
        assert_eq!(sockets.listening, BTreeSet::from([(PortProtocol::Tcp, 80)]));
    }
}

//! Claims: the datagrams by which boards elect the holder. A claim is JSON behind its HMAC.

use crate::Link;
use model::FloatingSetting;
use ring::{digest, hmac};
use serde::{Deserialize, Serialize};
use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use tokio::net::UdpSocket;

/// The UDP port of claims.
pub(crate) const PORT: u16 = 2377;
/// The longest claim, in bytes.
pub(crate) const MAX_SIZE: usize = 1024;

/// How well a board is suited to hold the address. Earlier fields count more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Rank {
    pub healthy: bool,
    pub wired: bool,
    /// Only managers serve the Engine API over TCP.
    pub manager: bool,
}

/// A board's statement that it holds the address, or is about to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Claim {
    /// False of a candidate.
    pub holds: bool,
    /// Absent if the holder asks to be replaced.
    pub rank: Option<Rank>,
    pub node: String,
    pub hostname: String,
    /// Absent until DHCP has given one.
    pub address: Option<Ipv4Addr>,
}

/// The key of one cluster's claims for one setting: a board with an outdated setting is not heard.
pub(crate) struct Key(hmac::Key);

impl Key {
    pub fn new(secret: &str, setting: FloatingSetting) -> Self {
        Self(hmac::Key::new(
            hmac::HMAC_SHA256,
            format!("{secret} {setting}").as_bytes(),
        ))
    }

    pub fn seal(&self, claim: &Claim) -> Vec<u8> {
        let json = serde_json::to_vec(claim).unwrap_or_default();
        [hmac::sign(&self.0, &json).as_ref(), &json].concat()
    }

    pub fn open(&self, datagram: &[u8]) -> Option<Claim> {
        let (tag, json) = datagram.split_at_checked(digest::SHA256_OUTPUT_LEN)?;
        hmac::verify(&self.0, json, tag).ok()?;
        serde_json::from_slice(json).ok()
    }
}

/// A UDP socket that broadcasts and receives on one link only. `shared`: other programs may have the port too.
pub(crate) fn broadcast_socket(link: &Link, port: u16, shared: bool) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM.nonblocking(), None)?;
    socket.set_broadcast(true)?;
    socket.set_reuse_address(shared)?;
    socket.bind_device(Some(link.name.as_bytes()))?;
    let bound = socket.bind(&SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)).into());
    bound.map_err(|error| io::Error::other(format!("UDP port {port}: {error}")))?;
    UdpSocket::from_std(socket.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_intact_claims_of_the_same_cluster_and_setting_are_read() {
        let claim = Claim {
            holds: true,
            node: "n1".to_owned(),
            ..Claim::default()
        };
        let key = Key::new("secret", FloatingSetting::Dhcp);
        let sealed = key.seal(&claim);
        assert_eq!(key.open(&sealed), Some(claim));
        assert_eq!(Key::new("other", FloatingSetting::Dhcp).open(&sealed), None);
        let fixed = FloatingSetting::Fixed(Ipv4Addr::new(10, 0, 0, 50));
        assert_eq!(Key::new("secret", fixed).open(&sealed), None);
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert_eq!((key.open(&changed), key.open(&sealed[..at])), (None, None));
        }
    }
}

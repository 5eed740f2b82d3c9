//! Announcements as messages of the call `Discovery/Introduce`.

use discovery::Announcement;
use rpc::proto::Introduction;
use std::net::SocketAddr;

/// The number of referrals in a reply.
pub(super) const MAX_REFERRALS: usize = 16;
/// The size of a message in bytes, which has room for all texts and referrals.
pub(super) const MAX_MESSAGE: usize = 8 << 10;

/// The message for a receiver; `complete`: the receiver is known to belong to this board's cluster.
pub(super) fn write(own: &Announcement, instance: u64, complete: bool) -> Introduction {
    let texts = match complete {
        true => own.texts(),
        false => own.brief().texts(),
    };
    Introduction {
        texts: texts.into_iter().collect(),
        port: own.port.into(),
        complete,
        instance,
        referrals: Vec::new(),
    }
}

/// The announcement of the sender, which listens on `port`.
pub(super) fn read(message: &Introduction, port: u16) -> Option<Announcement> {
    Announcement::read(port, |key| message.texts.get(key).cloned())
}

/// The referrals at which another board can be.
pub(super) fn referrals(message: &Introduction) -> Vec<SocketAddr> {
    let texts = message.referrals.iter().take(MAX_REFERRALS);
    let is_usable = |address: &SocketAddr| {
        let ip = address.ip().to_canonical();
        !ip.is_unspecified() && !ip.is_loopback() && !ip.is_multicast() && address.port() != 0
    };
    texts
        .filter_map(|text| text.parse().ok())
        .filter(is_usable)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn referrals_are_bounded_and_never_lead_to_loopback() {
        let bad = [
            "nas",
            "127.0.0.1:22",
            "[::ffff:127.0.0.1]:22",
            "0.0.0.0:2377",
            "224.0.0.251:2377",
            "10.0.0.1:0",
        ];
        let good = (1..100).map(|last| format!("10.0.0.{last}:2377"));
        let message = Introduction {
            referrals: bad.map(str::to_owned).into_iter().chain(good).collect(),
            ..Introduction::default()
        };
        let found = referrals(&message);
        assert_eq!(found.len(), MAX_REFERRALS - bad.len());
        assert_eq!(found[0].to_string(), "10.0.0.1:2377");
    }
}

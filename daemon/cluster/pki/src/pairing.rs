//! Proof of a short secret between a cluster and a board that it adopts: SPAKE2, with key confirmation.
//!
//! A side that lacks the secret gets one guess for each exchange, and nothing to guess at offline. The TLS channel's exporter is part of
//! both identities, so a machine in between, which holds two channels, can relay nothing.

use model::Hidden;
use ring::hmac;
use spake2::{Ed25519Group, Identity, Password, Spake2};

/// A side of the exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Party {
    /// The member that calls.
    Cluster,
    /// The board that answers.
    Newcomer,
}

impl Party {
    fn label(self) -> &'static [u8] {
        match self {
            Self::Cluster => b"bramble adoption, cluster",
            Self::Newcomer => b"bramble adoption, newcomer",
        }
    }
}

/// One side's exchange, until it has the other side's message.
pub struct Pairing(Spake2<Ed25519Group>);

impl Pairing {
    /// Begins an exchange on the channel with this exporter, and returns the message for the other side.
    pub fn start(party: Party, secret: &Hidden<String>, exporter: &[u8; 32]) -> (Self, Vec<u8>) {
        let identity = |party: Party| Identity::new(&[party.label(), exporter].concat());
        let (cluster, newcomer) = (identity(Party::Cluster), identity(Party::Newcomer));
        let password = Password::new(secret.reveal());

        let (state, message) = match party {
            Party::Cluster => Spake2::start_a(&password, &cluster, &newcomer),
            Party::Newcomer => Spake2::start_b(&password, &cluster, &newcomer),
        };
        (Self(state), message)
    }

    /// The key of the exchange; none if the other side's message is malformed. Both sides have the same key only if they had the
    /// same secret.
    pub fn finish(self, message: &[u8]) -> Option<PairingKey> {
        let key = self.0.finish(message).ok()?;
        Some(PairingKey(hmac::Key::new(hmac::HMAC_SHA256, &key)))
    }
}

/// The result of an exchange.
pub struct PairingKey(hmac::Key);

impl PairingKey {
    /// Shows the other side that `party` has this key.
    pub fn confirmation(&self, party: Party) -> Vec<u8> {
        hmac::sign(&self.0, party.label()).as_ref().to_vec()
    }

    /// True if `claimed` is the confirmation of `party`; takes the same time for any answer.
    pub fn is_confirmed(&self, party: Party, claimed: &[u8]) -> bool {
        hmac::verify(&self.0, party.label(), claimed).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(party: Party, secret: &str, channel: u8) -> (Pairing, Vec<u8>) {
        Pairing::start(party, &Hidden::new(secret.to_owned()), &[channel; 32])
    }

    #[test]
    fn only_the_same_secret_on_the_same_channel_is_confirmed() {
        for (secret, channel, is_same) in [("31612", 1, true), ("31613", 1, false), ("31612", 2, false)] {
            let (cluster, of_cluster) = start(Party::Cluster, "31612", 1);
            let (newcomer, of_newcomer) = start(Party::Newcomer, secret, channel);
            let cluster = cluster.finish(&of_newcomer).unwrap();
            let newcomer = newcomer.finish(&of_cluster).unwrap();

            let confirmation = newcomer.confirmation(Party::Newcomer);
            assert_eq!(cluster.is_confirmed(Party::Newcomer, &confirmation), is_same);
            assert!(!newcomer.is_confirmed(Party::Cluster, &confirmation), "sent back");
        }
    }

    #[test]
    fn malformed_messages_give_no_key() {
        let (_, own_side) = start(Party::Newcomer, "31612", 1);
        for message in [&[][..], b"A", &[b'A'; 200], &own_side] {
            assert!(start(Party::Newcomer, "31612", 1).0.finish(message).is_none());
        }
    }
}

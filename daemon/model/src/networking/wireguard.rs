//! WireGuard's keys: of boards for encrypted networks, and of the VPN and its devices.

use crate::Hidden;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_with::{DeserializeFromStr, SerializeDisplay};
use std::fmt;
use std::str::FromStr;
use x25519_dalek::{PublicKey, StaticSecret};

/// A public key for WireGuard (Curve25519), in base 64 like `wg` shows it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, SerializeDisplay, DeserializeFromStr)]
pub struct WireguardKey(pub [u8; 32]);

/// A private key with its public key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WireguardPair {
    /// The private key.
    pub private: Hidden<[u8; 32]>,
    /// The public key.
    pub public: WireguardKey,
}

impl WireguardPair {
    /// The pair of any 32 secret bytes.
    pub fn of(mut private: [u8; 32]) -> Self {
        // Clamped as in the kernel (RFC 7748), which would take the same key without that for a new one, and end all sessions.
        private[0] &= 0b1111_1000;
        private[31] = private[31] & 0b0111_1111 | 0b0100_0000;
        Self {
            public: WireguardKey(PublicKey::from(&StaticSecret::from(private)).to_bytes()),
            private: Hidden::new(private),
        }
    }

    /// The private key as WireGuard's files have it.
    pub fn private_text(&self) -> Hidden<String> {
        Hidden::new(BASE64_STANDARD.encode(self.private.reveal()))
    }
}

/// The text is not 32 bytes in base64.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid WireGuard key {0:?}: expected 32 bytes in base64")]
pub struct NoWireguardKey(pub String);

impl fmt::Display for WireguardKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&BASE64_STANDARD.encode(self.0))
    }
}

impl fmt::Debug for WireguardKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, out)
    }
}

impl FromStr for WireguardKey {
    type Err = NoWireguardKey;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bytes = BASE64_STANDARD.decode(text).ok();
        let key = bytes.and_then(|bytes| bytes.try_into().ok());
        key.map(Self).ok_or_else(|| NoWireguardKey(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_as_they_are_written_and_nothing_else_is() {
        let key = WireguardKey(std::array::from_fn(|n| n as u8));
        let text = serde_json::to_string(&key).unwrap();
        assert_eq!(text, "\"AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\"");
        assert_eq!(serde_json::from_str::<WireguardKey>(&text).unwrap(), key);
        for bad in ["", "AAEC", "no key at all", &text] {
            assert!(bad.parse::<WireguardKey>().is_err(), "{bad}");
        }
    }
}

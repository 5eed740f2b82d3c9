//! A board's own key pair: proves that the key by which boards name each other is its own.
//!
//! Boards announce their names to the whole LAN, so a name proves nothing. The private half never leaves the board; managers keep the
//! public half with the node, and whoever wants to take that node's place signs with the other.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::rand::SystemRandom;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};

use crate::Error;
use model::Hidden;

/// Keeps a signature for this from being one for anything else.
const PURPOSE: &[u8] = b"bramble board proof v1";

/// A board's own key pair. It does not print.
#[derive(Clone)]
pub struct BoardKey(Arc<Ed25519KeyPair>);

impl BoardKey {
    /// A new one, and its text for [`BoardKey::read`].
    ///
    /// # Errors
    /// If the system gives no random numbers.
    pub fn generate() -> Result<(Self, Hidden<String>), Error> {
        let document = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).map_err(|_| Error::Random)?;
        let text = STANDARD.encode(document.as_ref());
        let key = Self::read(&text).ok_or(Error::Random)?;
        Ok((key, Hidden::new(text)))
    }

    /// Reads the text of one; none if it is damaged.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let bytes = STANDARD.decode(text).ok()?;
        let pair = Ed25519KeyPair::from_pkcs8(&bytes).ok()?;
        Some(Self(Arc::new(pair)))
    }

    /// The public half, which managers keep.
    #[must_use]
    pub fn public(&self) -> String {
        STANDARD.encode(self.0.public_key())
    }

    /// Signs for one TLS channel and for the board's name: good nowhere else.
    #[must_use]
    pub fn prove(&self, exporter: &[u8; 32], board: &str) -> Vec<u8> {
        self.0.sign(&message(exporter, board)).as_ref().to_vec()
    }
}

/// True if the other end of a channel holds the private half of `public`.
#[must_use]
pub fn is_proven(public: &str, exporter: &[u8; 32], board: &str, signature: &[u8]) -> bool {
    let Ok(key) = STANDARD.decode(public) else {
        return false;
    };
    UnparsedPublicKey::new(&ED25519, key)
        .verify(&message(exporter, board), signature)
        .is_ok()
}

/// Only the last part has no fixed length.
fn message(exporter: &[u8; 32], board: &str) -> Vec<u8> {
    [PURPOSE, exporter.as_slice(), board.as_bytes()].concat()
}

impl std::fmt::Debug for BoardKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("BoardKey(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_counts_for_its_key_channel_and_board_only() {
        let (key, text) = BoardKey::generate().unwrap();
        let public = BoardKey::read(text.reveal()).unwrap().public();
        assert_eq!(public, key.public());
        let proof = key.prove(&[1; 32], "a");
        assert!(is_proven(&public, &[1; 32], "a", &proof));
        assert!(!is_proven(&public, &[2; 32], "a", &proof));
        assert!(!is_proven(&public, &[1; 32], "b", &proof));
        assert!(!is_proven(&public, &[1; 32], "a", &proof[..63]));
        assert!(!is_proven("", &[1; 32], "a", &proof));
        let (other, _) = BoardKey::generate().unwrap();
        assert!(!is_proven(&other.public(), &[1; 32], "a", &proof));
        assert!(BoardKey::read("damaged").is_none());
    }
}

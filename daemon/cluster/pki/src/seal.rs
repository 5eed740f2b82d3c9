//! Data at rest that nobody reads or changes without the key: ChaCha20-Poly1305 with a random nonce.
//!
//! Sealed: one version byte, 12 bytes of nonce, the ciphertext, 16 bytes of tag. Random nonces are safe for 2^32
//! seals with one key, which is a write every tenth of a second for thirteen years.

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use crate::Error;
use crate::secret::random;

const VERSION: u8 = 1;
const HEAD: usize = 1 + NONCE_LEN;
/// Bytes that sealing adds.
pub const OVERHEAD: usize = HEAD + 16;

/// Seals and opens with one key. It does not print.
#[derive(Clone)]
pub struct Sealer(LessSafeKey);

impl std::fmt::Debug for Sealer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Sealer(…)")
    }
}

impl Sealer {
    /// A sealer with this key.
    #[must_use]
    pub fn new(key: [u8; 32]) -> Self {
        // Fails only for a key of the wrong length, and this one has the right one.
        #[allow(clippy::unwrap_used)]
        Self(LessSafeKey::new(
            UnboundKey::new(&CHACHA20_POLY1305, &key).unwrap(),
        ))
    }

    /// Seals `plaintext` for the place that `aad` names: it opens only with the same `aad`.
    ///
    /// # Errors
    /// [`Error::Random`].
    pub fn seal(&self, aad: &[u8], plaintext: &[u8]) -> Result<Vec<u8>, Error> {
        let nonce: [u8; NONCE_LEN] = random()?;
        let mut sealed = Vec::with_capacity(plaintext.len() + OVERHEAD);
        sealed.push(VERSION);
        sealed.extend(nonce);
        sealed.extend(plaintext);
        let nonce = Nonce::assume_unique_for_key(nonce);
        let tag = self
            .0
            .seal_in_place_separate_tag(nonce, Aad::from(aad), &mut sealed[HEAD..])
            .map_err(|_| Error::Sealed)?;
        sealed.extend(tag.as_ref());
        Ok(sealed)
    }

    /// Opens what [`Sealer::seal`] made.
    ///
    /// # Errors
    /// [`Error::Sealed`] if a single bit is different, or the `aad` or the key is another.
    pub fn open(&self, aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>, Error> {
        let [VERSION, rest @ ..] = sealed else {
            return Err(Error::Sealed);
        };
        let (nonce, rest) = rest.split_at_checked(NONCE_LEN).ok_or(Error::Sealed)?;
        let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| Error::Sealed)?;
        let mut content = rest.to_vec();
        let length = self
            .0
            .open_in_place(nonce, Aad::from(aad), &mut content)
            .map_err(|_| Error::Sealed)?
            .len();
        content.truncate(length);
        Ok(content)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn only_sealed_data_opens(
            plaintext in prop::collection::vec(any::<u8>(), 0..200),
            aad in prop::collection::vec(any::<u8>(), 0..20),
            at: prop::sample::Index,
            flip in 1_u8..=255,
        ) {
            let sealer = Sealer::new([3; 32]);
            let sealed = sealer.seal(&aad, &plaintext).unwrap();
            prop_assert_eq!(sealed.len(), plaintext.len() + OVERHEAD);
            prop_assert_eq!(&sealer.open(&aad, &sealed).unwrap(), &plaintext);

            let mut changed = sealed.clone();
            let at = at.index(changed.len());
            changed[at] ^= flip;
            prop_assert!(sealer.open(&aad, &changed).is_err());
            prop_assert!(sealer.open(&aad, &sealed[..at]).is_err());
            prop_assert!(sealer.open(b"another place, longer than any", &sealed).is_err());
            prop_assert!(Sealer::new([4; 32]).open(&aad, &sealed).is_err());
        }
    }
}

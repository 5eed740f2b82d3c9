//! restic's encryption, which `rustic_core` does not export.

use crate::error::Error;
use aes256ctr_poly1305aes::aead::Aead as _;
use aes256ctr_poly1305aes::{Aes256CtrPoly1305Aes, Key, Nonce};
use ring::digest::{Digest, SHA256, digest};
use ring::rand::{SecureRandom as _, SystemRandom};
use rustic_core::Id;
use rustic_core::repofile::MasterKey;
use serde::Serialize;
use serde::de::DeserializeOwned;

const NONCE_LENGTH: usize = 16;
/// The bytes that sealing adds: the nonce and the MAC.
pub(crate) const SEAL_OVERHEAD: usize = NONCE_LENGTH + 16;
/// The first byte of a file whose JSON is compressed.
pub(crate) const COMPRESSED: u8 = 2;
/// Largest JSON of a lock, in bytes.
const MAX_JSON: usize = 64 << 10;

/// The id of a file or a blob with this content.
pub(crate) fn id_of(content: &[u8]) -> Id {
    id_from(&digest(&SHA256, content))
}

/// The id that is this SHA-256.
pub(crate) fn id_from(hash: &Digest) -> Id {
    Id::new(hash.as_ref().try_into().unwrap_or_default())
}

/// A repository's master key, or the key that seals the master key.
#[derive(Clone)]
pub(crate) struct Cipher(Key);

impl Cipher {
    pub fn new(key: &MasterKey) -> Result<Self, Error> {
        let parts = [&key.encrypt, &key.mac.k, &key.mac.r]
            .into_iter()
            .flatten()
            .copied();
        let key = Key::from_exact_iter(parts.collect::<Vec<u8>>());
        key.map(Self)
            .ok_or_else(|| Error::Failed("the repository's master key has the wrong length".to_owned()))
    }

    pub fn from_bytes(key: [u8; 64]) -> Self {
        Self(key.into())
    }

    pub fn seal(&self, plain: &[u8]) -> Result<Vec<u8>, Error> {
        let mut nonce = Nonce::default();
        let sealed = SystemRandom::new().fill(&mut nonce).ok();
        let sealed = sealed.and_then(|()| Aes256CtrPoly1305Aes::new(&self.0).encrypt(&nonce, plain).ok());
        let sealed = sealed.ok_or_else(|| Error::Failed("encrypting a repository file failed".to_owned()))?;
        Ok([&nonce[..], &sealed].concat())
    }

    /// Returns `None` if the content is damaged.
    pub fn open(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, rest) = sealed.split_first_chunk::<NONCE_LENGTH>()?;
        Aes256CtrPoly1305Aes::new(&self.0)
            .decrypt(&Nonce::from(*nonce), rest)
            .ok()
    }

    pub fn seal_json(&self, value: &impl Serialize) -> Result<Vec<u8>, Error> {
        self.seal(&serde_json::to_vec(value).map_err(|error| Error::Failed(error.to_string()))?)
    }

    /// Reads a small file. Returns `None` if it is damaged.
    pub fn open_json<T: DeserializeOwned>(&self, sealed: &[u8]) -> Option<T> {
        let plain = self.open(sealed)?;
        match plain.split_first()? {
            (&COMPRESSED, rest) => serde_json::from_slice(&zstd::bulk::decompress(rest, MAX_JSON).ok()?).ok(),
            _ => serde_json::from_slice(&plain).ok(),
        }
    }
}

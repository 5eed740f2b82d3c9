//! Encryption of everything that the store writes, with a key supplied by the store's owner.

use crate::failure::{Failure, Result};
use model::DiskFault;

/// Authenticated encryption. `aad` binds a ciphertext to its location: moved elsewhere, it fails to decrypt.
pub trait Seal: Send + Sync + 'static {
    /// Encrypts; `None` if the kernel provides no randomness.
    fn seal(&self, aad: &[u8], plain: &[u8]) -> Option<Vec<u8>>;
    /// Decrypts; `None` if authentication fails.
    fn open(&self, aad: &[u8], sealed: &[u8]) -> Option<Vec<u8>>;
}

/// Seals bytes for their place.
pub(crate) fn seal(with: &dyn Seal, aad: &[u8], plain: &[u8]) -> Result<Vec<u8>> {
    let no_randomness = || {
        Failure::Disk(DiskFault::Failing(
            "reading random bytes from the kernel failed".to_owned(),
        ))
    };
    with.seal(aad, plain).ok_or_else(no_randomness)
}

/// Opens what [`seal`] made for the same place.
pub(crate) fn open(with: &dyn Seal, aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>> {
    with.open(aad, sealed)
        .ok_or_else(|| Failure::Damaged("damaged, or sealed with another key".to_owned()))
}

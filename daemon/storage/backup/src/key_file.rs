//! The file that holds a repository's master key, sealed with the owner's key.

use crate::cipher::Cipher;
use crate::error::Error;
use ring::rand::{SecureRandom as _, SystemRandom};
use rustic_core::repofile::{KeyFile, MasterKey};

/// The cost of scrypt, as the logarithm of its parameter N. Every job pays this cost, in time and in 1 KiB of memory for each N.
///
/// Stretching protects a password that can be guessed. It adds nothing to the 140 random bits of a generated key.
fn cost(key: &str) -> u8 {
    match model::backup_key::is_generated(key) {
        true => 12,
        false => 17,
    }
}

/// The content of a new key file.
pub(crate) fn seal(master: &MasterKey, key: &str) -> Result<Vec<u8>, Error> {
    let failed = || Error::Failed("deriving the repository's key failed".to_owned());
    let (mut salt, mut derived, cost) = (vec![0; 64], [0; 64], cost(key));
    SystemRandom::new().fill(&mut salt).map_err(|_| failed())?;
    let params = scrypt::Params::new(cost, 8, 1).map_err(|_| failed())?;
    scrypt::scrypt(key.as_bytes(), &salt, &params, &mut derived).map_err(|_| failed())?;
    let file = KeyFile {
        hostname: None,
        username: None,
        created: None,
        kdf: "scrypt".to_owned(),
        n: 1 << cost,
        r: params.r(),
        p: params.p(),
        data: Cipher::from_bytes(derived).seal_json(master)?,
        salt,
    };
    serde_json::to_vec(&file).map_err(|error| Error::Failed(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_generated_key_is_stretched_less() {
        assert_eq!(cost(&model::backup_key::generate(rand::random())), 12);
        for chosen in [
            "",
            "hunter2",
            "the aardvark and the red apple tree",
            "THEAARDVARKANDTHEREDAPPLETRE",
        ] {
            assert_eq!(cost(chosen), 17, "{chosen}");
        }
    }
}

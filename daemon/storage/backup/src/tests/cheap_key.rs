//! Repositories that open quickly: with its usual cost, scrypt would take most of the tests' time. `repository::tests` has real keys.

use super::KEY;
use crate::cipher::Cipher;
use crate::error::Error;
use crate::kind::Kind;
use crate::repository::{Opened, Prepared, create_prepared};
use rustic_core::Credentials;
use rustic_core::repofile::{KeyFile, MasterKey};

/// The cost of scrypt, as the logarithm of its parameter N. The usual one is 17.
const LOG_N: u8 = 4;

/// Creates a repository that Bramble and restic open with [`KEY`].
pub fn create(prepared: Prepared) -> Result<Opened, Error> {
    let master = MasterKey::new();
    let opened = create_prepared(prepared, &Credentials::Masterkey(master.clone()))?;
    opened.storage.add(Kind::Key, key_file(&master)?)?;
    Ok(opened)
}

fn key_file(master: &MasterKey) -> Result<Vec<u8>, Error> {
    let (salt, mut derived) = (vec![0; 64], [0; 64]);
    let params = scrypt::Params::new(LOG_N, 8, 1).unwrap();
    scrypt::scrypt(KEY.as_bytes(), &salt, &params, &mut derived).unwrap();
    let mut key = MasterKey::new();
    key.encrypt = derived[..32].to_vec();
    key.mac.k = derived[32..48].to_vec();
    key.mac.r = derived[48..].to_vec();
    let file = KeyFile {
        hostname: None,
        username: None,
        created: None,
        kdf: "scrypt".to_owned(),
        n: 1 << LOG_N,
        r: params.r(),
        p: params.p(),
        data: Cipher::new(&key)?.seal_json(master)?,
        salt,
    };
    Ok(serde_json::to_vec(&file).unwrap())
}

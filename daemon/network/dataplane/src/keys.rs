//! The board's key pair for encrypted networks. The private key never leaves the board: it is only in a local file and in the kernel.
//! If the file is removed, as when a board leaves its cluster, the next read generates a new pair.

use std::{
    io::{Error as IoError, ErrorKind},
    path::PathBuf,
    sync::Arc,
};

use model::WireguardPair;
use rand::Rng as _;
use tokio::sync::Mutex;

use crate::Error;

/// The file of the board's pair of keys. Copies look at the same one.
#[derive(Clone)]
pub struct Keys {
    path: PathBuf,
    /// The last pair read. Locked while a new pair is generated, so that concurrent readers get the same one.
    seen: Arc<Mutex<Option<WireguardPair>>>,
}

impl Keys {
    /// Those in the file at `path`.
    pub fn at(path: PathBuf) -> Self {
        Keys {
            path,
            seen: Arc::default(),
        }
    }

    /// The pair in the file. A new one is made if there is none, or if the file has no key; other boards get its public key.
    ///
    /// # Errors
    /// [`Error::Kernel`] if the file can't be read or written.
    pub async fn pair(&self) -> Result<WireguardPair, Error> {
        let mut seen = self.seen.lock().await;
        let there = match (tokio::fs::read(&self.path).await, &*seen) {
            (Ok(bytes), _) => <[u8; 32]>::try_from(bytes).ok(),
            (Err(error), _) if error.kind() == ErrorKind::NotFound => None,
            // A card that fails must not take the board out of its cluster: the kernel has this pair.
            (Err(_), Some(pair)) => return Ok(pair.clone()),
            (Err(error), None) => return Err(Error::kernel("reading", self.path.display())(error)),
        };
        let private = match there {
            Some(private) => private,
            None => self.make().await?,
        };
        let pair = WireguardPair::of(private);
        *seen = Some(pair.clone());
        Ok(pair)
    }

    async fn make(&self) -> Result<[u8; 32], Error> {
        let mut private = [0; 32];
        rand::rng().fill_bytes(&mut private);
        let path = self.path.clone();
        let write = move || atomicfile::write(&path, &private, atomicfile::PRIVATE);
        let written = tokio::task::spawn_blocking(write).await;
        let written = written.unwrap_or_else(|error| Err(IoError::other(error)));
        written.map_err(Error::kernel("writing", self.path.display()))?;
        tracing::info!("generated a new WireGuard key for this board");
        Ok(private)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn the_public_key_is_that_of_rfc_7748() {
        // Section 5.2: nine times nine, once.
        let mut nine = [0; 32];
        nine[0] = 9;
        let pair = WireguardPair::of(nine);
        let hex: String = pair.public.0.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(
            hex,
            "422c8e7a6227d7bca1350b3e2bb7279f7897b87bb6854b783c60e80311ae3079"
        );
        assert!(format!("{pair:?}").contains("(hidden)"));
    }

    #[tokio::test]
    async fn a_pair_is_made_once_and_anew_when_it_is_gone_or_torn() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("wireguard.key");
        let keys = Keys::at(path.clone());
        let (first, at_once) = tokio::join!(keys.pair(), keys.pair());
        let first = first.unwrap();
        assert_eq!(at_once.unwrap(), first);
        assert_eq!(
            std::fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o600
        );
        assert_eq!(Keys::at(path.clone()).pair().await.unwrap(), first);
        std::fs::write(&path, b"torn").unwrap();
        let second = keys.pair().await.unwrap();
        assert_ne!(second, first);
        std::fs::remove_file(&path).unwrap();
        let third = keys.pair().await.unwrap();
        assert_ne!(third, second);
        std::fs::remove_file(&path).unwrap();
        std::fs::create_dir(&path).unwrap();
        assert_eq!(keys.pair().await.unwrap(), third, "it can't be read any more");
    }
}

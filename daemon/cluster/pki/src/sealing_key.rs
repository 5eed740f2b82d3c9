//! The key of a [`Sealer`], in its file.

use std::path::Path;

use crate::lock::{self, Lock};
use crate::secret::random;
use crate::{Error, Sealer};

impl Sealer {
    /// Reads the key from a file; none if there is no such file.
    ///
    /// # Errors
    /// [`Error::Locked`], [`Error::File`]; [`Error::Unusable`] if the file is not a key.
    pub fn load(path: &Path, lock: Option<&Lock>) -> Result<Option<Self>, Error> {
        let Some(content) = lock::read(path, lock)? else {
            return Ok(None);
        };
        let key = content.try_into().map_err(|content: Vec<u8>| {
            Error::unusable(
                "the sealing key",
                format!("{} has {} bytes, not 32", path.display(), content.len()),
            )
        })?;
        // A card may return zeros for a block that it has lost.
        if key == [0; 32] {
            return Err(Error::unusable(
                "the sealing key",
                format!("{} is blank", path.display()),
            ));
        }
        Ok(Some(Self::new(key)))
    }

    /// Reads the key from a file, or makes one and saves it there (0600, whole or not at all), sealed if there is a lock.
    ///
    /// # Errors
    /// As [`Sealer::load`]. A damaged key is never replaced: what it sealed would be lost.
    pub fn load_or_create(path: &Path, lock: Option<&Lock>) -> Result<Self, Error> {
        if let Some(sealer) = Self::load(path, lock)? {
            return Ok(sealer);
        }
        let key = random()?;
        lock::write(path, &key, lock)?;
        Ok(Self::new(key))
    }

    /// Writes the key in a file anew: opened with one lock if it is sealed, sealed with the other. It is no error if there is
    /// none.
    ///
    /// # Errors
    /// As [`Sealer::load_or_create`].
    pub fn rewrite(path: &Path, from: Option<&Lock>, to: Option<&Lock>) -> Result<(), Error> {
        match lock::read(path, from)? {
            Some(key) => lock::write(path, &key, to),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn the_key_file_is_private_and_made_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("seal.key");
        let sealed = Sealer::load_or_create(&path, None)
            .unwrap()
            .seal(b"log 1", b"content")
            .unwrap();
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(
            Sealer::load_or_create(&path, None)
                .unwrap()
                .open(b"log 1", &sealed)
                .unwrap(),
            b"content"
        );
    }

    #[test]
    fn a_damaged_key_is_reported_and_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("seal.key");
        std::fs::write(&path, b"short").unwrap();
        assert!(matches!(
            Sealer::load_or_create(&path, None),
            Err(Error::Unusable { .. })
        ));
        assert_eq!(std::fs::read(&path).unwrap(), b"short");
    }
}

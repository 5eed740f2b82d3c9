//! Receives a bundle onto the data partition, limited by its announced size and the free space.

use crate::slots::install::blocking;
use crate::slots::{Error, Paths};
use bytes::Bytes;
use nix::sys::statvfs::statvfs;
use std::path::PathBuf;
use tokio::fs::File;
use tokio::io::AsyncWriteExt as _;

/// Space to leave free besides a bundle, in bytes: containers and the cluster's store keep writing.
const SPARE: u64 = 64 << 20;

/// A bundle being received. A partial bundle is replaced by the next upload.
#[derive(Debug)]
pub struct Incoming {
    file: File,
    path: PathBuf,
    announced: Option<u64>,
    most: u64,
    received: u64,
}

impl Incoming {
    /// Checks the space for a bundle of the announced size, and removes the previous bundle.
    ///
    /// # Errors
    /// [`Error::Bundle`] if there is not enough room.
    pub async fn begin(paths: &Paths, announced: Option<u64>) -> Result<Self, Error> {
        let (path, paths) = (paths.bundle(), paths.clone());
        let cleared = blocking(move || {
            forget(&paths);
            room(&paths)
        });
        let most = cleared.await?;
        if announced.is_some_and(|size| size > most) {
            return Err(no_room(announced.unwrap_or_default(), most));
        }
        let file = File::create(&path)
            .await
            .map_err(Error::file("creating", &path))?;
        Ok(Self {
            file,
            path,
            announced,
            most: announced.unwrap_or(most),
            received: 0,
        })
    }

    /// Writes a piece of it.
    ///
    /// # Errors
    /// If the bundle exceeds its announced size or the free space.
    pub async fn take(&mut self, piece: &Bytes) -> Result<(), Error> {
        self.received += piece.len() as u64;
        if self.received > self.most {
            return Err(match self.announced {
                Some(size) => Error::Bundle(format!("received more than the announced {size} bytes")),
                None => no_room(self.received, self.most),
            });
        }
        self.file
            .write_all(piece)
            .await
            .map_err(Error::file("writing", &self.path))
    }

    /// Syncs the complete bundle to disk, and returns its size in bytes.
    ///
    /// # Errors
    /// If fewer bytes arrived than were announced.
    pub async fn finish(mut self) -> Result<u64, Error> {
        if self.received == 0 {
            return Err(Error::Bundle("the bundle is empty".to_owned()));
        }
        if let Some(size) = self.announced.filter(|size| *size != self.received) {
            return Err(Error::Bundle(format!(
                "received only {} of the announced {size} bytes",
                self.received
            )));
        }
        let flushed = async {
            self.file.flush().await?;
            self.file.sync_all().await
        };
        flushed.await.map_err(Error::file("writing", &self.path))?;
        Ok(self.received)
    }
}

/// The bytes that a bundle may have.
pub(crate) fn room(paths: &Paths) -> Result<u64, Error> {
    let folder = paths.update();
    std::fs::create_dir_all(&folder).map_err(Error::file("creating", &folder))?;
    let room =
        statvfs(&folder).map_err(|errno| Error::file("checking the free space of", &folder)(errno.into()))?;
    Ok(room
        .blocks_available()
        .saturating_mul(room.fragment_size())
        .saturating_sub(SPARE))
}

/// Removes the bundle's file, if there is one.
pub(crate) fn forget(paths: &Paths) {
    let path = paths.bundle();
    if let Err(error) = atomicfile::remove(&path) {
        tracing::warn!(path = %path.display(), %error, "removing an old bundle failed");
    }
}

fn no_room(size: u64, most: u64) -> Error {
    let mb = |bytes: u64| bytes.div_ceil(1_000_000);
    Error::Bundle(format!(
        "no room for a bundle of {} MB on the data partition, which can take {} MB: remove images that no service uses \
         (docker image prune)",
        mb(size),
        mb(most)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn receive(announced: Option<u64>, pieces: &[&'static [u8]]) -> Result<u64, Error> {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths::below(dir.path());
        let mut incoming = Incoming::begin(&paths, announced).await?;
        for piece in pieces {
            incoming.take(&Bytes::from_static(piece)).await?;
        }
        let size = incoming.finish().await?;
        assert_eq!(std::fs::read(paths.bundle()).unwrap(), pieces.concat());
        forget(&paths);
        assert!(!paths.bundle().exists());
        Ok(size)
    }

    #[tokio::test]
    async fn a_bundle_comes_in_whole_or_not_at_all() {
        assert_eq!(receive(Some(6), &[b"abc", b"def"]).await.unwrap(), 6);
        assert_eq!(receive(None, &[b"abc"]).await.unwrap(), 3);
        for (announced, says) in [
            (Some(4), "more than the announced 4 bytes"),
            (Some(7), "6 of the announced 7 bytes"),
            (Some(u64::MAX), "no room"),
        ] {
            let error = receive(announced, &[b"abc", b"def"])
                .await
                .unwrap_err()
                .to_string();
            assert!(error.contains(says), "{error}");
        }
        assert!(receive(None, &[]).await.is_err());
    }
}

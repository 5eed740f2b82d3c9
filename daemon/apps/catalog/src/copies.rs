//! The folder of copies, and the two ways in which a copy gets there: from its store, or from another manager.

use crate::copy_writer::{self, CopyWriter};
use crate::import::import;
use crate::{RELEASE, download, pipe, signed};
use bytes::Bytes;
use futures::stream::BoxStream;
use management::catalog::{AddedStore, Edition, OWN_STORE, StoreCopy};
use model::Timestamp;
use reqwest::{Response, StatusCode};
use ring::digest::{Context, SHA256};
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use tokio::task::spawn_blocking;

const MAX_ARCHIVE: u64 = 1 << 30;
/// A signed catalog is verified in memory.
const MAX_SIGNED: u64 = 4 << 20;

/// The copies on this board's card. The folder is created with the first copy.
#[derive(Clone, Debug)]
pub struct Copies {
    folder: PathBuf,
    board_root: PathBuf,
}

impl Copies {
    /// The copies in a state folder. The certificate of releases is below `board_root`.
    pub fn new(state_dir: &Path, board_root: &Path) -> Self {
        Self {
            folder: state_dir.join("app-stores"),
            board_root: board_root.to_owned(),
        }
    }

    /// Opens a copy. Blocks.
    ///
    /// # Errors
    /// If the board lacks that revision.
    pub fn open(&self, revision: &str) -> io::Result<File> {
        if revision.is_empty() || !revision.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(io::ErrorKind::NotFound.into());
        }
        File::open(self.folder.join(revision))
    }

    /// The copy, if the board has it undamaged.
    pub async fn intact(&self, revision: &str) -> Option<File> {
        let (copies, revision) = (self.clone(), revision.to_owned());
        let verify = move || {
            let mut file = copies.open(&revision).ok()?;
            let (mut digest, mut buffer) = (Context::new(&SHA256), vec![0; 64 << 10]);
            while let length @ 1.. = file.read(&mut buffer).ok()? {
                digest.update(&buffer[..length]);
            }
            copies
                .open(&revision)
                .ok()
                .filter(|_| copy_writer::revision(digest) == revision)
        };
        spawn_blocking(verify).await.ok()?
    }

    /// Fetches a store, and counts the bytes in `received`. Writes nothing if its apps are unchanged.
    ///
    /// # Errors
    /// The reason, for the owner. The previous copy stays.
    pub async fn fetch(&self, store: &AddedStore, received: &AtomicU64) -> io::Result<StoreCopy> {
        let known = store.copy.clone().unwrap_or_default();
        let previous = self.intact(&known.revision).await;
        // Another release may read the same archive differently.
        let is_current = previous.is_some() && known.read_by == RELEASE;
        let etag = known.etag.as_deref().filter(|_| is_current);
        let response = Box::pin(download::get(&store.spec, "", etag)).await?;
        if response.status() == StatusCode::NOT_MODIFIED {
            return Ok(known);
        }
        let (etag, copy) = (download::etag(&response), CopyWriter::new(&self.folder, previous));
        let (revision, edition) = if store.name == OWN_STORE {
            let (archive, edition) = Box::pin(self.verified(store, response, received)).await?;
            (
                spawn_blocking(move || import(archive.as_slice(), copy)).await??,
                Some(edition),
            )
        } else {
            let archive = download::body(response, MAX_ARCHIVE, received)?;
            (
                pipe::read(archive, move |archive| import(archive, copy)).await?,
                None,
            )
        };
        let changed_at = if revision == known.revision {
            known.changed_at
        } else {
            Timestamp::now()
        };
        Ok(StoreCopy {
            revision,
            changed_at,
            etag,
            read_by: RELEASE.to_owned(),
            edition,
        })
    }

    async fn verified(
        &self,
        store: &AddedStore,
        response: Response,
        received: &AtomicU64,
    ) -> io::Result<(Vec<u8>, Edition)> {
        let archive = download::whole(response, MAX_SIGNED, received).await?;
        let response = download::get(&store.spec, ".sig", None).await;
        let response = response
            .map_err(|error| io::Error::other(format!("the catalog's signature is missing: {error}")))?;
        let signature = download::whole(response, MAX_SIGNED, received).await?;
        let previous = store.copy.as_ref().and_then(|copy| copy.edition.clone());
        let board_root = self.board_root.clone();
        let verify = move || {
            signed::verify(&board_root, &archive, &signature, previous.as_ref())
                .map(|edition| (archive, edition))
        };
        spawn_blocking(verify).await?
    }

    /// Keeps the copy that another manager sends, and returns its revision.
    ///
    /// # Errors
    /// If the transfer or the card fails.
    pub async fn receive(&self, bytes: BoxStream<'static, io::Result<Bytes>>) -> io::Result<String> {
        let mut copy = CopyWriter::new(&self.folder, None);
        let keep = move |mut bytes: pipe::Pipe| {
            io::copy(&mut bytes, &mut copy)?;
            copy.finish()
        };
        pipe::read(bytes, keep).await
    }

    /// Removes all other copies, and unfinished ones: no transfer may run meanwhile.
    ///
    /// # Errors
    /// If the card fails.
    pub async fn retain(&self, revisions: Vec<String>) -> io::Result<()> {
        let folder = self.folder.clone();
        let remove = move || -> io::Result<()> {
            if !folder.exists() {
                return Ok(());
            }
            for file in fs::read_dir(&folder)? {
                let path = file?.path();
                if !revisions.iter().any(|revision| path.ends_with(revision)) {
                    fs::remove_file(path)?;
                }
            }
            Ok(())
        };
        spawn_blocking(remove).await?
    }
}

//! Writing what a snapshot has into a folder: [`walk`] lists its entries, [`steps`] what is to be done, [`fetch`] reads the blobs ahead,
//! and [`writer`] takes the steps in order.
//!
//! A staged restore writes beside a folder that programs still use. [`measure`] adds up its room, [`stager`] reuses the files that are
//! [`local`], and the [`manifest`] tells which of those have changed since.
//!
//! Parts of files that the repository has lost come from the [`spare`].
//!
//! `rustic_core` has a restore of its own. It reads 20 files of the repository at a time, more than small boards have memory for, ends
//! the process if one can't be read, and only logs owners and attributes that can't be set.

mod fetch;
mod inventory;
mod local;
mod manifest;
mod measure;
mod put_back;
mod spare;
mod stager;
mod steps;
mod walk;
mod writer;

pub use manifest::StagingState;
#[cfg(test)]
pub(crate) use measure::Disk;
pub use measure::{Measured, Shortage};
pub use spare::OpenSpare;

use crate::blobs::Blobs;
use crate::cipher::Cipher;
use crate::empty_tree;
use crate::error::{Error, explain};
use crate::kind::Kind;
use crate::lock::Lock;
use crate::progress::{Counter, Report};
use crate::repository::Opened;
use crate::storage::Storage;
use fetch::Batch;
use fsutil::space::Space;
use manifest::Manifest;
use rustic_core::repofile::{Node, NodeType, SnapshotFile};
use rustic_core::{IndexedFullStatus, Repository, RusticProgress as _, RusticResult};
use serde::{Deserialize, Serialize};
use spare::Spare;
use stager::Stager;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use steps::Steps;
use walk::Walk;
use writer::{Writer, writing};

/// Entries of a folder that are listed.
const MAX_LISTED: usize = 1000;

/// A snapshot that is open.
pub struct Content {
    repository: Repository<IndexedFullStatus>,
    storage: Arc<Storage>,
    cipher: Cipher,
    snapshot: SnapshotFile,
    spare: Option<Spare>,
    _lock: Lock,
}

/// The outcome of a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Restored {
    /// Properties that could not be set, such as attributes that the file system does not know.
    pub problems: Vec<String>,
    /// Files and folders that were left out, because the repository is damaged.
    pub lost: Vec<String>,
    /// Files that are whole, as the other place had the parts that the repository has lost.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rescued: Vec<String>,
}

/// The files that a restore may reuse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reuse {
    /// The folder that the restored `_data` will replace, on the same file system. Its files are only read and linked.
    pub live: Option<PathBuf>,
    /// A folder on that file system for the restore's own records and incomplete files.
    pub scratch: PathBuf,
}

/// A restore that shares unchanged files with a live folder, and resumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StagedRestore {
    /// The snapshot's ID.
    pub snapshot: String,
    /// The path in the snapshot.
    pub path: String,
    /// The folder that gets what is below that path.
    pub folder: PathBuf,
    /// True if nothing on its file system has to stay free for others.
    pub alone: bool,
    /// The files to reuse.
    pub reuse: Reuse,
}

/// The outcome of a [`StagedRestore`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Staged {
    /// What fell short.
    #[serde(flatten)]
    pub restored: Restored,
    /// The bytes that came from the repository.
    pub fetched: u64,
    /// The bytes that the live folder had.
    pub unchanged: u64,
    /// The bytes that an interrupted attempt had staged.
    pub resumed: u64,
}

/// The snapshot that a search by its ID has found.
fn found(
    storage: &Storage,
    id: &str,
    search: RusticResult<Vec<SnapshotFile>>,
) -> Result<SnapshotFile, Error> {
    let missing = || {
        Error::Failed(format!(
            "there is no snapshot {id}: choose another (see bramble backup ls)"
        ))
    };
    match search {
        Ok(mut files) => files.pop().ok_or_else(missing),
        Err(error) => {
            let failure = storage.failed(&error);
            let is_listed = |(other, _): &(rustic_core::Id, u32)| other.to_hex().starts_with(id);
            let is_missing = storage
                .list(Kind::Snapshot)
                .is_ok_and(|all| !all.iter().any(is_listed));
            Err(if is_missing && storage.is_reachable() {
                missing()
            } else {
                failure
            })
        }
    }
}

impl Opened {
    /// Opens a snapshot by its id.
    ///
    /// # Errors
    /// If there is none, or the repository can't be read.
    pub fn content(self, id: &str) -> Result<Content, Error> {
        self.content_with(id, None)
    }

    /// The same, with the other place of backups for lost parts of files.
    ///
    /// # Errors
    /// Those of [`Self::content`].
    pub fn content_with(self, id: &str, other: Option<OpenSpare>) -> Result<Content, Error> {
        // A repository that another program has made may cut files in a way that the spare can't repeat.
        let spare = other.and_then(|open| Spare::new(&self, open).ok());
        let lock = self.lock_for_reading()?;
        let snapshot = found(&self.storage, id, self.repository.get_snapshots(&[id]))?;
        self.patch_index_in_memory()?;
        Ok(Content {
            repository: self.checked(self.reopen()?.to_indexed())?,
            storage: self.storage,
            cipher: self.cipher,
            snapshot,
            spare,
            _lock: lock,
        })
    }
}

impl Content {
    /// Turns to another snapshot, without reading the index again.
    fn select(&mut self, id: &str) -> Result<(), Error> {
        if !self.snapshot.id.to_hex().starts_with(id) {
            self.snapshot = found(&self.storage, id, self.repository.get_snapshots(&[id]))?;
        }
        Ok(())
    }

    fn node(&self, path: &str) -> Result<Node, Error> {
        let found = self.repository.node_from_snapshot_and_path(&self.snapshot, path);
        found.map_err(|error| match explain(&error) {
            text if text.contains("not found in tree") || text.contains("not a directory") => {
                Error::Failed(format!("the snapshot does not contain {path}"))
            }
            _ => self.storage.failed(&error),
        })
    }

    /// Writes one file's content.
    ///
    /// # Errors
    /// If the snapshot has no such file, or it can't be read or written.
    pub fn file(&self, path: &str, out: &mut impl Write) -> Result<(), Error> {
        let node = self.node(path)?;
        if !node.is_file() {
            return Err(Error::Failed(format!(
                "{path} is not a regular file: put it back into its volume (bramble files put-back)"
            )));
        }
        fetch::parts(self.blobs(), node.content.into_iter().flatten(), |_, part| {
            let part = part.ok_or_else(|| {
                Error::Failed(format!(
                    "the backup of {path} is damaged: try another backup or the other place (--second), and run bramble \
                     backup check"
                ))
            })?;
            out.write_all(part)
                .map_err(|error| writing(Path::new(path), &error))
        })
    }

    /// The `Kind` of a path. Of a folder also the first `Entries`, with `Name`, `Kind` and `Size`, and the number of the others as `More`.
    ///
    /// # Errors
    /// If the snapshot has no such folder, or it can't be read.
    pub fn folder(&self, path: &str) -> Result<serde_json::Value, Error> {
        let own = self.node(path)?;
        let nodes = self.children(&own)?;
        let nodes = nodes.ok_or_else(|| Error::Failed(format!("the backup of {path} is damaged")))?;
        let entry = |node: &Node| {
            let kind = match node.node_type {
                NodeType::Dir => "folder",
                NodeType::File => "file",
                _ => "other",
            };
            serde_json::json!({ "Name": node.name().to_string_lossy(), "Kind": kind, "Size": node.meta.size })
        };
        let entries: Vec<_> = nodes.iter().take(MAX_LISTED).map(entry).collect();
        Ok(
            serde_json::json!({ "Kind": entry(&own)["Kind"], "More": nodes.len() - entries.len(), "Entries": entries }),
        )
    }

    /// Writes all that is below a path of the snapshot into an empty folder, except for damaged files. Everything is on its disk when this
    /// returns. `alone`: the folder's file system is that volume's alone.
    ///
    /// # Errors
    /// If the repository is unreachable, or the folder can't be written; the folder is then incomplete.
    pub fn restore(
        &self,
        path: &str,
        folder: &Path,
        alone: bool,
        report: &Report,
    ) -> Result<Restored, Error> {
        let mut steps = Steps::new(Walk::new(self, path, None)?, None);
        let written = self.write(
            &mut steps,
            (Path::new(path), folder),
            alone,
            &self.counter(report),
        )?;
        Ok(written.restored)
    }

    /// Makes the staged folder equal to what is below a path of the snapshot, except for damaged files, whatever an earlier attempt has
    /// left. Everything is on its disk when this returns. Programs may go on changing shared files: see [`StagedRestore::state`].
    ///
    /// # Errors
    /// Those of [`Self::restore`].
    pub fn stage(&self, restore: &StagedRestore, report: &Report) -> Result<Staged, Error> {
        let failed = |error: std::io::Error| writing(&restore.folder, &error);
        let (begun, counter) = (Manifest::begin(restore).map_err(failed)?, self.counter(report));
        let earlier = begun.changed.is_some().then_some(begun.staged);
        let walk = Walk::new(self, &restore.path, begun.changed)?;
        let stager = Stager::new(self, restore, &counter, begun.manifest, earlier).map_err(failed)?;
        stager
            .remove_strangers(Path::new(""), walk.remaining())
            .map_err(failed)?;
        let mut steps = Steps::new(walk, Some(stager));
        let ends = (Path::new(&restore.path), restore.folder.as_path());
        let written = self.write(&mut steps, ends, restore.alone, &counter)?;
        match steps.stager {
            Some(stager) => stager.finish(written).map_err(failed),
            None => Ok(written),
        }
    }

    fn counter(&self, report: &Report) -> Counter {
        let (counter, summary) = (report.counter(), self.snapshot.summary.as_ref());
        counter.set_length(summary.map_or(0, |all| all.total_bytes_processed));
        counter
    }

    /// `top`: the snapshot's folder that the steps' paths begin in.
    fn write(
        &self,
        steps: &mut Steps<'_>,
        (top, folder): (&Path, &Path),
        alone: bool,
        counter: &Counter,
    ) -> Result<Staged, Error> {
        // A file system that only the volume has may have been full when it was saved.
        let shared = Space::of(folder).filter(|_| !alone);
        let mut writer = Writer::new(folder, shared.map_or(0, |space| space.reserve()), counter)?;
        let (sender, batches) = sync_channel::<Batch>(0);
        let mut written = Staged::default();
        // This thread parses trees and stages folders meanwhile.
        let write = || {
            for batch in batches {
                written.fetched += batch.fetched;
                written.unchanged += batch.unchanged;
                for (step, data) in batch.steps {
                    writer.take(step, data)?;
                }
            }
            Ok::<_, Error>(())
        };
        let stopped = || writing(folder, &"the writing thread has stopped");
        std::thread::scope(|scope| {
            let thread = scope.spawn(write);
            let read = fetch::steps(self.blobs(), steps, |mut batch| {
                batch.fill_gaps(|file, id| self.spare_part(top, file, id));
                sender.send(batch).map_err(|_| stopped())
            });
            drop(sender);
            thread.join().map_err(|_| stopped())?.and(read)
        })?;
        written.restored = writer.finish()?;
        written.restored.rescued = self
            .spare
            .iter()
            .flat_map(|spare| spare.rescued.lines())
            .collect();
        Ok(written)
    }

    fn blobs(&self) -> Blobs<'_> {
        Blobs {
            repository: &self.repository,
            storage: &self.storage,
            cipher: &self.cipher,
        }
    }

    /// The entries of a folder, or `None` if they are lost.
    fn children(&self, folder: &Node) -> Result<Option<Vec<Node>>, Error> {
        let Some(tree) = folder.subtree.filter(|tree| **tree != empty_tree::id()) else {
            return Ok(Some(Vec::new()));
        };
        Ok(self.blobs().tree(tree)?.map(|tree| tree.nodes))
    }
}

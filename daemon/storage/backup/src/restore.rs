//! Writing what a snapshot has into a new folder: [`steps`] lists what is to be done, some threads read the blobs ahead, and [`writer`]
//! takes the steps in order.
//!
//! `rustic_core` has a restore of its own. It reads 20 files of the repository at a time, more than small boards have memory for, ends
//! the process if one can't be read, and only logs owners and attributes that can't be set.

mod steps;
mod writer;

use crate::empty_tree::{self, EMPTY_TREE};
use crate::error::{Error, explain};
use crate::lock::Lock;
use crate::progress::Report;
use crate::repository::Opened;
use crate::storage::Storage;
use bytes::Bytes;
use fsutil::space::Space;
use pariter::IteratorExt as _;
use rustic_core::repofile::{BlobType, Node, NodeType, SnapshotFile};
use rustic_core::{DataId, IndexedFullStatus, Repository, RusticProgress as _};
use serde::{Deserialize, Serialize};
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use steps::{Step, Steps};
use writer::Writer;

/// The threads that read and decrypt blobs. They are more than the job's processors, as each also waits for the repository.
const READERS: usize = 4;
/// The blobs that are read ahead of the writer, across files. One has 1.5 MB on average, and 8 MiB at most.
const READ_AHEAD: usize = 8;
/// Entries of a folder that are listed.
const MAX_LISTED: usize = 1000;

/// A snapshot that is open.
pub struct Content {
    repository: Repository<IndexedFullStatus>,
    storage: Arc<Storage>,
    snapshot: SnapshotFile,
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
}

impl Opened {
    /// Opens a snapshot by its id.
    ///
    /// # Errors
    /// If there is none, or the repository can't be read.
    pub fn content(self, id: &str) -> Result<Content, Error> {
        let lock = self.lock_for_reading()?;
        let snapshot = self.checked(self.repository.get_snapshots(&[id]))?.pop();
        let snapshot = snapshot.ok_or_else(|| Error::Failed(format!("there is no snapshot {id}")))?;
        self.patch_index_in_memory()?;
        Ok(Content {
            repository: self.checked(self.reopen()?.to_indexed())?,
            storage: self.storage,
            snapshot,
            _lock: lock,
        })
    }
}

impl Content {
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
                "{path} is not a regular file: restore the volume under another name (--as), and copy what you need"
            )));
        }
        self.repository
            .dump(&node, out)
            .map_err(|error| self.storage.failed(&error))
    }

    /// The first `Entries` of a folder, with `Name`, `Kind` and `Size`, and the number of the others as `More`.
    ///
    /// # Errors
    /// If the snapshot has no such folder, or it can't be read.
    pub fn folder(&self, path: &str) -> Result<serde_json::Value, Error> {
        let nodes = self.children(&self.node(path)?)?;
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
        Ok(serde_json::json!({ "More": nodes.len() - entries.len(), "Entries": entries }))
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
        let top = self.children(&self.node(path)?)?;
        let top = top.ok_or_else(|| {
            Error::Failed(format!(
                "the backup of {path} is damaged: none of its files can be read"
            ))
        })?;
        // A file system that only the volume has may have been full when it was saved.
        let shared = Space::of(folder).filter(|_| !alone);
        let reserve = shared.map_or(0, |space| space.reserve());
        let counter = report.counter();
        let summary = self.snapshot.summary.as_ref();
        counter.set_length(summary.map_or(0, |all| all.total_bytes_processed));
        let mut writer = Writer::new(folder, reserve, counter)?;
        let (repository, storage) = (&self.repository, &*self.storage);
        std::thread::scope(|scope| {
            let read = move |step: Result<Step, Error>| {
                let step = step?;
                let data = step
                    .blob()
                    .map(|id| read_blob(repository, storage, id))
                    .transpose()?;
                Ok::<_, Error>((step, data.flatten()))
            };
            let mut steps = Steps::new(self, top).parallel_map_scoped_custom(
                scope,
                |map| map.threads(READERS).buffer_size(READ_AHEAD),
                read,
            );
            steps.try_for_each(|read| read.and_then(|(step, data)| writer.take(step, data)))
        })?;
        writer.finish()
    }

    /// The entries of a folder, or `None` if they are lost.
    fn children(&self, folder: &Node) -> Result<Option<Vec<Node>>, Error> {
        let Some(tree) = folder.subtree.filter(|tree| **tree != empty_tree::id()) else {
            return Ok(Some(Vec::new()));
        };
        match self.repository.get_tree(&tree) {
            Ok(tree) => Ok(Some(tree.nodes)),
            Err(_) => self.storage.tolerate().map(|()| None),
        }
    }
}

/// A part of a file, or `None` if it is lost.
fn read_blob(
    repository: &Repository<IndexedFullStatus>,
    storage: &Storage,
    id: DataId,
) -> Result<Option<Bytes>, Error> {
    if *id == empty_tree::id() {
        return Ok(Some(Bytes::from_static(EMPTY_TREE)));
    }
    match repository.cat_blob(BlobType::Data, &id.to_hex()) {
        Ok(data) => Ok(Some(data)),
        Err(_) => storage.tolerate().map(|()| None),
    }
}

//! Saving a folder or a stream as a snapshot.
//!
//! ```text
//!  part ─┬─ capture ───┬─ spool
//!        │         busy_file
//!        └─ pass ──────┴─ store ─┬─ chunker
//!            └─ rot              └─ catalog ── packer
//! ```
//! `rustic_core`'s archiver is not used: it can neither store a part of a file again, nor merge changes into a tree.

mod busy_file;
mod capture;
mod catalog;
pub(crate) mod chunker;
mod clock;
mod packer;
mod part;
mod pass;
mod rot;
pub(crate) mod spool;
mod store;

pub(crate) use busy_file::Follower;
pub(crate) use part::Part;
pub use rot::{Rot, RotSearch};
pub(crate) use spool::{MemoryUse, NotCaptured};
pub(crate) use store::Store;

use crate::error::Error;
use crate::lock::{LONG_WAIT, Mode};
use crate::repository::Opened;
use crate::snapshots::{COMMAND, INCOMPLETE, TWIN, in_order, order};
use fsutil::PIECE;
use rustic_core::jiff::Zoned;
use rustic_core::repofile::{Metadata, Node, NodeType, SnapshotFile};
use serde::{Deserialize, Serialize};
use std::ffi::OsStr;
use std::io::Read;
use std::path::PathBuf;
use store::Failure;

/// A folder to be saved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Saving {
    /// Its path in the snapshot, such as `/volumes/db`: snapshots of one path belong together.
    pub name: String,
    /// The folder.
    pub folder: PathBuf,
    /// Names of its entries that are saved, with all that is in them.
    pub entries: Vec<String>,
    /// Paths below the folder that are left out.
    #[serde(default)]
    pub excluded: model::Exclusions,
    /// The board's name.
    pub host: String,
    /// True if the name refers to another board's folder: a restore then only uses this snapshot on request.
    pub is_twin: bool,
    /// The snapshot's tags.
    pub tags: Vec<String>,
    /// The search for rotten files.
    #[serde(default)]
    pub rot: RotSearch,
    /// True if the kernel is not asked for the changed blocks of this folder, nor of the others of its moment.
    #[serde(default)]
    pub is_untraced: bool,
}

/// The outcome of saving a folder. Boards of earlier releases report a part of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Saved {
    /// The snapshot's id; empty if the folder could not be opened.
    pub id: String,
    /// The ID of the repository.
    pub repository: String,
    /// Files that are in the snapshot.
    pub files: u64,
    /// Their size in bytes.
    pub bytes: u64,
    /// Bytes that the snapshot added to the repository.
    pub added: u64,
    /// The reasons why the snapshot is marked as incomplete.
    pub problems: Vec<String>,
    /// The rotten files that were found.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rot: Option<Rot>,
    /// True if the kernel has told the changed blocks of large files.
    pub is_traced: bool,
    /// True if the kernel failed to report a write, so that the moment was captured again without tracing.
    pub has_missed_write: bool,
}

/// The numbers of a snapshot's summary.
#[derive(Clone, Copy, Default)]
struct Totals {
    files: u64,
    new_files: u64,
    changed_files: u64,
    bytes: u64,
    added: u64,
}

impl Saving {
    fn new_snapshot(&self) -> SnapshotFile {
        let mut snapshot = SnapshotFile::default();
        snapshot.hostname.clone_from(&self.host);
        snapshot.paths.add(self.name.clone());
        COMMAND.clone_into(&mut snapshot.summary.get_or_insert_default().command);
        snapshot
    }

    /// The parents of a new snapshot, the newest first.
    fn parents<'a>(&self, files: &'a [SnapshotFile]) -> Vec<&'a SnapshotFile> {
        let mut known = in_order(files.iter());
        // A damaged snapshot may list files without their content.
        known.retain(|snapshot| !snapshot.damaged);
        // With a twin as the parent, all files would be read again.
        known.retain(|snapshot| snapshot.host == self.host || !(snapshot.twin || self.is_twin));
        let ids = order::parents(&known, &self.name).into_iter();
        ids.filter_map(|id| files.iter().find(|file| file.id.to_hex().as_str() == id))
            .collect()
    }
}

impl Opened {
    /// Saves entries of a folder that does not change meanwhile. Files that have not changed since the last snapshot of this path are not
    /// read again.
    ///
    /// # Errors
    /// If the folder can't be opened, or the repository can't be written: then there is no new snapshot.
    pub fn save(self, saving: &Saving) -> Result<Saved, Error> {
        let saved = self
            .begin_moment(vec![saving.clone()])?
            .finish(&[])?
            .pop()
            .unwrap_or_default();
        match saved.id.is_empty() {
            true => Err(Error::Failed(saved.problems.join("; "))),
            false => Ok(saved),
        }
    }

    /// Saves a stream as the only file of a snapshot, named by the first of the entries.
    ///
    /// # Errors
    /// If the stream fails, or the repository can't be written: then there is no new snapshot.
    pub fn save_stream(self, saving: &Saving, mut stream: impl Read) -> Result<Saved, Error> {
        let _lock = self.lock(Mode::Shared, LONG_WAIT)?;
        let (mut store, mut snapshot) = (Store::new(&self)?, saving.new_snapshot());
        let stored = store.add_content(|| {
            let mut piece = Vec::with_capacity(PIECE);
            stream.by_ref().take(PIECE as u64).read_to_end(&mut piece)?;
            Ok(piece)
        });
        let (chunks, bytes) = stored.map_err(|failure| match failure {
            Failure::File(error) => Error::Failed(error.to_string()),
            Failure::Repository(error) => error,
        })?;
        let meta = Metadata {
            mode: Some(0o600),
            size: bytes,
            ..Metadata::default()
        };
        let mut node = Node::new_node(OsStr::new(&saving.entries.concat()), NodeType::File, meta);
        node.content = Some(chunks);
        let tree = store.blobs.add_tree(vec![node])?;
        snapshot.tree = store.ascend(tree, &saving.name)?;
        let added = store.blobs.flush()?;
        self.write_snapshot(
            snapshot,
            saving,
            Vec::new(),
            Totals {
                files: 1,
                new_files: 1,
                changed_files: 0,
                bytes,
                added,
            },
        )
    }

    /// Writes a snapshot, which is marked as incomplete if there are problems.
    fn write_snapshot(
        &self,
        mut snapshot: SnapshotFile,
        saving: &Saving,
        problems: Vec<String>,
        totals: Totals,
    ) -> Result<Saved, Error> {
        let marks = [(INCOMPLETE, !problems.is_empty()), (TWIN, saving.is_twin)];
        let marks = marks
            .into_iter()
            .filter(|(_, applies)| *applies)
            .map(|(tag, _)| tag.to_owned());
        marks
            .chain(saving.tags.iter().cloned())
            .for_each(|tag| snapshot.tags.add(tag));
        let Totals {
            files,
            new_files,
            changed_files,
            bytes,
            added,
        } = totals;
        let summary = snapshot.summary.get_or_insert_default();
        summary.files_new = new_files;
        summary.files_changed = changed_files;
        summary.files_unmodified = files.saturating_sub(new_files + changed_files);
        summary.total_files_processed = files;
        summary.total_bytes_processed = bytes;
        summary.data_added_packed = added;
        summary.backup_end = Zoned::now();
        Ok(Saved {
            id: self.add_snapshot(snapshot)?.to_hex().to_string(),
            repository: self.id(),
            files,
            bytes,
            added,
            problems,
            ..Saved::default()
        })
    }
}

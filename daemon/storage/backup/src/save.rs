//! Saving a folder or a stream as a snapshot.

use crate::error::Error;
use crate::lock::{LONG_WAIT, Mode};
use crate::problems::Problems;
use crate::repository::Opened;
use crate::snapshots::{COMMAND, INCOMPLETE, TWIN, order};
use parking_lot::Mutex;
use rustic_core::repofile::{Metadata, Node, NodeType, SnapshotFile};
use rustic_core::{
    BackupOptions, IndexedIdsStatus, ReadSource, ReadSourceEntry, Repository, RusticResult, SnapshotOptions,
};
use serde::{Deserialize, Serialize};
use std::io::Read;
use std::path::PathBuf;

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
}

/// The snapshots whose unchanged files a pass does not read again.
pub(crate) enum Parents {
    /// The last ones of the same path.
    Last,
    /// These.
    Chosen(Vec<String>),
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
    pub fn save_stream(self, saving: &Saving, stream: impl Read + Send + 'static) -> Result<Saved, Error> {
        let _lock = self.lock(Mode::Shared, LONG_WAIT)?;
        let problems = Problems::default();
        let source = Stream {
            path: saving.folder.join(saving.entries.concat()),
            content: Mutex::new(Some(Content(Box::new(stream), problems.clone()))),
        };
        let mut snapshot = self.pass(
            &self.indexed_for_saving()?,
            saving,
            &source,
            Parents::Chosen(Vec::new()),
        )?;
        if let Some(problem) = problems.lines().pop() {
            return Err(Error::Failed(problem));
        }
        let added = snapshot.summary.get_or_insert_default().data_added_packed;
        self.write_snapshot(snapshot, saving, Vec::new(), added)
    }

    /// Stores the files of a source, but no snapshot: if a tag were added afterwards, a power cut could leave a snapshot that looks complete.
    pub(crate) fn pass<S>(
        &self,
        repository: &Repository<IndexedIdsStatus>,
        saving: &Saving,
        source: &S,
        parents: Parents,
    ) -> Result<SnapshotFile, Error>
    where
        S: ReadSource<Open: Send, Iter: Send> + 'static,
    {
        let mut options = BackupOptions::default().as_path(PathBuf::from(&saving.name));
        // Adding up the sizes for the progress takes a look at all files.
        options.no_scan = matches!(parents, Parents::Chosen(_));
        // A volume may have come from another board.
        options.parent_opts.group_by = "paths".parse().ok();
        options.parent_opts.parents = match parents {
            Parents::Last => self.last_snapshots(saving)?,
            Parents::Chosen(ids) => ids,
        };
        options.parent_opts.force = options.parent_opts.parents.is_empty();
        let new = SnapshotOptions::default()
            .host(saving.host.clone())
            .command(COMMAND.to_owned());
        let new = self.checked(new.to_snapshot())?;
        self.storage.overlay.lock().drops_snapshots = true;
        self.checked(repository.archive(&options, source, new, std::slice::from_ref(&saving.folder)))
    }

    /// Writes a snapshot, which is marked as incomplete if there are problems.
    pub(crate) fn write_snapshot(
        &self,
        mut snapshot: SnapshotFile,
        saving: &Saving,
        problems: Vec<String>,
        added: u64,
    ) -> Result<Saved, Error> {
        let marks = [(INCOMPLETE, !problems.is_empty()), (TWIN, saving.is_twin)];
        let marks = marks
            .into_iter()
            .filter(|(_, applies)| *applies)
            .map(|(tag, _)| tag.to_owned());
        marks
            .chain(saving.tags.iter().cloned())
            .for_each(|tag| snapshot.tags.add(tag));
        let summary = snapshot.summary.clone().unwrap_or_default();
        Ok(Saved {
            id: self.add_snapshot(snapshot)?.to_hex().to_string(),
            repository: self.id(),
            files: summary.total_files_processed,
            bytes: summary.total_bytes_processed,
            added,
            problems,
        })
    }

    fn last_snapshots(&self, saving: &Saving) -> Result<Vec<String>, Error> {
        let mut known = self.snapshots()?;
        // rustic would refer to the parent's unchanged trees even if they are missing.
        known.retain(|snapshot| !snapshot.damaged);
        // With a twin as the parent, all files would be read again.
        known.retain(|snapshot| snapshot.host == saving.host || !(snapshot.twin || saving.is_twin));
        Ok(order::parents(&known, &saving.name))
    }

    pub(crate) fn indexed_for_saving(&self) -> Result<Repository<IndexedIdsStatus>, Error> {
        if let Ok(repository) = self.reopen()?.to_indexed_ids() {
            return Ok(repository);
        }
        self.storage.tolerate()?;
        self.patch_index_in_memory()?;
        self.checked(self.reopen()?.to_indexed_ids())
    }
}

/// A source of one file. Its node gets no size, which restic does not need to read it.
struct Stream {
    path: PathBuf,
    content: Mutex<Option<Content>>,
}

/// A stream, and its errors, which `rustic_core` only logs.
struct Content(Box<dyn Read + Send>, Problems);

impl ReadSource for Stream {
    type Open = Content;
    type Iter = std::iter::Once<RusticResult<ReadSourceEntry<Content>>>;

    fn size(&self) -> RusticResult<Option<u64>> {
        Ok(None)
    }

    fn entries(&self) -> Self::Iter {
        let meta = Metadata {
            mode: Some(0o600),
            ..Metadata::default()
        };
        std::iter::once(Ok(ReadSourceEntry {
            node: Node::new_node(self.path.file_name().unwrap_or_default(), NodeType::File, meta),
            path: self.path.clone(),
            open: self.content.lock().take(),
        }))
    }
}

impl Read for Content {
    fn read(&mut self, bytes: &mut [u8]) -> std::io::Result<usize> {
        self.0
            .read(bytes)
            .inspect_err(|error| self.1.note(error.to_string()))
    }
}

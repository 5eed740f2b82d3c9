//! Fetches the parts of files that a repository has lost from the other place of backups.
//!
//! Each repository cuts files at boundaries of its own, so their blobs differ. The other place's version of a
//! file is therefore cut at this repository's boundaries, and a part counts only if it has the lost blob's hash.

use super::Content;
use crate::cipher::id_of;
use crate::error::Error;
use crate::problems::Problems;
use crate::repository::Opened;
use crate::save::chunker::Chunker;
use bytes::Bytes;
use parking_lot::Mutex;
use rustic_core::DataId;
use rustic_core::repofile::SnapshotFile;
use std::collections::{HashMap, VecDeque};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The snapshots of the other place that are searched for a file, the closest in time first.
const MAX_SNAPSHOTS: usize = 4;
/// The files whose parts are remembered. A restore reads a few files ahead of the file that it writes.
const MAX_FILES: usize = 8;

/// Opens the other place's repository.
pub type OpenSpare = Box<dyn FnOnce() -> Result<Opened, Error> + Send>;

/// The other place. It is only opened once a part is missing.
pub(super) struct Spare {
    chunker: Chunker,
    state: Mutex<State>,
    /// The files that have got parts from there.
    pub rescued: Problems,
}

enum State {
    Closed(OpenSpare),
    Open(Box<Source>),
    Unavailable,
}

struct Source {
    content: Content,
    snapshots: Vec<SnapshotFile>,
    files: VecDeque<Search>,
}

/// The search for one file's parts.
struct Search {
    path: PathBuf,
    /// The versions that are not read yet, each as the other repository's blobs. The closest comes last.
    unread: Vec<Arc<[DataId]>>,
    /// The parts by their hashes, each with its version and its place there.
    parts: HashMap<DataId, (Arc<[DataId]>, Range<u64>)>,
    is_noted: bool,
}

impl Spare {
    pub fn new(own: &Opened, open: OpenSpare) -> Result<Self, Error> {
        Ok(Self {
            chunker: Chunker::new(own)?,
            state: Mutex::new(State::Closed(open)),
            rescued: Problems::default(),
        })
    }

    /// The length of a lost part of the file at `path` in the snapshot `own`, if the other place has the part.
    pub fn length(&self, own: &SnapshotFile, path: &Path, id: DataId) -> Option<u32> {
        self.with_search(own, path, id, |_, search| {
            let (_, range) = search.parts.get(&id)?;
            u32::try_from(range.end - range.start).ok()
        })
    }

    /// The content of such a part. `name`: the file's name for the owner.
    pub fn read(&self, own: &SnapshotFile, (path, name): (&Path, &Path), id: DataId) -> Option<Bytes> {
        self.with_search(own, path, id, |content, search| {
            let (version, range) = search.parts.get(&id)?;
            let part = read_range(content, version, range).filter(|part| id_of(part) == *id)?;

            if !std::mem::replace(&mut search.is_noted, true) {
                self.rescued.note(name.display().to_string());
            }
            Some(part.into())
        })
    }

    /// Reads versions of a file until one has the part, and lets `take` look at the result.
    fn with_search<T>(
        &self,
        own: &SnapshotFile,
        path: &Path,
        id: DataId,
        take: impl FnOnce(&Content, &mut Search) -> Option<T>,
    ) -> Option<T> {
        let mut state = self.state.lock();
        *state = match std::mem::replace(&mut *state, State::Unavailable) {
            State::Closed(open) => Source::open(open).map_or(State::Unavailable, State::Open),
            state => state,
        };
        let State::Open(source) = &mut *state else {
            return None;
        };

        let mut search = source.take_search(own, path);
        while !search.parts.contains_key(&id)
            && let Some(version) = search.unread.pop()
        {
            self.cut(&source.content, &version, &mut search);
        }

        let taken = take(&source.content, &mut search);
        source.files.push_front(search);
        source.files.truncate(MAX_FILES);
        taken
    }

    /// Notes the parts of a version. Damage at the other place only costs the parts around it.
    fn cut(&self, content: &Content, version: &Arc<[DataId]>, search: &mut Search) {
        let mut blobs = version.iter().map(|id| {
            let zeros = || vec![0; content.blobs().length(id) as usize];
            content
                .blobs()
                .read(&[*id])
                .map(|mut read| read.remove(id).map_or_else(zeros, Vec::from))
        });
        let mut read = || {
            blobs
                .find(|blob| !blob.as_ref().is_ok_and(Vec::is_empty))
                .unwrap_or(Ok(Vec::new()))
        };

        let (mut buffer, mut start) = (Vec::new(), 0);
        while let Ok(length @ 1..) = self.chunker.cut(&mut buffer, &mut read) {
            let (id, end) = (DataId::from(id_of(&buffer[..length])), start + length as u64);
            search
                .parts
                .entry(id)
                .or_insert_with(|| (version.clone(), start..end));
            buffer.drain(..length);
            start = end;
        }
    }
}

impl Source {
    fn open(open: OpenSpare) -> Option<Box<Self>> {
        let opened = open().ok()?;
        let (snapshots, _) = opened.snapshot_files().ok()?;
        let any = snapshots.first()?.id.to_hex();

        Some(Box::new(Self {
            content: opened.content(&any).ok()?,
            snapshots,
            files: VecDeque::new(),
        }))
    }

    fn take_search(&mut self, own: &SnapshotFile, path: &Path) -> Search {
        let known = self.files.iter().position(|search| search.path == path);
        if let Some(search) = known.and_then(|at| self.files.remove(at)) {
            return search;
        }

        let mut snapshots = Vec::from_iter(self.snapshots.iter().filter(|other| other.paths == own.paths));
        snapshots.sort_by_key(|other| other.time.timestamp().duration_until(own.time.timestamp()).abs());
        let versions = snapshots
            .into_iter()
            .take(MAX_SNAPSHOTS)
            .rev()
            .filter_map(|snapshot| {
                let node = self.content.repository.node_from_path(snapshot.tree, path).ok()?;
                node.content.map(Arc::from)
            });
        let mut unread: Vec<Arc<[DataId]>> = versions.collect();
        unread.dedup();

        Search {
            path: path.to_owned(),
            unread,
            parts: HashMap::new(),
            is_noted: false,
        }
    }
}

/// Reads a range of the file that has these blobs.
fn read_range(content: &Content, blobs: &[DataId], range: &Range<u64>) -> Option<Vec<u8>> {
    let (mut bytes, mut start) = (Vec::new(), 0);
    for id in blobs {
        let end = start + u64::from(content.blobs().length(id));
        if start < range.end && range.start < end {
            let blob = content.blobs().read(&[*id]).ok()?.remove(id)?;
            let within = |at: u64| usize::try_from(at.clamp(start, end) - start).ok();
            bytes.extend_from_slice(blob.get(within(range.start)?..within(range.end)?)?);
        }
        start = end;
    }
    Some(bytes)
}

impl Content {
    /// The length of a part that the index lacks, if the other place has it. `file` is below `top`.
    pub(super) fn spare_length(&self, top: &Path, file: &Path, id: DataId) -> Option<u32> {
        self.spare.as_ref()?.length(&self.snapshot, &top.join(file), id)
    }

    /// A lost part from the other place.
    pub(super) fn spare_part(&self, top: &Path, file: &Path, id: DataId) -> Option<Bytes> {
        self.spare
            .as_ref()?
            .read(&self.snapshot, (&top.join(file), file), id)
    }
}

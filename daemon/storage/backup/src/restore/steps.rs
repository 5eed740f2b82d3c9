//! The entries of a snapshot as the steps of a restore, each with one blob at most.

use super::local::Extent;
use super::stager::Stager;
use super::walk::{Entry, SavedFile, Walk};
use crate::error::Error;
use rustic_core::DataId;
use rustic_core::repofile::{Metadata, Node};
use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;
use std::vec::IntoIter;

/// A step of a restore. Paths are relative to its folder.
pub(super) enum Step {
    /// Makes a folder.
    Enter(PathBuf),
    /// Sets the metadata of a folder. Last, as the entries change its times.
    Leave(PathBuf, Metadata),
    /// Notes an entry that the repository has lost, by its name for users.
    Lost { path: PathBuf, name: String },
    /// Makes a symbolic link, a device or a pipe.
    Special(PathBuf, Node),
    /// Gives an earlier file another name.
    Link { path: PathBuf, first: PathBuf },
    /// Writes the next part of a file. An empty file has one part without a blob. The first part may have a draft, and the last part has
    /// the metadata.
    Part {
        path: PathBuf,
        draft: Option<Draft>,
        blob: Option<Blob>,
        last: Option<Metadata>,
    },
}

/// The content of a part.
pub(super) enum Blob {
    /// Only the repository has it.
    Remote(DataId),
    /// These files may have it at the same offset.
    Nearby(Extent, Arc<[File]>),
}

impl Blob {
    pub fn id(&self) -> DataId {
        match self {
            Self::Remote(id) => *id,
            Self::Nearby(extent, _) => extent.id,
        }
    }
}

/// The place of a file until it is complete.
pub(super) struct Draft {
    pub path: PathBuf,
    /// The bytes of an earlier attempt that are verified.
    pub length: u64,
}

/// A file that is to be written.
pub(super) struct Parts {
    pub path: PathBuf,
    pub meta: Metadata,
    pub draft: Option<Draft>,
    pub blobs: IntoIter<Blob>,
}

impl Parts {
    fn remote(file: SavedFile) -> Self {
        Self {
            path: file.path,
            meta: file.meta,
            draft: None,
            blobs: Vec::from_iter(file.blobs.into_iter().map(Blob::Remote)).into_iter(),
        }
    }
}

/// What the writer has to do for an entry.
pub(super) enum Todo {
    Nothing,
    Step(Step),
    Write(Parts),
}

/// The steps in their order.
pub(super) struct Steps<'a> {
    walk: Walk<'a>,
    /// Absent if the folder is empty, and no file is reused.
    pub stager: Option<Stager<'a>>,
    /// The file that has parts left.
    file: Option<Parts>,
}

impl<'a> Steps<'a> {
    pub fn new(walk: Walk<'a>, stager: Option<Stager<'a>>) -> Self {
        Self {
            walk,
            stager,
            file: None,
        }
    }

    fn todo(&mut self, entry: Entry) -> Result<Todo, Error> {
        match (&mut self.stager, entry) {
            (Some(stager), entry) => stager.take(entry, self.walk.remaining()),
            (None, Entry::File(file)) => Ok(Todo::Write(Parts::remote(file))),
            (None, Entry::Other(step)) => Ok(Todo::Step(step)),
        }
    }

    fn next_part(&mut self, mut file: Parts) -> Step {
        let (path, draft, blob) = (file.path.clone(), file.draft.take(), file.blobs.next());
        let mut last = None;
        match file.blobs.len() {
            0 => last = Some(file.meta),
            _ => self.file = Some(file),
        }
        Step::Part {
            path,
            draft,
            blob,
            last,
        }
    }
}

impl Iterator for Steps<'_> {
    type Item = Result<Step, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(file) = self.file.take() {
            return Some(Ok(self.next_part(file)));
        }
        loop {
            match self.walk.next()?.and_then(|entry| self.todo(entry)) {
                Ok(Todo::Nothing) => {}
                Ok(Todo::Step(step)) => return Some(Ok(step)),
                Ok(Todo::Write(file)) => return Some(Ok(self.next_part(file))),
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

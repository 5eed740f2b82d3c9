//! The entries of a snapshot as the steps of a restore, each with one blob at most.

use super::Content;
use crate::damage::LOST_SUFFIX;
use crate::error::Error;
use crate::snapshots::DAMAGED;
use rustic_core::DataId;
use rustic_core::repofile::{Metadata, Node};
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::path::{Component, Path, PathBuf};
use std::vec::IntoIter;

/// A step of a restore. Paths are relative to its folder.
pub(super) enum Step {
    /// Makes a folder.
    Enter(PathBuf),
    /// Sets the metadata of a folder. Last, as the entries change its times.
    Leave(PathBuf, Metadata),
    /// Notes an entry that the repository has lost.
    Lost(String),
    /// Makes a symbolic link, a device or a pipe.
    Special(PathBuf, Node),
    /// Gives an earlier file another name.
    Link { path: PathBuf, first: PathBuf },
    /// Writes the next part of a file. An empty file has one part without a blob, and the last part has the metadata.
    Part {
        path: PathBuf,
        blob: Option<DataId>,
        last: Option<Metadata>,
    },
}

impl Step {
    /// The blob that the step needs.
    pub fn blob(&self) -> Option<DataId> {
        match self {
            Self::Part { blob, .. } => *blob,
            _ => None,
        }
    }
}

/// The steps in their order.
pub(super) struct Steps<'a> {
    content: &'a Content,
    /// The open folders from the top down, with the entries that are left. The top has no metadata.
    folders: Vec<(PathBuf, Option<Metadata>, IntoIter<Node>)>,
    /// The file that has parts left.
    file: Option<(PathBuf, Metadata, IntoIter<DataId>)>,
    /// The first names of files that have several, by device and inode.
    linked: HashMap<(u64, u64), PathBuf>,
}

impl<'a> Steps<'a> {
    pub fn new(content: &'a Content, top: Vec<Node>) -> Self {
        Self {
            content,
            folders: vec![(PathBuf::new(), None, top.into_iter())],
            file: None,
            linked: HashMap::new(),
        }
    }

    /// The first step of an entry.
    fn begin(&mut self, parent: &Path, node: Node) -> Result<Step, Error> {
        let path = parent.join(checked(Path::new(&node.name()))?);
        if node.name.ends_with(LOST_SUFFIX) && self.content.snapshot.tags.contains(DAMAGED) {
            return Ok(Step::Lost(
                path.to_string_lossy().trim_end_matches(LOST_SUFFIX).to_owned(),
            ));
        }
        if node.is_dir() {
            let Some(children) = self.content.children(&node)? else {
                return Ok(Step::Lost(format!("{}/", path.display())));
            };
            self.folders
                .push((path.clone(), Some(node.meta), children.into_iter()));
            return Ok(Step::Enter(path));
        }
        if !node.is_file() {
            return Ok(Step::Special(path, node));
        }
        if node.meta.links > 1 && node.meta.device_id != 0 {
            match self.linked.entry((node.meta.device_id, node.meta.inode)) {
                Entry::Occupied(first) => {
                    return Ok(Step::Link {
                        path,
                        first: first.get().clone(),
                    });
                }
                Entry::Vacant(first) => first.insert(path.clone()),
            };
        }
        Ok(self.next_part((path, node.meta, node.content.unwrap_or_default().into_iter())))
    }

    fn next_part(&mut self, (path, meta, mut blobs): (PathBuf, Metadata, IntoIter<DataId>)) -> Step {
        let (blob, mut last) = (blobs.next(), None);
        match blobs.len() {
            0 => last = Some(meta),
            _ => self.file = Some((path.clone(), meta, blobs)),
        }
        Step::Part { path, blob, last }
    }
}

impl Iterator for Steps<'_> {
    type Item = Result<Step, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(file) = self.file.take() {
            return Some(Ok(self.next_part(file)));
        }
        let (parent, _, entries) = self.folders.last_mut()?;
        if let Some(node) = entries.next() {
            let parent = parent.clone();
            return Some(self.begin(&parent, node));
        }
        let (path, meta, _) = self.folders.pop()?;
        Some(Ok(Step::Leave(path, meta?)))
    }
}

/// A name in a snapshot, which must not lead out of its folder.
fn checked(path: &Path) -> Result<&Path, Error> {
    match path.components().eq([Component::Normal(path.as_os_str())]) {
        true => Ok(path),
        false => Err(Error::Failed(format!(
            "the snapshot contains an invalid path: {}",
            path.display()
        ))),
    }
}

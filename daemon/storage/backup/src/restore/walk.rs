//! The entries of a snapshot, each folder before its content.

use super::Content;
use super::steps::Step;
use crate::damage::LOST_SUFFIX;
use crate::error::Error;
use crate::selection::Selection;
use crate::snapshots::DAMAGED;
use rustic_core::DataId;
use rustic_core::repofile::{Metadata, Node};
use std::collections::{HashMap, hash_map};
use std::path::{Component, Path, PathBuf};
use std::vec::IntoIter;

/// An entry of a snapshot.
pub(super) enum Entry {
    /// The first name of a regular file.
    File(SavedFile),
    /// Anything else takes one step.
    Other(Step),
}

/// A regular file of a snapshot.
pub(super) struct SavedFile {
    pub path: PathBuf,
    pub meta: Metadata,
    pub blobs: Vec<DataId>,
    /// True if hard links to the file may follow.
    pub has_links: bool,
}

/// The entries in their order.
pub(super) struct Walk<'a> {
    content: &'a Content,
    /// The only entries that are visited.
    only: Option<Selection>,
    /// The open folders from the top down, with the entries that are left. The top has no metadata.
    folders: Vec<(PathBuf, Option<Metadata>, IntoIter<Node>)>,
    /// The first names of files that have several, by device and inode.
    linked: HashMap<(u64, u64), PathBuf>,
}

impl<'a> Walk<'a> {
    /// Walks through what is below a path of the snapshot.
    pub fn new(content: &'a Content, path: &str, only: Option<Selection>) -> Result<Self, Error> {
        let top = content.children(&content.node(path)?)?.ok_or_else(|| {
            Error::Failed(format!(
                "the backup of {path} is damaged: none of its files can be read"
            ))
        })?;
        Ok(Self::of_nodes(content, top, only))
    }

    /// Walks through these entries, and what is below them.
    pub fn of_nodes(content: &'a Content, top: Vec<Node>, only: Option<Selection>) -> Self {
        Self {
            content,
            only,
            folders: vec![(PathBuf::new(), None, top.into_iter())],
            linked: HashMap::new(),
        }
    }

    /// The entries that the current folder has left, selected or not.
    pub fn remaining(&self) -> &[Node] {
        self.folders
            .last()
            .map_or(&[], |(.., entries)| entries.as_slice())
    }

    fn visit(&mut self, path: PathBuf, node: Node) -> Result<Entry, Error> {
        check_name(Path::new(&node.name()))?;
        if node.name.ends_with(LOST_SUFFIX) && self.content.snapshot.tags.contains(DAMAGED) {
            let name = path.to_string_lossy().trim_end_matches(LOST_SUFFIX).to_owned();
            return Ok(Entry::Other(Step::Lost { path, name }));
        }
        if node.is_dir() {
            let Some(children) = self.content.children(&node)? else {
                let name = format!("{}/", path.display());
                return Ok(Entry::Other(Step::Lost { path, name }));
            };
            self.folders
                .push((path.clone(), Some(node.meta), children.into_iter()));
            return Ok(Entry::Other(Step::Enter(path)));
        }
        if !node.is_file() {
            return Ok(Entry::Other(Step::Special(path, node)));
        }
        let has_links = node.meta.links > 1 && node.meta.device_id != 0;
        if has_links {
            match self.linked.entry((node.meta.device_id, node.meta.inode)) {
                hash_map::Entry::Occupied(first) => {
                    let first = first.get().clone();
                    return Ok(Entry::Other(Step::Link { path, first }));
                }
                hash_map::Entry::Vacant(first) => first.insert(path.clone()),
            };
        }
        Ok(Entry::File(SavedFile {
            path,
            meta: node.meta,
            blobs: node.content.unwrap_or_default(),
            has_links,
        }))
    }

    fn is_selected(&self, path: &Path) -> bool {
        self.only.as_ref().is_none_or(|only| {
            let found = path
                .iter()
                .try_fold(only, |folder, name| folder.entries.get(name));
            found.is_some()
        })
    }
}

impl Iterator for Walk<'_> {
    type Item = Result<Entry, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let (parent, _, entries) = self.folders.last_mut()?;
            let Some(node) = entries.next() else {
                let (path, meta, _) = self.folders.pop()?;
                return Some(Ok(Entry::Other(Step::Leave(path, meta?))));
            };
            let path = parent.join(node.name());
            if self.is_selected(&path) {
                return Some(self.visit(path, node));
            }
        }
    }
}

/// A name in a snapshot must not lead out of its folder.
fn check_name(name: &Path) -> Result<(), Error> {
    match name.components().eq([Component::Normal(name.as_os_str())]) {
        true => Ok(()),
        false => Err(Error::Failed(format!(
            "the snapshot contains an invalid path: {}",
            name.display()
        ))),
    }
}

//! Turns content and paths into blobs, and reports the progress.

use super::catalog::Catalog;
use super::chunker::Chunker;
use crate::error::Error;
use crate::progress::{Counter, Report};
use crate::repository::Opened;
use rustic_core::repofile::{BlobType, Metadata, Node, NodeType};
use rustic_core::{DataId, Id, RusticProgress as _, TreeId};
use std::ffi::OsStr;
use std::io;

/// The reason why a file was not stored.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// Only this file is affected.
    #[error(transparent)]
    File(#[from] io::Error),
    /// The backup can't go on.
    #[error(transparent)]
    Repository(#[from] Error),
}

/// A repository that a backup writes to.
pub(crate) struct Store {
    pub blobs: Catalog,
    pub chunker: Chunker,
    report: Report,
    counter: Counter,
    /// The bytes that the current pass is still expected to take.
    expected: u64,
}

fn names(path: &str) -> impl DoubleEndedIterator<Item = &OsStr> {
    path.split('/').filter(|name| !name.is_empty()).map(OsStr::new)
}

impl Store {
    /// The caller holds a lock on the repository.
    pub fn new(opened: &Opened) -> Result<Self, Error> {
        Ok(Self {
            blobs: Catalog::new(opened)?,
            chunker: Chunker::new(opened)?,
            report: opened.report.clone(),
            counter: opened.report.counter(),
            expected: 0,
        })
    }

    /// Begins the progress of a pass. `expected`: its bytes, or 0 if they are unknown.
    pub fn begin(&mut self, path: &str, expected: u64) {
        self.report.begin(path);
        (self.counter, self.expected) = (self.report.counter(), expected);
        self.counter.set_length(expected);
    }

    pub fn advance(&mut self, bytes: u64) {
        if bytes > self.expected {
            self.counter.set_length(0);
        }
        self.expected = self.expected.saturating_sub(bytes);
        self.counter.inc(bytes);
    }

    pub fn add_chunk(&mut self, chunk: &[u8]) -> Result<Id, Error> {
        self.advance(chunk.len() as u64);
        self.blobs.add(BlobType::Data, chunk)
    }

    /// Stores what `read` returns, up to an empty read. Returns the chunks and their total size.
    pub fn add_content(
        &mut self,
        mut read: impl FnMut() -> io::Result<Vec<u8>>,
    ) -> Result<(Vec<DataId>, u64), Failure> {
        let (mut chunks, mut size, mut buffer) = (Vec::new(), 0, Vec::new());
        loop {
            let length = self.chunker.cut(&mut buffer, &mut read)?;
            if length == 0 {
                return Ok((chunks, size));
            }
            chunks.push(DataId::from(self.add_chunk(&buffer[..length])?));
            size += length as u64;
            buffer.drain(..length);
        }
    }

    /// The tree at a path below a snapshot's root.
    pub fn descend(&mut self, mut tree: Option<TreeId>, path: &str) -> Result<Option<TreeId>, Error> {
        for name in names(path) {
            let nodes = self.blobs.nodes(tree)?.unwrap_or_default();
            tree = nodes
                .iter()
                .find(|node| *node.name() == *name)
                .and_then(|node| node.subtree);
        }
        Ok(tree)
    }

    /// The numbers of new and of changed files in a tree. Only folders that differ are read.
    pub fn count_changes(&mut self, old: Option<TreeId>, tree: Option<TreeId>) -> Result<(u64, u64), Error> {
        let (mut folders, mut new, mut changed) = (vec![(old, tree)], 0, 0);
        while let Some((old, tree)) = folders.pop() {
            if old == tree {
                continue;
            }
            let old = self.blobs.nodes(old)?.unwrap_or_default();
            for node in self.blobs.nodes(tree)?.unwrap_or_default() {
                let at = old.binary_search_by(|other| other.name().cmp(&node.name()));
                match at.ok().and_then(|at| old.get(at)) {
                    earlier if node.is_dir() => {
                        folders.push((earlier.and_then(|earlier| earlier.subtree), node.subtree))
                    }
                    Some(earlier) if !earlier.is_dir() => changed += u64::from(*earlier != node),
                    _ => new += 1,
                }
            }
        }
        Ok((new, changed))
    }

    /// The root of a snapshot that has this tree at a path.
    pub fn ascend(&mut self, tree: TreeId, path: &str) -> Result<TreeId, Error> {
        names(path).rev().try_fold(tree, |tree, name| {
            let meta = Metadata {
                mode: Some(0o755),
                ..Metadata::default()
            };
            let mut node = Node::new_node(name, NodeType::Dir, meta);
            node.subtree = Some(tree);
            self.blobs.add_tree(vec![node])
        })
    }
}

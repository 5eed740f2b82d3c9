//! Stores selected entries, live or as they were captured, and merges them into the tree of the pass before.

use super::busy_file::{BusyFiles, Follower, MAX_FILES, MIN_SIZE};
use super::capture::{Captured, Content};
use super::rot::RotCheck;
use super::spool::Piece;
use super::{Failure, Store, Totals};
use crate::error::Error;
use crate::selection::Selection;
use crate::source::{Source, read_piece};
use rustic_core::jiff::{SignedDuration, Timestamp};
use rustic_core::repofile::{BlobType, Node};
use rustic_core::{DataId, TreeId};
use std::collections::{BTreeSet, HashSet};
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// A file that was written so shortly before its backup is likely to be written again.
const RECENTLY: SignedDuration = SignedDuration::from_secs(10);

/// A file's chunks and its size; none if the file is left out.
type Stored = Result<Option<(Vec<DataId>, u64)>, Failure>;

/// One pass.
pub(super) struct Pass<'a> {
    pub store: &'a mut Store,
    pub source: &'a mut Source,
    pub busy: &'a mut BusyFiles,
    pub follower: &'a Follower,
    pub totals: &'a mut Totals,
    /// The inodes that are open for writing.
    pub open: &'a HashSet<u64>,
    /// The start of the backup.
    pub begun: Timestamp,
    /// With this, followed files are left out and collected for a capture: their upload would be outdated at once.
    pub deferred: Option<Selection>,
    /// Only the first pass has the parent snapshot's nodes to compare with.
    pub rot: Option<&'a mut RotCheck>,
}

impl Pass<'_> {
    /// Returns the folder's new tree. The recursion is no deeper than a path is long.
    pub fn folder(
        &mut self,
        below: &Path,
        tree: Option<TreeId>,
        selection: &Selection,
        captured: Option<&Captured>,
    ) -> Result<TreeId, Error> {
        let old = match selection.is_whole || tree.is_none() {
            true => self.store.blobs.nodes(tree)?,
            false => Some(self.own_nodes(tree)?),
        };
        let selection = if old.is_some() {
            selection
        } else {
            Selection::all()
        };
        if selection.is_whole && captured.is_some_and(|captured| !captured.is_whole) {
            self.source.note(below, "the folder was moved during the backup");
            return self.folder(below, tree, selection, None);
        }
        let watched = captured.is_none().then(|| self.source.enter(below)).flatten();
        let names: BTreeSet<OsString> = match captured {
            Some(captured) if selection.is_whole => captured.entries.keys().cloned().collect(),
            _ => self.source.selected(below, selection),
        };
        let (mut is_same, old) = (old.is_some(), old.unwrap_or_default());
        let count = old.len();
        let mut old = self
            .still_listed(below, old, selection, captured)?
            .into_iter()
            .peekable();
        let mut nodes = Vec::new();
        for name in names {
            while let Some(other) = old.next_if(|node| *node.name() < *name) {
                nodes.extend((!selection.is_whole).then_some(other));
            }
            let earlier = old.next_if(|node| *node.name() == *name);
            let (path, inner) = (below.join(&name), selection.below(&name));
            let entry = captured.and_then(|captured| captured.entries.get(&name));
            let node = match captured {
                Some(_) => entry.map(|entry| entry.0.clone()),
                None => self.source.visit(&path, watched),
            };
            // In a whole folder, the caller has subtracted everything; in a merged folder, the recursion does.
            if let Some(earlier) = earlier.as_ref().filter(|_| !selection.is_whole)
                && (inner.is_whole || !earlier.is_dir() || !node.as_ref().is_some_and(Node::is_dir))
            {
                self.subtract(earlier)?;
            }
            if let Some(node) = node
                && let Some(node) =
                    self.entry(&path, node, earlier.as_ref(), inner, entry.map(|entry| &entry.1))?
            {
                is_same &= earlier.as_ref() == Some(&node);
                nodes.push(node);
            }
        }
        nodes.extend(old.filter(|_| !selection.is_whole));
        match tree {
            Some(tree) if is_same && nodes.len() == count => Ok(tree),
            _ => self.store.blobs.add_tree(nodes),
        }
    }

    /// The nodes of a tree that this backup has stored or read before.
    fn own_nodes(&mut self, tree: Option<TreeId>) -> Result<Vec<Node>, Error> {
        self.store.blobs.nodes(tree)?.ok_or_else(|| {
            Error::Failed(
                "a saved folder can't be read back from the repository: run bramble backup check".to_owned(),
            )
        })
    }

    /// Drops the nodes whose removal only a listing shows.
    fn still_listed(
        &mut self,
        below: &Path,
        mut nodes: Vec<Node>,
        selection: &Selection,
        captured: Option<&Captured>,
    ) -> Result<Vec<Node>, Error> {
        let names = match captured {
            _ if selection.is_whole || !selection.has_lost_names => None,
            Some(captured) => captured.names.clone(),
            None => Some(self.source.list(below)),
        };
        if let Some(names) = names {
            for node in nodes.extract_if(.., |node| !names.contains(&*node.name())) {
                self.subtract(&node)?;
            }
        }
        Ok(nodes)
    }

    fn subtract(&mut self, node: &Node) -> Result<(), Error> {
        if node.is_dir() {
            return self
                .own_nodes(node.subtree)?
                .iter()
                .try_for_each(|node| self.subtract(node));
        }
        self.totals.files = self.totals.files.saturating_sub(1);
        self.totals.bytes = self.totals.bytes.saturating_sub(node.meta.size);
        Ok(())
    }

    /// Completes a node with its content. Returns none if the entry is left out.
    fn entry(
        &mut self,
        path: &Path,
        mut node: Node,
        earlier: Option<&Node>,
        selection: &Selection,
        content: Option<&Content>,
    ) -> Result<Option<Node>, Error> {
        let size = node.meta.size;
        let stored = match content {
            _ if node.is_dir() => {
                let captured = match content {
                    Some(Content::Folder(captured)) => Some(captured),
                    _ => None,
                };
                if let Some((rot, earlier)) = self.rot.as_mut().zip(earlier) {
                    rot.enter(path, earlier, &node);
                }
                let tree = earlier.and_then(|earlier| earlier.subtree);
                node.subtree = Some(self.folder(path, tree, selection, captured)?);
                return Ok(Some(node));
            }
            _ if !node.is_file() => {
                self.totals.files += 1;
                return Ok(Some(node));
            }
            Some(content) => {
                // Without a time of change, the next pass reads the file again. So a change that the patches
                // lack does not live on in later backups.
                if let Content::Patched(_) = content {
                    node.meta.ctime = None;
                }
                self.captured_file(content, size)
            }
            // A file that is selected by its name has changed, whatever its times say.
            None => match earlier.filter(|_| selection.is_whole) {
                Some(earlier) => self.known_file(path, earlier, &node),
                None => self.live_file(path, &node),
            },
        };
        match stored {
            Ok(Some((chunks, size))) => {
                (node.content, node.meta.size) = (Some(chunks), size);
                self.totals.files += 1;
                self.totals.bytes += size;
                Ok(Some(node))
            }
            Ok(None) => Ok(None),
            Err(Failure::File(error)) => {
                self.source.note(path, error);
                Ok(None)
            }
            Err(Failure::Repository(error)) => Err(error),
        }
    }

    /// Stores a file that the earlier tree has too.
    fn known_file(&mut self, path: &Path, earlier: &Node, node: &Node) -> Stored {
        // A program that has the file open may be writing, and would not see a repaired file.
        let is_closed = !self.open.contains(&node.meta.inode);

        if let Some(chunks) = self.unchanged(earlier, node) {
            let rot = self.rot.as_mut().filter(|_| is_closed);
            let open = || self.source.open(path);
            let is_outdated =
                rot.is_some_and(|rot| rot.read_back(path, node, &chunks, &self.store.blobs, open));
            if !is_outdated {
                self.store.advance(node.meta.size);
                return Ok(Some((chunks, node.meta.size)));
            }
        }

        let stored = self.live_file(path, node)?;
        if let Some((rot, (chunks, _))) = self.rot.as_mut().filter(|_| is_closed).zip(stored.as_ref()) {
            rot.compare(path, (earlier, node), chunks, &self.store.blobs, || {
                self.source.open(path)
            });
        }
        Ok(stored)
    }

    /// The chunks of a file that need not be read again.
    fn unchanged(&self, earlier: &Node, node: &Node) -> Option<Vec<DataId>> {
        let stamp = |node: &Node| (node.meta.inode, node.meta.size, node.meta.mtime, node.meta.ctime);
        let chunks = earlier
            .content
            .as_ref()
            .filter(|_| earlier.is_file() && earlier.meta.ctime.is_some() && stamp(earlier) == stamp(node))?;
        let are_stored = chunks.iter().all(|id| self.store.blobs.has(BlobType::Data, **id));
        are_stored.then(|| chunks.clone())
    }

    fn captured_file(&mut self, content: &Content, size: u64) -> Stored {
        match content {
            Content::Pieces(pieces) => {
                let mut pieces = pieces.iter();
                self.store
                    .add_content(|| pieces.next().map_or(Ok(Vec::new()), Piece::read))
                    .map(Some)
            }
            Content::Reflink(file) => self.whole_file(file, size),
            Content::Patched(id) => match self.busy.get_mut(id) {
                Some(busy) => busy.store_captured(self.store).map(Some),
                None => Err(io::Error::other("the file's last changes were not kept").into()),
            },
            Content::Folder(_) => Ok(None),
        }
    }

    /// A growing file is saved only up to its earlier length.
    fn whole_file(&mut self, file: &File, size: u64) -> Stored {
        let mut at = 0;
        self.store
            .add_content(|| read_piece(file, &mut at, size))
            .map(Some)
    }

    fn live_file(&mut self, path: &Path, node: &Node) -> Stored {
        let Some(file) = self.source.open(path) else {
            return Ok(None);
        };
        let size = node.meta.size;
        if size < MIN_SIZE {
            return self.whole_file(&file, size);
        }
        let facts = file.metadata()?;
        let id = (facts.dev(), facts.ino());
        if !self.busy.contains_key(&id) {
            let is_recent = node
                .meta
                .ctime
                .is_none_or(|changed| self.begun.duration_since(changed) < RECENTLY);
            let is_busy = is_recent || self.open.contains(&id.1);
            if !is_busy || !self.make_room(size) {
                return self.whole_file(&file, size);
            }
        } else if let Some(deferred) = &mut self.deferred {
            deferred.add(path, false);
            return Ok(None);
        }
        let busy = self
            .busy
            .entry(id)
            .or_insert_with(|| self.follower.follow(file, size));
        busy.store_live(self.store).map(Some)
    }

    /// True if another file of this size can be followed. Larger files displace smaller ones, and some places stay free for captures.
    fn make_room(&mut self, size: u64) -> bool {
        if self.busy.len() < MAX_FILES * 3 / 4 {
            return true;
        }
        let smallest = self.busy.iter().map(|(id, busy)| (busy.size(), *id)).min();
        smallest.is_some_and(|(smallest, id)| smallest < size && self.busy.remove(&id).is_some())
    }
}

//! Writing what a snapshot has into a new folder.
//!
//! `rustic_core` has a restore of its own. It reads 20 files of the repository at a time, more than small boards have memory for, ends
//! the process if one can't be read, and only logs owners and attributes that can't be set.

use crate::damage::LOST_SUFFIX;
use crate::empty_tree::{self, EMPTY_TREE};
use crate::error::{Error, explain};
use crate::lock::Lock;
use crate::metadata;
use crate::problems::Problems;
use crate::progress::{Counter, Report};
use crate::repository::Opened;
use crate::snapshots::DAMAGED;
use crate::storage::Storage;
use crate::target::Target;
use fsutil::root::Root;
use fsutil::space::Space;
use rustic_core::repofile::{Metadata, Node, NodeType, SnapshotFile};
use rustic_core::{IndexedFullStatus, Repository, RusticProgress as _};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Seek as _, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

/// A run of this many zeros becomes a hole in the file.
const HOLE: usize = 4096;
/// The bytes written between two checks of free space.
const CHECK_INTERVAL: u64 = 16 << 20;

/// Lost files that a restore lists by name.
const MAX_LOST: usize = 200;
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
        let mut writer = Writer {
            content: self,
            root: Root::at(folder).map_err(|error| writing(folder, &error))?,
            room: Room::of(folder, reserve),
            counter: report.counter(),
            linked: HashMap::new(),
            problems: Problems::default(),
            lost: Problems::up_to(MAX_LOST),
        };
        let summary = self.snapshot.summary.as_ref();
        writer
            .counter
            .set_length(summary.map_or(0, |all| all.total_bytes_processed));
        let mut open = vec![(PathBuf::new(), None, top.into_iter())];
        while let Some((parent, meta, nodes)) = open.last_mut() {
            let Some(node) = nodes.next() else {
                // Last, as the entries change the folder's times.
                if let Some(meta) = meta {
                    set(&writer.target(parent)?, meta, false, &writer.problems)?;
                }
                open.pop();
                continue;
            };
            let below = parent.join(checked(Path::new(&node.name()))?);
            if let Some(children) = writer.add(&node, &below)? {
                open.push((below, Some(node.meta), children.into_iter()));
            }
        }
        metadata::sync(folder).map_err(|error| writing(folder, &error))?;
        Ok(Restored {
            problems: writer.problems.lines(),
            lost: writer.lost.lines(),
        })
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

/// Writes the entries of a snapshot.
struct Writer<'a> {
    content: &'a Content,
    root: Root,
    room: Room<'a>,
    counter: Counter,
    /// Files with several names, by device and inode.
    linked: HashMap<(u64, u64), PathBuf>,
    problems: Problems,
    lost: Problems,
}

impl Writer<'_> {
    fn target(&self, path: &Path) -> Result<Target, Error> {
        Target::of(&self.root, path).map_err(|error| writing(path, &error))
    }

    /// Writes an entry, or notes that it is lost. Returns the entries of a folder.
    fn add(&mut self, node: &Node, below: &Path) -> Result<Option<Vec<Node>>, Error> {
        let failed = |error: io::Error| writing(below, &error);
        let target = self.target(below)?;
        let place = target.path.as_path();
        if node.name.ends_with(LOST_SUFFIX) && self.content.snapshot.tags.contains(DAMAGED) {
            self.lost
                .note(below.to_string_lossy().trim_end_matches(LOST_SUFFIX).to_owned());
            return Ok(None);
        }
        if node.is_dir() {
            let children = self.content.children(node)?;
            match children {
                Some(_) => fs::create_dir(place).map_err(failed)?,
                None => self.lost.note(format!("{}/", below.display())),
            }
            return Ok(children);
        }
        let inode = (node.meta.device_id, node.meta.inode);
        let has_links = node.is_file() && node.meta.links > 1 && inode.0 != 0;
        if let Some(first) = self.linked.get(&inode).filter(|_| has_links) {
            let first = self.target(first)?;
            return fs::hard_link(&first.path, place).map(|()| None).map_err(failed);
        }
        let is_whole = match &node.node_type {
            NodeType::File => self.write(node, &target)?,
            other => metadata::create_special(place, other)
                .map(|()| true)
                .map_err(failed)?,
        };
        self.counter.inc(node.meta.size);
        if !is_whole {
            self.lost.note(below.display().to_string());
            return fs::remove_file(place).map(|()| None).map_err(failed);
        }
        if has_links {
            self.linked.insert(inode, below.to_owned());
        }
        set(&target, &node.meta, node.is_symlink(), &self.problems).map(|()| None)
    }

    /// Returns false if a part of the file is lost.
    fn write(&mut self, node: &Node, target: &Target) -> Result<bool, Error> {
        let failed = |error: io::Error| writing(&target.name, &error);
        let file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&target.path);
        let mut out = Sparse {
            file: file.map_err(failed)?,
            length: 0,
            failure: None,
            room: &mut self.room,
        };
        if matches!(node.content.as_deref(), Some([only]) if **only == empty_tree::id()) {
            out.put(EMPTY_TREE).map_err(failed)?;
        } else if self.content.repository.dump(node, &mut out).is_err() {
            return match out.failure {
                Some(text) => Err(writing(&target.name, &text)),
                None => self.content.storage.tolerate().map(|()| false),
            };
        }
        // The end may be a hole.
        out.file.set_len(out.length).map(|()| true).map_err(failed)
    }
}

fn writing(place: &Path, error: &dyn std::fmt::Display) -> Error {
    Error::Failed(format!("writing {}: {error}", place.display()))
}

fn set(target: &Target, meta: &Metadata, is_link: bool, problems: &Problems) -> Result<(), Error> {
    let set = metadata::set(target, meta, is_link, problems);
    set.map_err(|error| {
        Error::Failed(format!(
            "setting owner, mode and times of {}: {error}",
            target.name.display()
        ))
    })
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

/// The room on a disk. A snapshot doesn't say how much of it its files take: they may have holes.
struct Room<'a> {
    folder: &'a Path,
    /// The bytes that stay free.
    reserve: u64,
    /// Bytes until the next look.
    unchecked: u64,
}

impl<'a> Room<'a> {
    fn of(folder: &'a Path, reserve: u64) -> Self {
        Self {
            folder,
            reserve,
            unchecked: 0,
        }
    }

    /// Refuses to write so many bytes if the disk is as full as it may get.
    fn take(&mut self, bytes: usize) -> io::Result<()> {
        let bytes = bytes as u64;
        if bytes <= self.unchecked {
            self.unchecked -= bytes;
            return Ok(());
        }
        self.unchecked = CHECK_INTERVAL;
        if Space::of(self.folder).is_some_and(|space| space.free < self.reserve) {
            let text = format!(
                "there is no room for the whole backup: {} MB of the disk must stay free",
                self.reserve.div_ceil(1_000_000)
            );
            return Err(io::Error::new(io::ErrorKind::StorageFull, text));
        }
        Ok(())
    }
}

/// Writes a file with holes where there are only zeros.
struct Sparse<'r, 'f> {
    file: File,
    length: u64,
    /// `rustic_core` tells only that it could not write.
    failure: Option<String>,
    room: &'r mut Room<'f>,
}

impl Sparse<'_, '_> {
    fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        for part in bytes.chunks(HOLE) {
            match part.len() == HOLE && part.iter().all(|byte| *byte == 0) {
                true => self.file.seek(SeekFrom::Current(HOLE as i64)).map(drop)?,
                false => {
                    self.room.take(part.len())?;
                    self.file.write_all(part)?;
                }
            }
        }
        self.length += bytes.len() as u64;
        Ok(())
    }
}

impl Write for Sparse<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.put(bytes) {
            Ok(()) => Ok(bytes.len()),
            Err(error) => {
                self.failure = Some(error.to_string());
                Err(error)
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restored_volume_leaves_room_for_others() {
        let folder = tempfile::tempdir().unwrap();
        let refused = Room::of(folder.path(), u64::MAX).take(1).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::StorageFull);
        let mut room = Room::of(folder.path(), 0);
        room.take(1).unwrap();
        assert_eq!(room.unchecked, CHECK_INTERVAL);
        room.take(HOLE).unwrap();
        assert_eq!(room.unchecked, CHECK_INTERVAL - HOLE as u64);
    }
}

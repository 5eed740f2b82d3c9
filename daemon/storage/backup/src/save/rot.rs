//! Finds rotten files: their content differs from the parent snapshot's, under the same size and modification time.
//!
//! | the file | is compared | the new snapshot gets |
//! |---|---|---|
//! | looks unchanged | by today's share of its chunks | the parent's content, as no program has written the file |
//! | has a new time of change, as after `chown` | when it is read anyway | the new content, as a program may keep times |

use super::catalog::Catalog;
use crate::cipher::id_of;
use crate::metadata::changed_at;
use crate::source::{TICK, read_range};
use model::{RottenFile, RottenFiles};
use rustic_core::DataId;
use rustic_core::jiff::{SignedDuration, Timestamp};
use rustic_core::repofile::{Node, SnapshotFile};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Each chunk is read back once in so many nights. A smaller folder takes fewer nights, of so many bytes each.
const MAX_NIGHTS: u64 = 30;
const NIGHTLY_BYTES: u64 = 32 << 20;
/// The coarsest modification times, those of FAT.
const COARSE_TICK: SignedDuration = SignedDuration::from_secs(2);

/// How a backup looks for rotten files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotSearch {
    /// True if today's share of the unchanged files is read back.
    pub read_back: bool,
    /// The files that are saved as they are, without a report.
    pub accepted: Vec<RottenFile>,
}

/// The rotten files of a folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Rot {
    /// The ID of the snapshot that has their good versions.
    pub snapshot: String,
    /// Its time.
    pub time: model::Timestamp,
    /// The files.
    pub files: RottenFiles,
}

/// Compares the files of a first pass with the parent snapshot.
pub(super) struct RotCheck {
    search: RotSearch,
    /// The start of the parent's backup.
    parent_begun: Timestamp,
    nights: u64,
    day: u64,
    /// True if all files have new inodes, as after a move or a restore.
    is_copy: bool,
    found: Rot,
}

/// `rustic_core` has another version of the crate for times.
fn to_model(time: Timestamp) -> model::Timestamp {
    model::Timestamp::from_nanosecond(time.as_nanosecond()).unwrap_or_default()
}

/// True if a chunk is in the share of this day.
fn is_due(chunk: &DataId, nights: u64, day: u64) -> bool {
    u64::from(chunk.as_u32()) % nights == day % nights
}

/// False if a program has changed the file since it was described, so that a difference proves nothing.
fn is_still(file: &File, node: &Node) -> bool {
    file.metadata().is_ok_and(|facts| {
        let modified = facts.modified().ok().and_then(|time| time.try_into().ok());
        (facts.ino(), facts.len()) == (node.meta.inode, node.meta.size)
            && (modified, changed_at(&facts)) == (node.meta.mtime, node.meta.ctime)
    })
}

impl RotCheck {
    pub fn new(search: &RotSearch, parent: &SnapshotFile) -> Option<Self> {
        let summary = parent.summary.as_ref()?;
        let nights = summary.total_bytes_processed.div_ceil(NIGHTLY_BYTES);
        Some(Self {
            search: search.clone(),
            parent_begun: summary.backup_start.timestamp(),
            nights: nights.clamp(1, MAX_NIGHTS),
            day: Timestamp::now().as_second().unsigned_abs() / 86_400,
            is_copy: false,
            found: Rot {
                snapshot: parent.id.to_hex().to_string(),
                time: to_model(parent.time.timestamp()),
                files: RottenFiles::default(),
            },
        })
    }

    /// Notes a folder that the parent has too, before its files are compared.
    pub fn enter(&mut self, path: &Path, earlier: &Node, node: &Node) {
        if path.iter().count() == 1 {
            self.is_copy = earlier.meta.inode != node.meta.inode;
        }
    }

    /// Reads today's share of a file that looks unchanged. True if the file differs and the owner has accepted
    /// it, so that it has to be saved again.
    pub fn read_back(
        &mut self,
        path: &Path,
        node: &Node,
        chunks: &[DataId],
        blobs: &Catalog,
        open: impl FnOnce() -> Option<File>,
    ) -> bool {
        let (nights, day) = (self.nights, self.day);
        if !self.search.read_back || !chunks.iter().any(|chunk| is_due(chunk, nights, day)) {
            return false;
        }
        let Some(file) = open() else { return false };

        let mut start = 0;
        for chunk in chunks {
            let Some(length) = blobs.data_length(**chunk) else {
                return false;
            };
            let range = start..start + length;
            start = range.end;
            if !is_due(chunk, nights, day) {
                continue;
            }

            let differs = match read_range(&file, range) {
                Ok(bytes) => id_of(&bytes) != **chunk,
                // The disk has lost the block, or the file system's checksum is wrong.
                Err(error) => error.raw_os_error() == Some(nix::libc::EIO),
            };
            if differs {
                return is_still(&file, node) && self.report(path, node);
            }
        }
        false
    }

    /// Compares a file that was read again with its `earlier` version.
    pub fn compare(
        &mut self,
        path: &Path,
        (earlier, node): (&Node, &Node),
        chunks: &[DataId],
        blobs: &Catalog,
        open: impl FnOnce() -> Option<File>,
    ) {
        let looks_same = (earlier.meta.size, earlier.meta.mtime) == (node.meta.size, node.meta.mtime);
        let differs = earlier.content.as_ref().is_some_and(|old| old != chunks);
        if !(earlier.is_file() && looks_same && differs && self.was_at_rest(earlier)) {
            return;
        }
        let Some(file) = open() else { return };

        // A new file may get the inode of the file that it replaces.
        let born = file.metadata().and_then(|facts| facts.created()).ok();
        let born = born.and_then(|time| Timestamp::try_from(time).ok());
        let is_same_file =
            earlier.meta.inode == node.meta.inode && born.is_none_or(|born| born < self.parent_begun);
        // Content that was saved before comes from a restore or a repair.
        let is_bad_copy = self.is_copy && chunks.iter().any(|chunk| !blobs.had_data(**chunk));

        // A file that was changed just before the pass has the pass's time in its node.
        let mut seen = node.clone();
        seen.meta.ctime = file.metadata().ok().as_ref().and_then(changed_at);
        if (is_same_file || is_bad_copy) && is_still(&file, &seen) {
            self.report(path, node);
        }
    }

    /// False if the file was written around its earlier backup. More writes may then have followed without a
    /// newer time: within the same tick, or through a mapping to a page that was dirty already.
    fn was_at_rest(&self, earlier: &Node) -> bool {
        let is_before = |time: Option<Timestamp>, margin| {
            time.is_some_and(|time| self.parent_begun.duration_since(time) > margin)
        };
        is_before(earlier.meta.ctime, TICK) && is_before(earlier.meta.mtime, COARSE_TICK)
    }

    /// True if the owner has accepted the file, which is then not reported.
    fn report(&mut self, path: &Path, node: &Node) -> bool {
        // The folder's own entries, such as `_data`, are no part of the paths that users know.
        let inner: PathBuf = path.iter().skip(1).collect();
        if inner.as_os_str().is_empty() {
            return true;
        }

        let file = RottenFile {
            path: format!("/{}", model::file_name_text(inner.as_os_str().as_bytes())),
            modified: node.meta.mtime.map(to_model).unwrap_or_default(),
        };
        if self.search.accepted.contains(&file) {
            return true;
        }
        self.found.files.add(file, &[]);
        false
    }

    pub fn finish(self) -> Option<Rot> {
        Some(self.found).filter(|found| !found.files.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_chunk_is_due_once_in_thirty_nights() {
        let chunks = Vec::from_iter((0..3000_u32).map(|number| DataId::from(id_of(&number.to_le_bytes()))));
        let due = |day| {
            chunks
                .iter()
                .filter(|chunk| is_due(chunk, MAX_NIGHTS, day))
                .count()
        };

        let nightly = Vec::from_iter((100..130).map(due));
        assert_eq!(nightly.iter().sum::<usize>(), chunks.len());
        assert!(nightly.iter().all(|count| *count < 150), "{nightly:?}");
    }
}

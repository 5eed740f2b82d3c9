//! Compares files of this board with those of a snapshot. Programs may change or replace them at any time, so a file that can't be read
//! merely does not match.

use super::Content;
use super::walk::SavedFile;
use crate::cipher::id_of;
use crate::empty_tree::{self, EMPTY_TREE};
use crate::metadata;
use crate::target::Target;
use fsutil::root::Root;
use rustic_core::DataId;
use rustic_core::repofile::Metadata;
use rustix::fs::{Mode, OFlags};
use std::fs::File;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// A blob, and its place in a file.
#[derive(Clone, Copy)]
pub(super) struct Extent {
    pub id: DataId,
    pub offset: u64,
    pub length: u32,
    /// Its length in the repository, where it may be compressed.
    pub stored: u32,
}

impl Extent {
    /// The blob, if the file has it at this place.
    pub fn read(&self, file: &File) -> Option<Vec<u8>> {
        let mut data = vec![0; self.length as usize];
        file.read_exact_at(&mut data, self.offset).ok()?;
        (id_of(&data) == *self.id).then_some(data)
    }
}

/// The length of the file that these extents begin.
pub(super) fn length(extents: &[Extent]) -> u64 {
    extents
        .last()
        .map_or(0, |last| last.offset + u64::from(last.length))
}

impl Content {
    /// The extents of a file, or `None` if no place has one of its blobs. `top`: the snapshot's folder that its path begins in.
    pub(super) fn extents(&self, top: &str, file: &SavedFile) -> Option<Vec<Extent>> {
        let (mut extents, empty_tree) = (Vec::with_capacity(file.blobs.len()), empty_tree::id());
        for &id in &file.blobs {
            let offset = length(&extents);
            let (length, stored) = match self.repository.get_index_entry(&id) {
                Ok(entry) => (entry.data_length(), entry.location.length),
                Err(_) if *id == empty_tree => (u32::try_from(EMPTY_TREE.len()).ok()?, 0),
                Err(_) => (self.spare_length(Path::new(top), &file.path, id)?, 0),
            };
            extents.push(Extent {
                id,
                offset,
                length,
                stored,
            });
        }
        Some(extents)
    }
}

/// The entry of the live folder that a path replaces. The entries at the top are the caller's, who may rewrite them.
pub(super) fn counterpart(live: Option<&Root>, path: &Path) -> Option<Target> {
    path.iter().nth(1)?;
    Target::of(live?, path.strip_prefix("_data").ok()?).ok()
}

/// Opens a regular file without changing its time of access. Its type is checked first: opening a device or a pipe has effects.
pub(super) fn open(path: &Path) -> Option<File> {
    let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let handle = File::from(rustix::fs::open(path, flags, Mode::empty()).ok()?);
    if !handle.metadata().ok()?.is_file() {
        return None;
    }
    let same = format!("/proc/self/fd/{}", handle.as_raw_fd());
    let open = |flags: OFlags| rustix::fs::open(&same, flags | OFlags::CLOEXEC, Mode::empty());
    let opened = open(OFlags::NOATIME).or_else(|_| open(OFlags::RDONLY));
    opened.ok().map(File::from)
}

/// The number of a regular file's names, if it has the saved file's length and metadata.
pub(super) fn links_if_alike(target: &Target, file: &SavedFile, length: u64) -> Option<u64> {
    fn attributes(meta: &Metadata) -> Vec<(&str, &[u8])> {
        let all = meta.extended_attributes.iter();
        let mut all = Vec::from_iter(all.map(|one| (&*one.name, one.value.as_deref().unwrap_or_default())));
        all.sort_unstable();
        all
    }
    let node = metadata::read(&target.path).ok()?;
    let properties = |meta: &Metadata| (meta.mtime, meta.mode, meta.uid, meta.gid);
    let is_alike = node.is_file()
        && node.meta.size == length
        && properties(&node.meta) == properties(&file.meta)
        && attributes(&node.meta) == attributes(&file.meta);
    is_alike.then_some(node.meta.links)
}

/// True if the metadata of a live file allows a hard link to it. With other names than it had, it could tie separate files together.
pub(super) fn may_share(live: &Target, file: &SavedFile, length: u64) -> bool {
    links_if_alike(live, file, length)
        .is_some_and(|links| links == 1 || file.has_links && links == file.meta.links)
}

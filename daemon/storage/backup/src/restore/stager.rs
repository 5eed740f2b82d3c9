//! Spares a restore the files that the board has already: in the live folder, or from an earlier attempt.
//!
//! A file is kept only if its content hashes to the snapshot's blobs. A file that exists in the staged folder is never changed, as it may
//! be a live file too: it is kept or unlinked. Only drafts, which are never shared, are continued in place.

use super::local::{self, Extent};
use super::manifest::{Manifest, Stamp, remove};
use super::steps::{Blob, Draft, Parts, Step, Todo};
use super::walk::{Entry, SavedFile};
use super::writer::writing;
use super::{Content, Staged, StagedRestore};
use crate::cipher::id_of;
use crate::error::Error;
use crate::metadata;
use crate::progress::Counter;
use crate::target::Target;
use fsutil::root::Root;
use rustic_core::RusticProgress as _;
use rustic_core::repofile::Node;
use std::collections::{HashMap, HashSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The folder of drafts, in the scratch folder.
const DRAFTS: &str = "drafts";

impl StagedRestore {
    /// The place of a staged file until it is complete.
    pub(super) fn draft(&self, path: &Path) -> PathBuf {
        let name = id_of(path.as_os_str().as_bytes()).to_hex();
        self.reuse.scratch.join(DRAFTS).join(name.as_str())
    }

    pub(super) fn live_root(&self) -> Option<Root> {
        Root::at(self.reuse.live.as_ref()?).ok()
    }
}

/// Prepares each entry of the staged folder, ahead of the writer.
pub(super) struct Stager<'a> {
    content: &'a Content,
    restore: &'a StagedRestore,
    counter: &'a Counter,
    root: Root,
    live: Option<Root>,
    manifest: Manifest,
    /// True if the pass only visits files that have changed since a complete pass.
    is_update: bool,
    /// The top of the folders that this pass has created last. Nothing below it is left from an earlier attempt.
    created: Option<PathBuf>,
    /// Kept files that may have several names, by their first names. Each new name changes the stamp, so these are recorded last.
    groups: HashMap<PathBuf, (Stamp, Vec<PathBuf>)>,
    /// The inodes of those files.
    grouped: HashSet<u64>,
    staged: Staged,
}

impl<'a> Stager<'a> {
    /// `staged`: the result so far, if only changed files are visited.
    pub fn new(
        content: &'a Content,
        restore: &'a StagedRestore,
        counter: &'a Counter,
        manifest: Manifest,
        staged: Option<Staged>,
    ) -> io::Result<Self> {
        fs::create_dir_all(restore.reuse.scratch.join(DRAFTS))?;
        let live = restore.live_root();
        if live.is_some() {
            // A write through a mapping changes the file's times only if the page was clean. One sync for each file would commit the
            // file system's journal each time.
            metadata::sync(&restore.folder)?;
        }
        Ok(Self {
            content,
            restore,
            counter,
            root: Root::at(&restore.folder)?,
            live,
            manifest,
            is_update: staged.is_some(),
            created: None,
            groups: HashMap::new(),
            grouped: HashSet::new(),
            staged: staged.unwrap_or_default(),
        })
    }

    /// Returns what is left to do for an entry. `children`: the entries of the folder, if the entry is one.
    pub fn take(&mut self, entry: Entry, children: &[Node]) -> Result<Todo, Error> {
        let step = match entry {
            Entry::File(file) => {
                let path = file.path.clone();
                return self.file(file).map_err(|error| writing(&path, &error));
            }
            Entry::Other(step) => step,
        };
        let (path, is_done) = match &step {
            // The folder was read before, and its other files are staged.
            Step::Lost { name, .. } if self.is_update => {
                return Err(Error::Failed(format!(
                    "the backup of {name} can no longer be read"
                )));
            }
            Step::Enter(path) => (path, self.enter(path, children).map(|()| true)),
            Step::Link { path, first } => (path, self.link(path, first)),
            Step::Lost { path, .. } | Step::Special(path, _) => (path, self.clear(path).map(|()| false)),
            Step::Leave(path, _) | Step::Part { path, .. } => (path, Ok(false)),
        };
        let is_done = is_done.map_err(|error| writing(path, &error))?;
        Ok(if is_done { Todo::Nothing } else { Todo::Step(step) })
    }

    /// Removes the entries of a staged folder that the snapshot does not have.
    pub fn remove_strangers(&self, path: &Path, children: &[Node]) -> io::Result<()> {
        let names: HashSet<_> = children.iter().map(Node::name).collect();
        let folder = self.root.folder_without_links(path)?;
        for entry in fs::read_dir(folder.path())? {
            let name = entry?.file_name();
            if !names.contains(name.as_os_str()) {
                remove(&folder.at(&name))?;
            }
        }
        Ok(())
    }

    /// Records the restore as complete, with what the writer has added. The writer must have synced its files.
    pub fn finish(mut self, written: Staged) -> io::Result<Staged> {
        for (stamp, names) in self.groups.values() {
            self.manifest.add(stamp, names)?;
        }
        remove(&self.restore.reuse.scratch.join(DRAFTS))?;
        self.staged.fetched += written.fetched;
        self.staged.unchanged += written.unchanged;
        self.staged.restored.lost.extend(written.restored.lost);
        self.staged.restored.rescued.extend(written.restored.rescued);
        self.staged.restored.problems.extend(written.restored.problems);
        self.manifest.finish(self.restore, &self.staged)?;
        Ok(self.staged)
    }

    fn clear(&self, path: &Path) -> io::Result<()> {
        remove(&Target::of(&self.root, path)?.path)
    }

    fn is_in_new_folder(&self, path: &Path) -> bool {
        self.created.as_ref().is_some_and(|top| path.starts_with(top))
    }

    fn enter(&mut self, path: &Path, children: &[Node]) -> io::Result<()> {
        let target = Target::of(&self.root, path)?;
        if !self.is_in_new_folder(path) {
            if target.path.symlink_metadata().is_ok_and(|facts| facts.is_dir()) {
                return self.remove_strangers(path, children);
            }
            remove(&target.path)?;
            self.created = Some(path.to_owned());
        }
        fs::create_dir(&target.path)
    }

    /// Gives a kept file another name. Returns false if the writer has to do that, as it writes the file.
    fn link(&mut self, path: &Path, first: &Path) -> io::Result<bool> {
        let Some((stamp, names)) = self.groups.get_mut(first) else {
            return self.clear(path).map(|()| false);
        };
        names.push(path.to_owned());
        let (target, first) = (Target::of(&self.root, path)?, Target::of(&self.root, first)?);
        let stamp_of = |target: &Target| target.path.symlink_metadata().map(|facts| Stamp::of(&facts));
        if stamp_of(&target).is_ok_and(|there| there.inode == stamp.inode) {
            return Ok(true);
        }
        remove(&target.path)?;
        let is_current = stamp_of(&first)? == *stamp;
        fs::hard_link(&first.path, &target.path)?;
        if is_current {
            stamp.changed = stamp_of(&first)?.changed;
        }
        Ok(true)
    }

    fn file(&mut self, file: SavedFile) -> io::Result<Todo> {
        let Some(extents) = self.content.extents(&self.restore.path, &file) else {
            self.clear(&file.path)?;
            let name = file.path.display().to_string();
            return Ok(Todo::Step(Step::Lost {
                path: file.path,
                name,
            }));
        };
        let live = local::counterpart(self.live.as_ref(), &file.path);
        let live_id = live.as_ref().and_then(|live| identity(&live.path));
        if live_id.is_none() && self.is_in_new_folder(&file.path) {
            return Ok(Todo::Write(self.parts(file, &extents, &Arc::default())));
        }
        let target = Target::of(&self.root, &file.path)?;
        let was_shared = live_id.is_some() && identity(&target.path) == live_id;
        if self.keep(&file, &extents, &target, was_shared)? {
            return Ok(Todo::Nothing);
        }
        let earlier = local::open(&target.path);
        remove(&target.path)?;
        let live = live.filter(|_| !was_shared);
        if let Some(live) = &live
            && local::may_share(live, &file, local::length(&extents))
            && fs::hard_link(&live.path, &target.path).is_ok()
        {
            // A program may have replaced the live file since its check, so all is verified by the staged name.
            if self.keep(&file, &extents, &target, true)? {
                return Ok(Todo::Nothing);
            }
            remove(&target.path)?;
        }
        let live = live.and_then(|live| local::open(&live.path));
        let sources = earlier.into_iter().chain(live).collect();
        Ok(Todo::Write(self.parts(file, &extents, &sources)))
    }

    /// Verifies a staged file, and records it if it matches the snapshot. `is_live`: the live folder has it under the same name.
    fn keep(
        &mut self,
        file: &SavedFile,
        extents: &[Extent],
        target: &Target,
        is_live: bool,
    ) -> io::Result<bool> {
        let Some(open) = local::open(&target.path) else {
            return Ok(false);
        };
        // The stamp comes first, so that it shows any change during the verification.
        let (stamp, length) = (Stamp::of(&open.metadata()?), local::length(extents));
        let is_separate = |links: u64| match file.has_links {
            true => !self.grouped.contains(&stamp.inode),
            false => links <= 1 + u64::from(is_live),
        };
        if !local::links_if_alike(target, file, length).is_some_and(is_separate)
            || self.verify(&open, extents) < extents.len()
        {
            return Ok(false);
        }
        match is_live {
            true => self.staged.unchanged += length,
            false => self.staged.resumed += length,
        }
        // Also without a live name: a program may still have the file open.
        let names = vec![file.path.clone()];
        if file.has_links {
            self.grouped.insert(stamp.inode);
            self.groups.insert(file.path.clone(), (stamp, names));
        } else {
            self.manifest.add(&stamp, &names)?;
        }
        Ok(true)
    }

    /// The number of extents with which the file begins.
    fn verify(&self, file: &File, extents: &[Extent]) -> usize {
        let intact = extents.iter().take_while(|extent| extent.read(file).is_some());
        intact
            .inspect(|extent| self.counter.inc(extent.length.into()))
            .count()
    }

    /// The parts of a file that its draft lacks.
    fn parts(&mut self, file: SavedFile, extents: &[Extent], sources: &Arc<[File]>) -> Parts {
        let draft = (extents.len() > 1).then(|| self.restore.draft(&file.path));
        let earlier = draft.as_deref().and_then(local::open);
        let (done, rest) = extents.split_at(earlier.map_or(0, |draft| self.verify(&draft, extents)));
        let length = local::length(done);
        self.staged.resumed += length;
        let blobs = rest.iter().map(|extent| Blob::Nearby(*extent, sources.clone()));
        Parts {
            path: file.path,
            meta: file.meta,
            draft: draft.map(|path| Draft { path, length }),
            blobs: Vec::from_iter(blobs).into_iter(),
        }
    }
}

/// The device and the inode of an entry.
fn identity(path: &Path) -> Option<(u64, u64)> {
    let facts = path.symlink_metadata().ok()?;
    Some((facts.dev(), facts.ino()))
}

//! The record of a complete staged restore. It tells without the repository whether the staged files still match the snapshot.
//!
//! The manifest lists the staged files that programs may be able to change, each with its [`Stamp`] from before it was hashed. A record is
//! the stamp and the file's names, each ended by a NUL, and another NUL. The summary is written last.
//!
//! After a crash, a file may have new content and old times. Both files therefore only count while their file system stays mounted, and
//! need no sync.

use super::{Staged, StagedRestore};
use crate::selection::Selection;
use crate::target::Target;
use fsutil::root::Root;
use rustix::fs::{AtFlags, CWD, StatxFlags, statx};
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, BufWriter, ErrorKind, Result, Write as _};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

const MANIFEST: &str = "manifest";
const NEXT_MANIFEST: &str = "manifest.next";
const SUMMARY: &str = "summary.json";
/// The bytes of a record without its names, roughly.
pub(super) const RECORD_SIZE: u64 = 80;
/// With more changed files, all files are verified: the list of the changed ones would take too much memory.
const MAX_CHANGED: usize = 100_000;
/// `STATX_MNT_ID_UNIQUE` of Linux 6.8: no later mount gets the same ID.
const UNIQUE_MOUNT_ID: StatxFlags = StatxFlags::from_bits_retain(0x4000);

/// The metadata that shows any change of a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Stamp {
    pub inode: u64,
    /// Also changes with the number of the file's names.
    pub changed: (i64, i64),
    // The rest shows changes within the clock tick of `changed`.
    modified: (i64, i64),
    size: u64,
    access: (u32, u32, u32),
}

impl Stamp {
    pub fn of(facts: &fs::Metadata) -> Self {
        Self {
            inode: facts.ino(),
            changed: (facts.ctime(), facts.ctime_nsec()),
            modified: (facts.mtime(), facts.mtime_nsec()),
            size: facts.len(),
            access: (facts.mode(), facts.uid(), facts.gid()),
        }
    }

    /// Begins with the size.
    fn text(&self) -> String {
        let Self {
            inode,
            changed,
            modified,
            size,
            access,
        } = self;
        format!("{size} {inode} {changed:?} {modified:?} {access:?}")
    }
}

/// A file of the manifest.
struct Record {
    stamp: String,
    names: Vec<PathBuf>,
}

impl Record {
    fn read(input: &mut impl BufRead) -> Result<Option<Self>> {
        if input.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let mut field = || -> Result<Vec<u8>> {
            let mut field = Vec::new();
            input.read_until(0, &mut field)?;
            match field.pop() {
                Some(0) => Ok(field),
                _ => Err(ErrorKind::UnexpectedEof.into()),
            }
        };
        let (stamp, mut names) = (String::from_utf8_lossy(&field()?).into_owned(), Vec::new());
        loop {
            match field()? {
                name if name.is_empty() => return Ok(Some(Self { stamp, names })),
                name => names.push(OsString::from_vec(name).into()),
            }
        }
    }

    fn is_current(&self, root: &Root) -> bool {
        let target = self.names.first().and_then(|name| Target::of(root, name).ok());
        let facts = target.and_then(|target| target.path.symlink_metadata().ok());
        facts.is_some_and(|facts| Stamp::of(&facts).text() == self.stamp)
    }

    fn size(&self) -> u64 {
        let size = self.stamp.split(' ').next();
        size.and_then(|size| size.parse().ok()).unwrap_or(0)
    }
}

#[derive(Serialize, Deserialize)]
struct Summary {
    /// The snapshot, its path, and the mount of the staged files.
    subject: [String; 3],
    staged: Staged,
}

/// How far a [`StagedRestore`] has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StagingState {
    /// Files are missing, or have to be verified.
    Incomplete,
    /// All files were staged, and programs have changed some shared files since.
    Changed,
    /// The staged files match the snapshot.
    Current(Staged),
}

impl StagedRestore {
    /// Checks the metadata of the shared files. Blocks, but needs no repository.
    pub fn state(&self) -> StagingState {
        let Some(staged) = self.summary() else {
            return StagingState::Incomplete;
        };
        match self.scan(|_, is_current| Ok(is_current)) {
            Ok(true) => StagingState::Current(staged),
            Ok(false) => StagingState::Changed,
            Err(_) => StagingState::Incomplete,
        }
    }

    fn subject(&self) -> Result<[String; 3]> {
        let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id")?;
        let wanted = StatxFlags::MNT_ID | UNIQUE_MOUNT_ID;
        let mount = statx(CWD, &self.folder, AtFlags::empty(), wanted)?.stx_mnt_id;
        let mount = format!("{} {mount}", boot.trim());
        Ok([self.snapshot.clone(), self.path.clone(), mount])
    }

    fn summary(&self) -> Option<Staged> {
        let summary: Summary =
            serde_json::from_slice(&fs::read(self.reuse.scratch.join(SUMMARY)).ok()?).ok()?;
        (summary.subject == self.subject().ok()?).then_some(summary.staged)
    }

    /// Passes on each record, and whether it is current. Returns false as soon as `visit` does.
    fn scan(&self, mut visit: impl FnMut(Record, bool) -> Result<bool>) -> Result<bool> {
        let root = Root::at(&self.folder)?;
        let mut input = BufReader::new(File::open(self.reuse.scratch.join(MANIFEST))?);
        while let Some(record) = Record::read(&mut input)? {
            let is_current = record.is_current(&root);
            if !visit(record, is_current)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// The manifest that a pass writes.
pub(super) struct Manifest(BufWriter<File>);

/// The start of a pass.
pub(super) struct Begun {
    pub manifest: Manifest,
    /// The only files that need work, if an earlier pass was complete.
    pub changed: Option<Selection>,
    /// The result of that pass, without those files.
    pub staged: Staged,
}

impl Manifest {
    /// Begins a manifest with the records of the last one that are still current.
    pub fn begin(restore: &StagedRestore) -> Result<Begun> {
        if let Some(staged) = restore.summary()
            && let Ok(Some(begun)) = Self::carry_over(restore, staged)
        {
            return Ok(begun);
        }
        remove(&restore.reuse.scratch.join(SUMMARY))?;
        Ok(Begun {
            manifest: Self::create(restore)?,
            changed: None,
            staged: Staged::default(),
        })
    }

    fn create(restore: &StagedRestore) -> Result<Self> {
        let file = File::create(restore.reuse.scratch.join(NEXT_MANIFEST))?;
        Ok(Self(BufWriter::new(file)))
    }

    fn carry_over(restore: &StagedRestore, mut staged: Staged) -> Result<Option<Begun>> {
        let (mut manifest, mut changed, mut count) = (Self::create(restore)?, Selection::default(), 0);
        let is_complete = restore.scan(|record, is_current| {
            if is_current {
                return manifest.write(&record.stamp, &record.names).map(|()| true);
            }
            record.names.iter().for_each(|name| changed.add(name, true));
            staged.unchanged = staged.unchanged.saturating_sub(record.size());
            count += record.names.len();
            Ok(count <= MAX_CHANGED)
        })?;
        Ok(is_complete.then_some(Begun {
            manifest,
            changed: Some(changed),
            staged,
        }))
    }

    /// Adds a file with all its names.
    pub fn add(&mut self, stamp: &Stamp, names: &[PathBuf]) -> Result<()> {
        self.write(&stamp.text(), names)
    }

    fn write(&mut self, stamp: &str, names: &[PathBuf]) -> Result<()> {
        let names = names.iter().map(|name| name.as_os_str().as_bytes());
        for field in [stamp.as_bytes()].into_iter().chain(names) {
            self.0.write_all(field)?;
            self.0.write_all(&[0])?;
        }
        self.0.write_all(&[0])
    }

    /// Declares the restore complete. All staged files must be on the disk.
    pub fn finish(mut self, restore: &StagedRestore, staged: &Staged) -> Result<()> {
        let scratch = &restore.reuse.scratch;
        self.0.flush()?;
        // The old summary lacks the files that this pass has found lost.
        remove(&scratch.join(SUMMARY))?;
        fs::rename(scratch.join(NEXT_MANIFEST), scratch.join(MANIFEST))?;
        let summary = Summary {
            subject: restore.subject()?,
            staged: staged.clone(),
        };
        fs::write(scratch.join(SUMMARY), serde_json::to_vec(&summary)?)
    }
}

/// Removes whatever is at a path, without following a link.
pub(super) fn remove(path: &Path) -> Result<()> {
    match path.symlink_metadata() {
        Ok(facts) if facts.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

//! Writes a copy, and leaves the card alone for as long as the bytes equal those of the previous copy.

use crate::too_large;
use ring::digest::{Context, SHA256};
use std::fs::{self, File};
use std::io::{self, Read as _, Write};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

const MAX_COPY: u64 = 128 << 20;

pub(crate) struct CopyWriter {
    folder: PathBuf,
    previous: Option<File>,
    /// Exists from the first difference on.
    new: Option<NamedTempFile>,
    digest: Context,
    length: u64,
}

/// The name of the copy with this digest.
pub(crate) fn revision(digest: Context) -> String {
    let digest = digest.finish();
    Vec::from_iter(digest.as_ref()[..16].iter().map(|byte| format!("{byte:02x}"))).concat()
}

impl CopyWriter {
    pub fn new(folder: &Path, previous: Option<File>) -> Self {
        Self {
            folder: folder.to_owned(),
            previous,
            new: None,
            digest: Context::new(&SHA256),
            length: 0,
        }
    }

    pub fn position(&self) -> u64 {
        self.length
    }

    /// Puts the copy in place, and returns its revision.
    pub fn finish(mut self) -> io::Result<String> {
        let revision = revision(self.digest.clone());
        let previous = self.previous.as_ref().map(File::metadata).transpose()?;
        if previous.is_none_or(|previous| previous.len() != self.length) {
            let new = self.take_new()?;
            new.as_file().sync_all()?;
            new.persist(self.folder.join(&revision))?;
            File::open(&self.folder)?.sync_all()?;
        }
        Ok(revision)
    }

    /// The new file, with all bytes so far.
    fn take_new(&mut self) -> io::Result<NamedTempFile> {
        if let Some(new) = self.new.take() {
            return Ok(new);
        }
        fs::create_dir_all(&self.folder)?;
        let mut new = NamedTempFile::new_in(&self.folder)?;
        if let Some(previous) = self.previous.take() {
            io::copy(&mut previous.take(self.length), &mut new)?;
        }
        Ok(new)
    }
}

impl Write for CopyWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let end = self.length + bytes.len() as u64;
        if end > MAX_COPY {
            return Err(too_large("128 MiB of apps and icons"));
        }
        let is_same = self.previous.as_ref().is_some_and(|previous| {
            let mut old = vec![0; bytes.len()];
            previous.read_exact_at(&mut old, self.length).is_ok() && old == bytes
        });
        if !is_same {
            let new = self.take_new()?;
            self.new.insert(new).write_all(bytes)?;
        }
        self.digest.update(bytes);
        self.length = end;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

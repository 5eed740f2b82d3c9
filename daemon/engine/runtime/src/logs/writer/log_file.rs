//! A log's files: written record by record, and rotated when they are full.

use crate::logs::limits::LogLimits;
use crate::logs::records::{HEAD, length, numbered, repair};
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

/// Whole records at the beginning, as many as end within `most` bytes; in bytes.
fn whole(records: &[u8], most: usize) -> usize {
    let mut end = 0;
    while let Some(next) = next(records, end).filter(|next| *next <= most) {
        end = next;
    }
    end
}

/// The end of the record that begins at `at`.
pub(super) fn next(records: &[u8], at: usize) -> Option<usize> {
    let head = records.get(at..at + HEAD)?.first_chunk()?;
    Some(at + HEAD + length(head)?)
}

/// A file, or a test's stand-in for one.
pub(crate) trait Disk: Write + Send {
    /// Cuts off what is behind this length.
    fn cut(&mut self, length: u64) -> io::Result<()>;
}

impl Disk for File {
    fn cut(&mut self, length: u64) -> io::Result<()> {
        self.set_len(length)
    }
}

pub(super) type Open = Box<dyn Fn(&Path) -> io::Result<(Box<dyn Disk>, u64)> + Send>;

/// The newest file of a log, and those that are put aside.
pub(crate) struct LogFile {
    path: PathBuf,
    limits: LogLimits,
    pub(super) open: Open,
    /// None before the first record, and after an error.
    disk: Option<Box<dyn Disk>>,
    /// The length of the file up to the end of its last whole record; not known before it is opened.
    size: Option<u64>,
    /// A marker that exists while the log is being written: a killed daemon leaves it behind, possibly with a partial record.
    mark: PathBuf,
    /// Records that were lost since the last one that was written.
    lost: u64,
}

impl LogFile {
    /// A log in this folder; `mark` goes with a reboot.
    pub fn new(folder: &Path, mark: PathBuf, limits: LogLimits) -> Self {
        Self {
            path: folder.join("log"),
            limits,
            open: Box::new(|path| {
                let file = File::options().create(true).append(true).open(path)?;
                let size = file.metadata()?.len();
                let disk: Box<dyn Disk> = Box::new(file);
                Ok((disk, size))
            }),
            disk: None,
            size: None,
            mark,
            lost: 0,
        }
    }

    /// Writes whole records, as far as there is room for them.
    pub fn write(&mut self, mut records: &[u8]) {
        while !records.is_empty() {
            match self.write_some(records) {
                Ok(count) => records = &records[count..],
                Err(error) => {
                    self.disk = None;
                    if self.lost == 0 {
                        tracing::warn!(log = %self.path.display(), %error, "dropping a container's output until its log is writable again");
                    }
                    while let Some(end) = next(records, 0) {
                        self.lost += 1;
                        records = &records[end..];
                    }
                    return;
                }
            }
        }
        if self.lost > 0 {
            tracing::info!(log = %self.path.display(), lines = self.lost, "a container's log is writable again; some lines were dropped");
            self.lost = 0;
        }
    }

    /// Writes records until the file is full; returns the number of bytes written. A record that a full card only partly accepted is
    /// truncated.
    fn write_some(&mut self, records: &[u8]) -> io::Result<usize> {
        let mut size = self.opened()?;
        if size >= self.limits.file_size {
            self.rotate()?;
            size = self.opened()?;
        }
        let left = usize::try_from(self.limits.file_size.saturating_sub(size)).unwrap_or(usize::MAX);
        // The one that fills the file is its last.
        let fits = whole(records, left);
        let end = if fits < left {
            next(records, fits).unwrap_or(fits)
        } else {
            fits
        };
        let disk = self.disk.as_mut().ok_or(ErrorKind::NotFound)?;
        let mut written = 0;
        let error = loop {
            match disk.write(&records[written..end]) {
                Ok(0) => break Some(ErrorKind::WriteZero.into()),
                Ok(count) => written += count,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => break Some(error),
            }
            if written == end {
                break None;
            }
        };
        let kept = whole(records, written);
        self.size = Some(size + kept as u64);
        match error {
            None => Ok(end),
            Some(_) if kept > 0 => {
                // What there was room for stays; the next try reports the rest.
                disk.cut(size + kept as u64)?;
                Ok(kept)
            }
            Some(error) => {
                disk.cut(size)?;
                Err(error)
            }
        }
    }

    /// Opens the newest file if it is not open, and cuts off what is behind its last whole record; its length.
    fn opened(&mut self) -> io::Result<u64> {
        if let (Some(_), Some(size)) = (&self.disk, self.size) {
            return Ok(size);
        }
        if let Some(folder) = self.path.parent() {
            std::fs::create_dir_all(folder)?;
            if self.size.is_none() && self.mark.exists() {
                repair(folder)?;
            }
        }
        let (mut disk, length) = (self.open)(&self.path)?;
        let size = self.size.unwrap_or(length).min(length);
        if size < length {
            disk.cut(size)?;
        }
        // The marker only affects how fast the next daemon starts.
        let _ = File::create(&self.mark);
        (self.disk, self.size) = (Some(disk), Some(size));
        Ok(size)
    }

    /// Rotates the files, and removes the oldest.
    fn rotate(&mut self) -> io::Result<()> {
        self.disk = None;
        if self.limits.files == 1 {
            atomicfile::remove(&self.path)?;
        }
        for number in (1..self.limits.files).rev() {
            let from = match number {
                1 => self.path.clone(),
                _ => numbered(&self.path, number - 1),
            };
            match std::fs::rename(from, numbered(&self.path, number)) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                renamed => renamed?,
            }
        }
        self.size = Some(0);
        Ok(())
    }
}

impl Drop for LogFile {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.mark);
    }
}

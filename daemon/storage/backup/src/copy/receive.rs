//! Writes the folder contents that another board sends. That board is untrusted: nothing in its stream can reach outside the folder.

use super::frames::{self, BLOCK, Content, Entry, Kind, invalid, number};
use super::{Known, hash};
use crate::error::Error;
use crate::metadata;
use crate::problems::Problems;
use crate::progress::{Counter, Report};
use crate::target::Target;
use fsutil::root::Root;
use fsutil::writeback::Writeback;
use rustic_core::RusticProgress as _;
use rustic_core::repofile::Metadata;
use rustix::fs::{FallocateFlags, OFlags, fallocate};
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// The outcome of a copy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Received {
    /// Bytes of files that were sent.
    pub bytes: u64,
    /// Entries that were made, changed or removed.
    pub changed: u64,
    /// Properties of files that could not be set, such as attributes that the file system does not know.
    pub problems: Vec<String>,
}

/// Writes what [`super::send`] sends into a folder, durably. `known` describes the folder's content, and is updated.
///
/// # Errors
/// If the stream is interrupted or a write fails; the folder is then incomplete.
pub fn receive(
    folder: &Path,
    known: &mut Known,
    input: &mut impl Read,
    report: &Report,
) -> Result<Received, Error> {
    let received = receive_all(folder, known, input, report);
    known.sort();
    received
}

fn receive_all(
    folder: &Path,
    known: &mut Known,
    input: &mut impl Read,
    report: &Report,
) -> Result<Received, Error> {
    let failed = |error: io::Error| Error::Failed(format!("writing {}: {error}", folder.display()));
    let root = Root::at(folder).map_err(failed)?;
    let writeback = Writeback::of(folder).map_err(failed)?;
    let before = std::mem::take(known);
    let mut receiver = Receiver {
        folder,
        root,
        before,
        known,
        seen: Vec::new(),
        folders: Vec::new(),
        counter: report.counter(),
        writeback,
        problems: Problems::default(),
        done: Received::default(),
    };
    let broken = |error: io::Error| match error.kind() {
        ErrorKind::UnexpectedEof => Error::Failed("the connection to the other board was lost".to_owned()),
        _ => Error::Failed(error.to_string()),
    };
    loop {
        let (kind, body) = frames::read(input).map_err(broken)?;
        match kind {
            Kind::Total => receiver.counter.set_length(number(&body).map_err(broken)?.0),
            Kind::Path => {
                let path = PathBuf::from(std::ffi::OsStr::from_bytes(&body));
                let received = receiver.receive(&path, input);
                received.map_err(|error| match error.kind() {
                    ErrorKind::UnexpectedEof => broken(error),
                    _ => Error::Failed(format!("writing {}: {error}", folder.join(&path).display())),
                })?;
            }
            Kind::Done => break,
            Kind::Failed => return Err(Error::Failed(String::from_utf8_lossy(&body).into_owned())),
            _ => return Err(broken(invalid("the other board sent an unexpected frame"))),
        }
    }
    receiver.remove_gone().map_err(failed)?;
    // What was put into a folder has changed its times.
    for (path, meta) in receiver.folders.iter().rev() {
        let target = Target::of(&receiver.root, path).map_err(failed)?;
        if !fs::symlink_metadata(&target.path).map_err(failed)?.is_dir() {
            return Err(failed(invalid("a folder was replaced by another entry")));
        }
        metadata::set(&target, meta, false, &receiver.problems).map_err(failed)?;
    }
    receiver.writeback.finish().map_err(failed)?;
    receiver.done.problems = receiver.problems.lines();
    Ok(receiver.done)
}

struct Receiver<'a> {
    folder: &'a Path,
    root: Root,
    /// The files that it had.
    before: Known,
    /// The files that it has.
    known: &'a mut Known,
    /// Hashes of all paths that were sent.
    seen: Vec<u64>,
    folders: Vec<(PathBuf, Metadata)>,
    counter: Counter,
    writeback: Writeback,
    problems: Problems,
    done: Received,
}

impl Receiver<'_> {
    fn receive(&mut self, path: &Path, input: &mut impl Read) -> io::Result<()> {
        let target = Target::of(&self.root, path)?;
        let place = target.path.as_path();
        let (kind, body) = frames::read(input)?;
        if kind != Kind::Entry {
            return Err(invalid("expected an entry frame"));
        }
        let Entry {
            node,
            key,
            stamp,
            content,
        } = serde_json::from_slice(&body)?;
        self.seen.push(hash(path));
        let mut blocks = Vec::new();
        match content {
            Content::None if node.is_dir() => {
                if !fs::symlink_metadata(place).is_ok_and(|there| there.is_dir()) {
                    clear(place)?;
                    fs::create_dir(place)?;
                    self.done.changed += 1;
                }
                self.folders.push((path.to_owned(), node.meta));
                return Ok(());
            }
            Content::None => {
                clear(place)?;
                metadata::create_special(place, &node.node_type)?;
                self.done.changed += 1;
            }
            Content::Unchanged => {
                self.counter.inc(node.meta.size);
                return self.known.add_unchanged(key, &self.before);
            }
            Content::Link => return self.link(place, input),
            Content::New | Content::Changed => blocks = self.write(&target, content, input)?,
        }
        let is_link = node.is_symlink();
        metadata::set(&target, &node.meta, is_link, &self.problems)?;
        self.known.add(key, stamp, blocks)
    }

    fn link(&mut self, place: &Path, input: &mut impl Read) -> io::Result<()> {
        let (kind, body) = frames::read(input)?;
        if kind != Kind::Link {
            return Err(invalid("expected a link frame"));
        }
        let first = Target::of(&self.root, Path::new(std::ffi::OsStr::from_bytes(&body)))?;
        first.check_regular()?;
        let file = |path: &Path| fs::symlink_metadata(path).map(|meta| (meta.dev(), meta.ino()));
        if file(place).ok() != Some(file(&first.path)?) {
            clear(place)?;
            fs::hard_link(&first.path, place)?;
            self.done.changed += 1;
        }
        Ok(())
    }

    /// Writes a file's blocks. Returns their hashes.
    fn write(&mut self, target: &Target, content: Content, input: &mut impl Read) -> io::Result<Vec<u64>> {
        let is_new = content == Content::New;
        match is_new {
            true => clear(&target.path)?,
            false => target.check_regular()?,
        }
        let mut options = OpenOptions::new();
        options.write(true).create_new(is_new).mode(0o600);
        let file = options
            .custom_flags(OFlags::NOFOLLOW.bits().cast_signed())
            .open(&target.path)?;
        let (mut at, mut hashes, mut changed) = (0, Vec::new(), is_new);
        loop {
            let (kind, body) = frames::read(input)?;
            let (value, data) = number(&body)?;
            match kind {
                Kind::Data => file.write_all_at(data, at)?,
                Kind::Zeros if !is_new => clear_block(&file, at)?,
                Kind::Zeros | Kind::Same => {}
                Kind::End => {
                    changed |= file.metadata()?.len() != value;
                    file.set_len(value)?;
                    self.done.changed += u64::from(changed);
                    return Ok(hashes);
                }
                _ => return Err(invalid("expected a block frame")),
            }
            changed |= kind != Kind::Same;
            hashes.push(value);
            self.done.bytes += data.len() as u64;
            self.writeback.wrote(data.len() as u64);
            self.counter.inc(BLOCK as u64);
            at += BLOCK as u64;
        }
    }

    /// Removes the entries that the other board no longer has.
    fn remove_gone(&mut self) -> io::Result<()> {
        self.seen.sort_unstable();
        let mut folders = vec![PathBuf::new()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(self.folder.join(&folder))? {
                let entry = entry?;
                let path = folder.join(entry.file_name());
                if self.seen.binary_search(&hash(path.as_path())).is_err() {
                    clear(&entry.path())?;
                    self.done.changed += 1;
                } else if entry.file_type()?.is_dir() {
                    folders.push(path);
                }
            }
        }
        Ok(())
    }
}

/// Removes what is at a path, if anything.
fn clear(place: &Path) -> io::Result<()> {
    let there = match fs::symlink_metadata(place) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        there => there?,
    };
    match there.is_dir() {
        true => fs::remove_dir_all(place),
        false => fs::remove_file(place),
    }
}

/// Fills a block of a file that is there with zeros.
fn clear_block(file: &File, at: u64) -> io::Result<()> {
    let hole = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
    match fallocate(file, hole, at, BLOCK as u64) {
        Ok(()) => Ok(()),
        Err(_) => file.write_all_at(&vec![0; BLOCK], at),
    }
}

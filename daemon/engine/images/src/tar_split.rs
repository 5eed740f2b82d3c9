//! The parts of a layer's archive that its unpacked files do not hold: everything but the files' contents.
//!
//! Layers are kept unpacked only. With this beside them their archives can be made again, byte for byte, so an image keeps its id
//! wherever it is taken. The lines are those of the field's `tar-split`, without its checksums: the whole archive has a digest.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use fsutil::compressed::decompressed;
use fsutil::root::{Root, split};
use fsutil::tar_limit::limit_headers;
use nix::fcntl::OFlag;
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::collections::HashSet;
use std::ffi::OsStr;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{BufRead as _, BufReader, Error, ErrorKind, Read, Result, Seek as _, SeekFrom, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Component, Path, PathBuf};

/// Largest description that is kept, packed. Of a layer whose own is larger, the archive is kept itself.
const MAX_DESCRIPTION: usize = 32 << 20;
/// Bytes of the archive that are kept in one line.
const CHUNK_SIZE: usize = 64 << 10;
/// A file's content.
const FILE: u8 = 1;
/// Bytes of the archive as they are.
const SEGMENT: u8 = 2;

/// A part of an archive.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Part {
    r#type: u8,
    #[serde(skip_serializing_if = "String::is_empty")]
    name_raw: String,
    size: u64,
    #[serde(skip_serializing_if = "String::is_empty")]
    payload: String,
    position: u64,
}

/// Notes what is read of an archive, unless it is a file's content.
struct Recorder<'r, R> {
    archive: R,
    record: &'r RefCell<Record>,
}

struct Record {
    out: GzEncoder<Vec<u8>>,
    segment: Vec<u8>,
    in_file: bool,
    parts: u64,
}

impl<R: Read> Read for Recorder<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        let count = self.archive.read(buffer)?;
        let mut record = self.record.borrow_mut();
        if !record.in_file {
            record.segment.extend_from_slice(&buffer[..count]);
            if record.segment.len() >= CHUNK_SIZE {
                record.end_segment()?;
            }
        }
        Ok(count)
    }
}

impl Record {
    fn end_segment(&mut self) -> Result<()> {
        let segment = std::mem::take(&mut self.segment);
        if segment.is_empty() {
            return Ok(());
        }
        self.part(Part {
            r#type: SEGMENT,
            payload: BASE64_STANDARD.encode(segment),
            ..Part::default()
        })
    }

    fn part(&mut self, part: Part) -> Result<()> {
        let part = Part {
            position: self.parts,
            ..part
        };
        self.parts += 1;
        serde_json::to_writer(&mut self.out, &part)?;
        self.out.write_all(b"\n")?;
        match self.out.get_ref().len() {
            size if size > MAX_DESCRIPTION => Err(Error::new(
                ErrorKind::FileTooLarge,
                "the layer has too many files",
            )),
            _ => Ok(()),
        }
    }
}

/// Reads a layer's archive, which may be packed by gzip or zstd: all but its files' contents, packed.
///
/// # Errors
/// If it can't be read, or is of a kind that can't be made again.
pub(crate) fn describe(archive: impl Read) -> Result<Vec<u8>> {
    describe_plain(&mut decompressed(archive)?, &mut |_| Ok(()))
}

/// An entry of an archive that is being described.
pub(crate) type Entry<'e, 'r> = tar::Entry<'e, &'r mut dyn Read>;

/// The same for an archive that is not compressed. `visit` gets each entry, and may read its content.
///
/// # Errors
/// Also those of `visit`.
pub(crate) fn describe_plain(
    archive: &mut dyn Read,
    visit: &mut dyn FnMut(&mut Entry<'_, '_>) -> Result<()>,
) -> Result<Vec<u8>> {
    let (archive, limit) = limit_headers(archive);
    let record = RefCell::new(Record {
        out: GzEncoder::new(Vec::new(), Compression::fast()),
        segment: Vec::new(),
        in_file: false,
        parts: 0,
    });
    let mut recorder = Recorder {
        archive,
        record: &record,
    };
    let mut archive = tar::Archive::new(&mut recorder as &mut dyn Read);
    let (mut buffer, mut seen, hashes) = (vec![0; CHUNK_SIZE], HashSet::new(), RandomState::new());
    for entry in archive.entries()? {
        let mut entry = entry?;
        limit.add_entry(entry.size());
        let kind = entry.header().entry_type();
        let path = hashes.hash_one(normal(&entry.path_bytes()));
        // Of a file that comes twice only the last one is there when all is unpacked.
        if kind.is_gnu_sparse() || seen.contains(&path) {
            return Err(ErrorKind::Unsupported.into());
        }
        if !(kind.is_file() || kind.is_contiguous()) || entry.size() == 0 {
            visit(&mut entry)?;
            continue;
        }
        seen.insert(path);
        {
            let mut record = record.borrow_mut();
            record.end_segment()?;
            record.part(Part {
                r#type: FILE,
                name_raw: BASE64_STANDARD.encode(entry.path_bytes()),
                size: entry.size(),
                ..Part::default()
            })?;
            record.in_file = true;
        }
        visit(&mut entry)?;
        while entry.read(&mut buffer)? > 0 {}
        record.borrow_mut().in_file = false;
    }
    // What follows the last file belongs to the archive as well.
    limit.end();
    while recorder.read(&mut buffer)? > 0 {}
    let mut record = record.into_inner();
    record.end_segment()?;
    record.out.finish()
}

/// A path as it is when it is unpacked.
fn normal(path: &[u8]) -> PathBuf {
    let parts = Path::new(OsStr::from_bytes(path)).components();
    parts
        .filter(|part| matches!(part, Component::Normal(_)))
        .collect()
}

/// Makes the archive again from a byte on, with the contents of the files in a folder. Ends early if `out` says false. Files that are
/// wholly before that byte are not read: that would take a card longer than anybody waits.
///
/// # Errors
/// If a file is not there as it was.
pub(crate) fn assemble(
    description: &[u8],
    files: &Root,
    from: u64,
    mut out: impl FnMut(Bytes) -> bool,
) -> Result<()> {
    let bad = |_| Error::from(ErrorKind::InvalidData);
    let mut skip = from;
    let mut skipped_of = |size: u64| {
        let skipped = skip.min(size);
        skip -= skipped;
        skipped
    };
    for part in parts(description) {
        let part = part?;
        if part.r#type == SEGMENT {
            let mut segment = Bytes::from(BASE64_STANDARD.decode(part.payload).map_err(bad)?);
            let skipped = skipped_of(segment.len() as u64);
            let rest = segment.split_off(usize::try_from(skipped).unwrap_or(segment.len()));
            if !rest.is_empty() && !out(rest) {
                return Ok(());
            }
            continue;
        }
        let skipped = skipped_of(part.size);
        let mut left = part.size - skipped;
        if left == 0 {
            continue;
        }
        let name = BASE64_STANDARD.decode(part.name_raw).map_err(bad)?;
        let mut file = open(files, Path::new(OsStr::from_bytes(&name)))?;
        file.seek(SeekFrom::Start(skipped))?;
        let mut file = file.take(left);
        while left > 0 {
            let mut piece = vec![0; CHUNK_SIZE];
            let count = file.read(&mut piece)?;
            if count == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            piece.truncate(count);
            left -= count as u64;
            if !out(piece.into()) {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// The size of the archive that is described, in bytes.
///
/// # Errors
/// If the description can't be read.
pub(crate) fn size(description: &[u8]) -> Result<u64> {
    let mut size = 0_u64;
    for part in parts(description) {
        let part = part?;
        let payload = part.payload.trim_end_matches('=').len() as u64 * 3 / 4;
        size = size.saturating_add(if part.r#type == SEGMENT {
            payload
        } else {
            part.size
        });
    }
    Ok(size)
}

/// Checks that a folder has each entry of the described archive, and that links lead where they did. [`assemble`] only reads files with
/// contents.
///
/// # Errors
/// If an entry is not there as it was.
pub(crate) fn check_entries(description: &[u8], files: &Root) -> Result<()> {
    let mut archive = tar::Archive::new(Headers {
        parts: parts(description),
        part: Box::new(std::io::empty()),
    });
    for entry in archive.entries()? {
        let entry = entry?;
        let (folder, name) = split(&normal(&entry.path_bytes()));
        let kind = entry.header().entry_type();
        let is_unpacked = kind.is_file() || kind.is_dir() || kind.is_symlink() || kind.is_hard_link();
        let Some(name) = name.filter(|name| is_unpacked && !name.as_bytes().starts_with(b".wh.")) else {
            continue;
        };

        let folder = files.folder(&folder)?;
        let path = folder.at(&name);
        let found = std::fs::symlink_metadata(&path)?;
        if kind.is_symlink()
            && found.is_symlink()
            && entry.link_name()?.as_deref() != Some(&*std::fs::read_link(&path)?)
        {
            return Err(ErrorKind::InvalidData.into());
        }
    }
    Ok(())
}

/// A described archive with zeros for its files' contents.
struct Headers<P> {
    parts: P,
    part: Box<dyn Read>,
}

impl<P: Iterator<Item = Result<Part>>> Read for Headers<P> {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        loop {
            let count = self.part.read(buffer)?;
            if count > 0 || buffer.is_empty() {
                return Ok(count);
            }
            let Some(part) = self.parts.next().transpose()? else {
                return Ok(0);
            };
            self.part = if part.r#type == SEGMENT {
                let segment = BASE64_STANDARD.decode(part.payload).map_err(Error::other)?;
                Box::new(std::io::Cursor::new(segment))
            } else {
                Box::new(std::io::repeat(0).take(part.size))
            };
        }
    }
}

fn parts(description: &[u8]) -> impl Iterator<Item = Result<Part>> {
    let lines = BufReader::new(GzDecoder::new(description)).split(b'\n');
    lines.map(|line| Ok(serde_json::from_slice(&line?)?))
}

fn open(files: &Root, path: &Path) -> Result<std::fs::File> {
    let (folder, name) = split(path);
    let name = name.ok_or(ErrorKind::InvalidData)?;
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let mut options = std::fs::OpenOptions::new();
    let file = options.read(true).custom_flags(flags.bits());
    let file = file.open(files.folder(&folder)?.at(&name))?;
    match file.metadata()?.is_file() {
        true => Ok(file),
        false => Err(ErrorKind::InvalidData.into()),
    }
}

#[cfg(test)]
mod tests;

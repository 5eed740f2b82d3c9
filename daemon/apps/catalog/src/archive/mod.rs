//! Reads the files of a zip or tar.gz archive from a stream, within limits.

mod zip;

use crate::too_large;
use flate2::bufread::GzDecoder;
use std::cell::Cell;
use std::io::{self, BufRead, BufReader, Read};

const MAX_UNPACKED: u64 = 2 << 30;
const MAX_FILES: usize = 100_000;
const MAX_PATH: usize = 512;
/// The library reads a tar entry's long name and attributes into memory.
const MAX_TAR_HEADER: u64 = 64 << 10;

/// Takes a file's path and content. It need not read the content.
type Visitor<'a> = dyn FnMut(&str, &mut dyn Read) -> io::Result<()> + 'a;

/// Visits each regular file. A truncated or damaged archive fails, possibly after some visits.
pub(crate) fn read(mut source: impl Read, visit: &mut Visitor<'_>) -> io::Result<()> {
    let mut magic = Vec::new();
    source.by_ref().take(2).read_to_end(&mut magic)?;
    let source = BufReader::new(magic.as_slice().chain(source));
    let mut count = 0;
    let mut checked = |path: &str, content: &mut dyn Read| {
        count += 1;
        if count > MAX_FILES {
            return Err(too_large(format!("{MAX_FILES} files")));
        }
        if path.starts_with(['/', '\\']) || path.split(['/', '\\']).any(|part| part == "..") {
            let path = crate::sanitize::line(path, 80);
            return Err(io::Error::other(format!(
                "the archive's file {path} leads out of its folder"
            )));
        }
        if path.len() > MAX_PATH {
            return Ok(());
        }
        visit(path, content)
    };
    let unpacked = Budget::new(MAX_UNPACKED, "2 GiB when unpacked");
    let outcome = match magic.as_slice() {
        b"PK" => zip::read(source, &unpacked, &mut checked),
        [0x1f, 0x8b] => read_tar(source, &unpacked, &mut checked),
        _ => Err(io::Error::other(
            "the answer is not a zip or tar.gz archive: use the URL of the store's download",
        )),
    };
    outcome.map_err(|error| match error.kind() {
        io::ErrorKind::UnexpectedEof => io::Error::other("the archive is incomplete"),
        _ => error,
    })
}

fn read_tar(source: impl BufRead, unpacked: &Budget, visit: &mut Visitor<'_>) -> io::Result<()> {
    let header = Budget::new(MAX_TAR_HEADER, "64 KiB for a file's header");
    let mut inflated = unpacked.limit(GzDecoder::new(source));
    for entry in tar::Archive::new(header.limit(&mut inflated)).entries()? {
        let mut entry = entry?;
        let kind = entry.header().entry_type();
        if entry.size() > unpacked.left.get() {
            return Err(too_large(unpacked.name));
        }
        // Holes are not in the stream, so no budget would count them.
        if kind.is_gnu_sparse() {
            return Err(io::Error::other("the archive has a sparse file"));
        }
        header.left.set(u64::MAX);
        if kind.is_file() {
            let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            visit(&path, &mut entry)?;
        }
        skip(&mut entry)?;
        header.left.set(MAX_TAR_HEADER);
    }
    // The checksum follows the last entry.
    skip(&mut inflated)
}

fn skip(rest: &mut dyn Read) -> io::Result<()> {
    io::copy(rest, &mut io::sink()).map(drop)
}

/// The bytes that some readers may still yield.
struct Budget {
    left: Cell<u64>,
    name: &'static str,
}

impl Budget {
    fn new(bytes: u64, name: &'static str) -> Self {
        Self {
            left: Cell::new(bytes),
            name,
        }
    }

    fn limit<R>(&self, reader: R) -> Limited<'_, R> {
        Limited(reader, self)
    }
}

struct Limited<'a, R>(R, &'a Budget);

impl<R: Read> Read for Limited<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self(reader, budget) = self;
        let length = reader.read(buffer)?;
        let left = budget.left.get().checked_sub(length as u64);
        budget.left.set(left.ok_or_else(|| too_large(budget.name))?);
        Ok(length)
    }
}

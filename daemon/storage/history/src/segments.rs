//! The numbered files of the history. Each line is a CRC-32 and an entry's JSON or the budget's balance, so damage costs only the lines
//! that it touches.

use crate::budget::{BLOCK, Balance};
use model::HistoryEntry;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// The size limit of a file, in bytes.
pub const MAX_SIZE: u64 = 1 << 20;
/// The number of files that are kept.
pub const MAX_FILES: usize = 16;

/// The content of one file.
#[derive(Default)]
pub struct Segment {
    /// In the order of writing.
    pub entries: Vec<HistoryEntry>,
    /// The last one.
    pub balance: Option<Balance>,
    /// The number of unreadable lines.
    pub damaged: usize,
}

/// A line with its checksum. It begins with the line break, which separates it from a torn write before it.
pub fn line(content: &str) -> String {
    format!("\n{:08x} {content}", crc32fast::hash(content.as_bytes()))
}

fn content(line: &[u8]) -> Option<&str> {
    let (checksum, content) = std::str::from_utf8(line).ok()?.split_once(' ')?;
    (u32::from_str_radix(checksum, 16).ok()? == crc32fast::hash(content.as_bytes())).then_some(content)
}

/// The files' numbers, oldest first.
fn numbers(folder: &Path) -> Vec<u32> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten();
    let numbers = files.filter_map(|file| file.file_name().to_str()?.parse().ok());
    let mut numbers: Vec<u32> = numbers.collect();
    numbers.sort_unstable();
    numbers
}

fn path(folder: &Path, number: u32) -> PathBuf {
    folder.join(format!("{number:08}"))
}

fn length(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |metadata| metadata.len())
}

/// Reads one file at a time.
pub fn read_newest_first(folder: &Path) -> impl Iterator<Item = Segment> {
    let numbers = numbers(folder).into_iter().rev().take(MAX_FILES);
    numbers.map(move |number| read(&path(folder, number)))
}

fn read(path: &Path) -> Segment {
    let mut bytes = vec![0; length(path).min(MAX_SIZE) as usize];
    if let Ok(file) = File::open(path) {
        for (block, offset) in bytes
            .chunks_mut(BLOCK as usize)
            .zip((0..).step_by(BLOCK as usize))
        {
            // A block that the card can't read stays zeros, and counts as a damaged line.
            let _ = file.read_exact_at(block, offset);
        }
    }
    let mut segment = Segment::default();
    for line in bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
        // A power cut may leave zeros in place of the next write.
        let end = line.iter().position(|byte| *byte == 0).unwrap_or(line.len());
        let content = content(&line[..end]);
        segment.damaged += usize::from(content.is_none() || end < line.len());
        let Some(content) = content else { continue };
        match Balance::parse(content) {
            Some(balance) => segment.balance = Some(balance),
            None => segment.entries.extend(serde_json::from_str(content).ok()),
        }
    }
    segment
}

/// Creates the folder, for root alone.
pub fn create_folder(folder: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(folder) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

/// The end of the newest file.
pub struct End<'a> {
    folder: &'a Path,
    numbers: Vec<u32>,
    length: u64,
}

impl<'a> End<'a> {
    pub fn of(folder: &'a Path) -> Self {
        let numbers = numbers(folder);
        let length = numbers.last().map_or(0, |last| length(&path(folder, *last)));
        Self {
            folder,
            numbers,
            length,
        }
    }

    /// The blocks that appending so many bytes writes, at most.
    pub fn cost(&self, bytes: usize) -> u64 {
        (self.length % BLOCK + bytes as u64).div_ceil(BLOCK)
    }

    /// Appends and syncs lines. Returns also whether anything was written, as a failed write may have been.
    pub fn append(mut self, lines: &str) -> (bool, io::Result<()>) {
        let last = self.numbers.last().copied();
        let kept = last.filter(|_| self.length + lines.len() as u64 <= MAX_SIZE);
        let number = kept.unwrap_or_else(|| last.unwrap_or(0).saturating_add(1));
        let file = path(self.folder, number);
        let before = length(&file);
        let mut write = || {
            if kept.is_none() {
                create_folder(self.folder)?;
                let surplus = self.numbers.len().saturating_sub(MAX_FILES - 1);
                for old in self.numbers.drain(..surplus) {
                    fs::remove_file(path(self.folder, old))?;
                }
            }
            let mut options = File::options();
            let mut file = options
                .append(true)
                .create(true)
                .mode(atomicfile::PRIVATE)
                .open(&file)?;
            file.write_all(lines.as_bytes())?;
            file.sync_data()?;
            match kept {
                Some(_) => Ok(()),
                None => File::open(self.folder)?.sync_all(),
            }
        };
        let written = write();
        (length(&file) != before, written)
    }
}

//! Keys, stamps and hashes of the files that the receiver has. It only stores them: the sender makes and compares them.

use super::frames::number;
use std::collections::HashMap;
use std::io::{Error, ErrorKind, Result};

/// A folder with more files can't be copied: the board would need too much memory for their list.
const MAX_FILES: usize = 4_000_000;

/// The files of a folder that the other side has. A volume may have millions, and a board has little memory.
#[derive(Debug, Default)]
pub struct Known {
    /// In the order of their keys after [`Self::sort`].
    files: Vec<File>,
    /// By the files' keys, the hashes of all blocks but the first. Most files have no more.
    others: HashMap<u64, Vec<u64>>,
}

/// A file that the other side has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct File {
    key: u64,
    pub stamp: u64,
    /// The hash of its first block.
    first: u64,
}

impl Known {
    /// Finds a file, once all are sorted.
    pub(super) fn get(&self, key: u64) -> Option<File> {
        let at = self.files.binary_search_by_key(&key, |file| file.key).ok()?;
        self.files.get(at).copied()
    }

    /// The hashes of a file's blocks.
    pub(super) fn blocks(&self, file: File) -> impl Iterator<Item = u64> {
        let others = self.others.get(&file.key).into_iter().flatten();
        std::iter::once(file.first).chain(others.copied())
    }

    /// Adds a file with these hashes of blocks.
    pub(super) fn add(&mut self, key: u64, stamp: u64, blocks: Vec<u64>) -> Result<()> {
        if self.files.len() >= MAX_FILES {
            let text = format!("the volume exceeds the limit of {MAX_FILES} files for a copy");
            return Err(Error::new(ErrorKind::QuotaExceeded, text));
        }
        let mut blocks = blocks.into_iter();
        let first = blocks.next().unwrap_or_default();
        let others: Vec<u64> = blocks.collect();
        if !others.is_empty() {
            self.others.insert(key, others);
        }
        self.files.push(File { key, stamp, first });
        Ok(())
    }

    /// Adds a file as it was before.
    pub(super) fn add_unchanged(&mut self, key: u64, before: &Self) -> Result<()> {
        let file = before.get(key).unwrap_or_default();
        self.add(key, file.stamp, before.blocks(file).collect())
    }

    /// Sorts the added files, so that [`Self::get`] finds them. A key counts once: its hashes would be listed for each repetition.
    pub(super) fn sort(&mut self) {
        self.files.sort_unstable_by_key(|file| file.key);
        self.files.dedup_by_key(|file| file.key);
    }

    /// For the side that sends.
    pub fn to_bytes(&self) -> Vec<u8> {
        let others: usize = self.others.values().map(Vec::len).sum();
        let mut bytes = Vec::with_capacity((4 * self.files.len() + others) * size_of::<u64>());
        for file in &self.files {
            let others = self.others.get(&file.key).map_or(0, Vec::len);
            let head = [file.key, file.stamp, others as u64];
            let words = head.into_iter().chain(self.blocks(*file));
            bytes.extend(words.flat_map(u64::to_le_bytes));
        }
        bytes
    }

    /// Reads what the other side has sent.
    ///
    /// # Errors
    /// If it is cut off.
    pub fn from_bytes(mut bytes: &[u8]) -> Result<Self> {
        let mut next = || -> Result<u64> {
            let (word, rest) = number(bytes)?;
            bytes = rest;
            Ok(word)
        };
        let mut all = Self::default();
        while let Ok(key) = next() {
            let (stamp, others) = (next()?, next()?);
            let blocks = (0..=others).map(|_| next()).collect::<Result<_>>()?;
            all.add(key, stamp, blocks)?;
        }
        all.sort();
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_found_by_their_keys_and_take_little_memory() {
        let mut known = Known::default();
        for (key, blocks) in [(7, vec![70]), (3, vec![30, 31, 32]), (5, Vec::new())] {
            known.add(key, key + 1, blocks).unwrap();
        }
        let known = Known::from_bytes(&known.to_bytes()).unwrap();
        let found = |key| {
            let file = known.get(key)?;
            Some((file.stamp, known.blocks(file).collect::<Vec<u64>>()))
        };
        assert_eq!(found(3), Some((4, vec![30, 31, 32])));
        assert_eq!(found(5), Some((6, vec![0])));
        assert_eq!(found(7), Some((8, vec![70])));
        assert_eq!(found(4), None);
        assert_eq!(size_of::<File>(), 24);
    }
}

//! Files that a failing card has damaged. The board must be off.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use anyhow::{Context as _, Result};

/// Files of the state folder that a member heals whatever their damage, each with true if that takes its copy in `copies/`.
pub const HEALABLE: [(&str, bool); 8] = [
    ("node.json", true),
    ("board.json", true),
    ("join-key.json", true),
    ("tls/node.key", true),
    ("seal.key", true),
    ("formats.json", false),
    ("disk-id.json", false),
    ("agent/tasks.redb", false),
];

/// What a card does to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    /// It keeps its length, and reads as zeros.
    Zeroed,
    /// One bit is flipped.
    FlippedBit,
    /// Its second half is lost.
    CutShort,
    /// It is gone.
    Missing,
}

impl Damage {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Zeroed, Self::FlippedBit, Self::CutShort, Self::Missing];

    /// Damages a file in place, so that it keeps its attributes. `random` chooses the bit.
    ///
    /// # Errors
    /// If the file can't be changed.
    pub fn apply(self, path: &Path, random: u64) -> Result<()> {
        let apply = || {
            let content = fs::read(path)?;
            let file = File::options().write(true).open(path)?;
            match self {
                Self::Zeroed => file.write_all_at(&vec![0; content.len()], 0),
                Self::FlippedBit => match bit_to_flip(&content, random) {
                    Some((at, byte)) => file.write_all_at(&[byte], at as u64),
                    None => Ok(()),
                },
                Self::CutShort => file.set_len(content.len() as u64 / 2),
                Self::Missing => fs::remove_file(path),
            }
        };
        apply().with_context(|| format!("damaging {}", path.display()))
    }
}

/// A position and its new byte. Zeros are spared, as most of them are a database's free space.
fn bit_to_flip(content: &[u8], random: u64) -> Option<(usize, u8)> {
    let used = || content.iter().enumerate().filter(|(_, byte)| **byte != 0);
    let number = (random / 8).checked_rem(used().count() as u64)?;
    let (at, byte) = used().nth(usize::try_from(number).ok()?)?;
    Some((at, byte ^ (1 << (random % 8))))
}

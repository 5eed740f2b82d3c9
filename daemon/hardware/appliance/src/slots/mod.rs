//! The two systems on a board's card, A and B: which is running, which boots by default, and how a new system is installed.
//! `image/README.md` describes the card and the files that this module relies on.
//!
//! ```text
//!   usual slot runs ── install ──→ the other slot is written ── restart with "tryboot" ──→ trial
//!        ↑                                                                                  │
//!        │ any restart: power cut, hang, panic, unhealthy                      confirmed:   │
//!        └──────────────────────────────────────────────────────────────────── becomes the ─┘
//!                                                                              usual slot
//! ```
//!
//! One sector of the card, `autoboot.txt` ([`autoboot`]), selects the default slot. Only [`card`] changes it, and only after a healthy
//! trial ([`health_check`]). RAUC writes the slots ([`rauc`]); this module calls RAUC, and is its bootloader backend (`bramble slot`).
//!
//! It only reads and writes below [`Paths`], so tests give it a tree of files. This module must not know clusters.

pub mod autoboot;
pub mod card;
pub(crate) mod eeprom;
mod facts;
pub mod health_check;
mod install;
mod keep;
mod paths;
pub mod rauc;
mod receive;
pub mod restart;
mod running;
mod source;
pub mod states;
pub mod trials;

#[cfg(test)]
mod testing;

pub use facts::{Facts, facts};
pub use install::{Installer, Progress, Received};
pub use paths::Paths;
pub use receive::Incoming;
pub use running::{Running, root, running};
pub use source::Source;
pub use states::State;
pub use trials::{Trial, TrialResult, TrialState};

use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// One of the two systems on the card.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Slot {
    /// Partitions 2 and 5.
    A,
    /// Partitions 3 and 6.
    B,
}

impl Slot {
    /// The other slot.
    pub fn other(self) -> Self {
        match self {
            Self::A => Self::B,
            Self::B => Self::A,
        }
    }

    /// As RAUC names it (its `bootname`).
    pub fn as_str(self) -> &'static str {
        match self {
            Self::A => "A",
            Self::B => "B",
        }
    }

    /// The number of the partition that the firmware starts it from.
    pub fn boot_partition(self) -> u32 {
        match self {
            Self::A => 2,
            Self::B => 3,
        }
    }

    /// The slot that has this boot partition.
    pub fn of_boot_partition(number: u32) -> Option<Self> {
        [Self::A, Self::B]
            .into_iter()
            .find(|slot| slot.boot_partition() == number)
    }

    /// The slot that has this root partition.
    pub fn of_root_partition(number: u32) -> Option<Self> {
        match number {
            5 => Some(Self::A),
            6 => Some(Self::B),
            _ => None,
        }
    }
}

impl std::fmt::Display for Slot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::str::FromStr for Slot {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "A" => Ok(Self::A),
            "B" => Ok(Self::B),
            other => Err(format!("invalid slot \"{other}\": must be A or B")),
        }
    }
}

/// An error of a slot operation.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Not possible on this board. The message says what to do instead.
    #[error("{0}")]
    Refused(String),
    /// Not possible now; retry later.
    #[error("{0}")]
    Busy(String),
    /// The bundle is invalid, or not for this board.
    #[error("{0}")]
    Bundle(String),
    /// A file of the board could not be read or written.
    #[error("{what} {path}: {source}")]
    File {
        /// Such as `writing`.
        what: &'static str,
        /// The file.
        path: PathBuf,
        /// The reason.
        source: std::io::Error,
    },
    /// An external program failed.
    #[error("{0}")]
    Program(String),
}

impl Error {
    pub(crate) fn file(what: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(std::io::Error) -> Self {
        let path = path.into();
        move |source| Self::File { what, path, source }
    }
}

//! The kinds of files in a repository. `rustic_core` has a list of its own, which lacks locks.

use rustic_core::FileType;

/// A kind of file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The one file `config`.
    Config,
    /// The master key, encrypted with a password.
    Key,
    /// One backup.
    Snapshot,
    /// The places of blobs in packs.
    Index,
    /// Blobs: parts of files, and folders' listings (trees).
    Pack,
    /// A program that is using the repository.
    Lock,
}

impl Kind {
    /// The kinds that have a folder.
    pub const FOLDERS: [Self; 5] = [Self::Key, Self::Snapshot, Self::Index, Self::Pack, Self::Lock];

    /// Its name in restic's layout.
    pub fn dirname(self) -> &'static str {
        match self {
            Self::Config => "config",
            Self::Key => "keys",
            Self::Snapshot => "snapshots",
            Self::Index => "index",
            Self::Pack => "data",
            Self::Lock => "locks",
        }
    }

    /// The kind with this name in restic's layout.
    pub fn named(name: &str) -> Option<Self> {
        let mut all = Self::FOLDERS.into_iter().chain([Self::Config]);
        all.find(|kind| kind.dirname() == name)
    }

    /// True if a file's folder is created on demand. Repositories of earlier releases have no folder for locks.
    pub fn has_lazy_folder(self) -> bool {
        matches!(self, Self::Pack | Self::Lock)
    }
}

impl From<FileType> for Kind {
    fn from(kind: FileType) -> Self {
        match kind {
            FileType::Config => Self::Config,
            FileType::Key => Self::Key,
            FileType::Snapshot => Self::Snapshot,
            FileType::Index => Self::Index,
            FileType::Pack => Self::Pack,
        }
    }
}

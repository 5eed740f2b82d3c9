//! Rotten files: their content differs from their backup's, though their size and modification time are the same.

use crate::Timestamp;
use serde::{Deserialize, Serialize};

/// A rotten file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RottenFile {
    /// Its path in the volume, such as `/2026/wedding.jpg`.
    pub path: String,
    /// Its modification time. With another time, the path has another version of the file.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub modified: Timestamp,
}

/// The rotten files of one volume, of which a limited number is named.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct RottenFiles {
    /// The files that are named.
    pub named: Vec<RottenFile>,
    /// True if there are more.
    pub has_more: bool,
}

impl RottenFiles {
    /// The files that a list names at most.
    pub const MAX_NAMED: usize = 100;
    /// The bytes of their paths.
    pub const MAX_BYTES: usize = 16 << 10;

    /// True if a list of these files is within the limits.
    pub fn fit<'a>(files: impl Iterator<Item = &'a RottenFile> + Clone) -> bool {
        let bytes: usize = files.clone().map(|file| file.path.len()).sum();
        files.count() <= Self::MAX_NAMED && bytes <= Self::MAX_BYTES
    }

    /// Adds a file. `others`: the files of other lists that count towards the same limits.
    pub fn add(&mut self, file: RottenFile, others: &[RottenFile]) {
        if self.named.contains(&file) {
            return;
        }

        if Self::fit(others.iter().chain(&self.named).chain([&file])) {
            self.named.push(file);
        } else {
            self.has_more = true;
        }
    }

    /// True if no file is rotten.
    pub fn is_empty(&self) -> bool {
        self.named.is_empty() && !self.has_more
    }
}

//! The entries of a folder that a pass reads.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;

/// An entry, and what is selected below it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Selection {
    /// True if all that is below the entry is selected.
    pub is_whole: bool,
    /// The selected entries of a folder that is not selected as a whole, in the order of restic's trees.
    pub entries: BTreeMap<OsString, Self>,
}

impl Selection {
    /// The entries with these names, and all that is in them.
    pub fn whole(names: &[String]) -> Self {
        let mut all = Self::default();
        names.iter().for_each(|name| all.add(Path::new(name), true));
        all
    }

    /// Adds an entry, and the folders above it.
    pub fn add(&mut self, path: &Path, is_whole: bool) {
        let mut entry = self;
        for name in path {
            if entry.is_whole {
                return;
            }
            entry = entry.entries.entry(name.to_owned()).or_default();
        }
        if is_whole {
            (entry.is_whole, entry.entries) = (true, BTreeMap::new());
        }
    }
}

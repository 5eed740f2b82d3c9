//! The entries of a folder that a pass reads.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::Path;

/// An entry, and what is selected below it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Selection {
    /// True if all that is below the entry is selected.
    pub is_whole: bool,
    /// True if entries of the folder may have been removed without being selected.
    pub has_lost_names: bool,
    /// The selected entries of a folder that is not selected as a whole, in the order of restic's trees.
    pub entries: BTreeMap<OsString, Self>,
}

impl Selection {
    /// Everything.
    pub fn all() -> &'static Self {
        static ALL: Selection = Selection {
            is_whole: true,
            has_lost_names: false,
            entries: BTreeMap::new(),
        };
        &ALL
    }

    pub fn is_empty(&self) -> bool {
        !self.is_whole && !self.has_lost_names && self.entries.is_empty()
    }

    /// What is selected below a selected entry.
    pub fn below(&self, name: &OsStr) -> &Self {
        self.entries.get(name).unwrap_or(Self::all())
    }

    /// Adds all that `other` selects.
    pub fn merge(&mut self, other: &Self) {
        if self.is_whole || other.is_whole {
            return self.clone_from(Self::all());
        }
        self.has_lost_names |= other.has_lost_names;
        for (name, below) in &other.entries {
            self.entries.entry(name.clone()).or_default().merge(below);
        }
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

//! The upstream revision of a version, and the owner's departures from it. Pure.
//!
//! A base has only the originals of edited files. A copy of all files would double a version's size, and show their passwords to every role.

use crate::source::{File, Source};
use crate::versions::Version;
use crate::{lift, names, text};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The upstream revision that a source comes from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Base {
    /// The URL of the Git repository; none for an app that [`Source::origin`] names.
    pub repository: Option<String>,
    /// The commit, or [`revision_of`] the catalog's file.
    pub revision: String,
    /// See [`management::catalog::CatalogEntry::catalog_release`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) catalog_release: Option<String>,
    /// The original compose file, if the owner has edited it. Empty if the original is lost.
    pub(crate) file: Option<String>,
    /// The originals of the other files that the owner has edited, added or removed.
    pub(crate) files: BTreeMap<String, Original>,
    /// The variables that have their values from the upstream's `.env`. All others are the owner's answers.
    pub(crate) variables: BTreeSet<String>,
    /// True until the source is stored: its differences from the installed version are not the owner's edits.
    #[serde(skip)]
    pub(crate) is_fresh: bool,
}

/// A file as the upstream has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Original {
    Absent,
    Text(String),
    /// Secret or binary, so neither stored nor merged.
    Opaque,
}

impl Original {
    pub(super) fn of(file: Option<&File>) -> Self {
        match file.map(File::text) {
            None => Self::Absent,
            Some(Some(text)) if lift::passwords_in(text).is_empty() => Self::Text(text.to_owned()),
            Some(_) => Self::Opaque,
        }
    }

    pub(super) fn text(&self) -> &str {
        match self {
            Self::Text(text) => text,
            Self::Absent | Self::Opaque => "",
        }
    }
}

/// The revision of a catalog's compose file.
pub fn revision_of(file: &str) -> String {
    names::short_hash(text::clean(file).as_bytes())
}

impl Base {
    /// The base of a source with a catalog's compose file.
    pub fn of_file(file: &str) -> Self {
        Self {
            revision: revision_of(file),
            is_fresh: true,
            ..Self::default()
        }
    }

    /// The base of a source with a commit's files. Every role can read the URL.
    pub fn of_commit(repository: &str, commit: &str) -> Self {
        Self {
            repository: Some(repository.to_owned()),
            revision: commit.to_owned(),
            is_fresh: true,
            ..Self::default()
        }
    }

    /// True if the owner has changed a file.
    pub fn is_edited(&self) -> bool {
        self.file.is_some() || !self.files.is_empty()
    }

    /// The revision in lists of versions: `commit 1a2b3c4d, edited`.
    pub fn title(&self) -> String {
        let noun = self.repository.as_ref().map_or("revision", |_| "commit");
        let short: String = self
            .revision
            .chars()
            .filter(char::is_ascii_hexdigit)
            .take(8)
            .collect();
        format!("{noun} {short}{}", if self.is_edited() { ", edited" } else { "" })
    }

    /// The bytes of the originals.
    pub(crate) fn size(&self) -> usize {
        let others = self
            .files
            .iter()
            .map(|(path, original)| path.len() + original.text().len());
        self.file.as_ref().map_or(0, String::len) + others.sum::<usize>()
    }

    /// The base after the owner has changed one stored source into another.
    fn after_edit(mut self, old: &Source, new: &Source) -> Self {
        let original = self.file.take().unwrap_or_else(|| old.file.clone());
        self.file = (original != new.file).then_some(original);
        let is_changed = |name: &String| old.variables.get(name) != new.variables.get(name);
        self.variables.retain(|name| !is_changed(name));
        let paths: BTreeSet<&String> = old.files.keys().chain(new.files.keys()).collect();
        for path in paths {
            let (before, after, lifted) = (old.files.get(path), new.files.get(path), lift::prefix(path));
            if before != after {
                let original = self.files.remove(path).unwrap_or_else(|| Original::of(before));
                if original == Original::Opaque || original != Original::of(after) {
                    self.files.insert(path.clone(), original);
                }
            } else if old
                .variables
                .keys()
                .any(|name| name.starts_with(&lifted) && is_changed(name))
            {
                // The upstream's file would bring the old password back.
                self.files.insert(path.clone(), Original::Opaque);
            }
        }
        self
    }
}

/// Gives a source the base that is stored with it. `previous` is the version that the user has started from.
pub(crate) fn record_edits(source: &mut Source, previous: Option<&Source>) {
    if let Some(base) = source.base.as_mut().filter(|base| base.is_fresh) {
        base.is_fresh = false;
    } else if let Some(previous) = previous {
        let base = previous.base.clone().filter(|_| previous.origin == source.origin);
        source.base = base.map(|base| base.after_edit(previous, source));
    }
}

/// Gives bases to the versions of a ready app that an earlier release has stored. The newest version comes first.
///
/// The version that installed the app has the catalog's file of that time, and later changes count as edits.
pub(crate) fn recover(versions: &mut [Version]) {
    let mut previous: Option<&Version> = None;
    for version in versions.iter_mut().rev() {
        let source = &mut version.source;
        if source.origin.is_some() && source.base.is_none() {
            record_edits(source, previous.map(|previous| &previous.source));
            if source.base.is_none() {
                let is_installation =
                    previous.map_or(0, |previous| previous.number) == version.number.saturating_sub(1);
                source.base = Some(Base {
                    revision: revision_of(&source.file),
                    file: (!is_installation).then(String::new),
                    files: source
                        .files
                        .keys()
                        .map(|path| (path.clone(), Original::Absent))
                        .collect(),
                    ..Base::default()
                });
            }
        }
        previous = Some(&*version);
    }
}

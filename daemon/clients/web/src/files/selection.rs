//! The entries of a folder that the user has selected. `assets/selection.js` fills in the form.

use crate::form::Fields;
use crate::place::segments;
use client::ApiClient;
use management::api;
use model::errdefs::Error;
use model::{FileKind, Timestamp, file_path};
use std::collections::{BTreeMap, BTreeSet};
use workflows::files::Place;

/// The most entries of an archive or a comparison, which keep all paths in memory.
const MAX_ENTRIES: usize = 50_000;
/// The most bytes of their paths.
const MAX_PATH_BYTES: usize = 6 << 20;
/// The most pages of one folder, since a faulty board might never end its listing.
const MAX_PAGES: usize = 10_000;

/// The part of a `FileEntry` that is kept for each path.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Facts {
    pub kind: FileKind,
    pub size: u64,
    pub modified: Timestamp,
}

/// Entries by their paths from the selection's folder.
pub(crate) type Entries = BTreeMap<String, Facts>;

#[derive(Clone)]
pub(crate) struct Selection {
    pub place: Place,
    pub folder: String,
    /// A text that all selected names contain.
    search: String,
    /// True if `names` are the entries that are not selected. The browser knows only one page of the folder.
    is_inverted: bool,
    names: BTreeSet<String>,
}

/// Entries within the limits.
#[derive(Default)]
struct Found {
    entries: Entries,
    path_bytes: usize,
    unread_folders: Vec<String>,
}

impl Found {
    fn add(&mut self, path: String, facts: Facts) -> Result<(), Error> {
        // An unsorted listing may repeat entries.
        if self.entries.contains_key(&path) {
            return Ok(());
        }
        self.path_bytes += path.len();
        if self.entries.len() >= MAX_ENTRIES || self.path_bytes > MAX_PATH_BYTES {
            return Err(Error::TooLarge(format!(
                "These are more than {} files and folders. Select fewer, or use the command bramble files.",
                self.entries.len()
            )));
        }
        if facts.kind == FileKind::Folder {
            self.unread_folders.push(path.clone());
        }
        self.entries.insert(path, facts);
        Ok(())
    }
}

impl Selection {
    /// The field `names` has escaped names, with slashes between them.
    pub fn of(place: Place, form: &Fields) -> Self {
        let (names, is_inverted) = (segments(form.raw("names")), form.is_set("all"));
        let search = match names.as_slice() {
            // Spares the listing of a large folder.
            [only] if !is_inverted => only.clone(),
            _ => form.raw("matching").to_owned(),
        };
        Self {
            place,
            folder: form.raw("path").to_owned(),
            search,
            is_inverted,
            names: names.into_iter().collect(),
        }
    }

    /// The selected entries themselves.
    pub async fn entries(&self, engine: &ApiClient) -> Result<Entries, Error> {
        Ok(self.top(engine).await?.entries)
    }

    /// The selected entries, and all entries below them. Fails with `TooLarge` beyond the limits.
    pub async fn tree(&self, engine: &ApiClient) -> Result<Entries, Error> {
        let mut found = self.top(engine).await?;
        while let Some(folder) = found.unread_folders.pop() {
            self.read(engine, &format!("{folder}/"), &mut found).await?;
        }
        Ok(found.entries)
    }

    async fn top(&self, engine: &ApiClient) -> Result<Found, Error> {
        let mut found = Found::default();
        self.read(engine, "", &mut found).await?;
        match found.entries.is_empty() {
            true => Err(Error::NotFound("The selected files no longer exist.".to_owned())),
            false => Ok(found),
        }
    }

    /// Adds a folder's entries. It uses listings, which boards of all releases serve.
    async fn read(&self, engine: &ApiClient, prefix: &str, found: &mut Found) -> Result<(), Error> {
        let Place { node, volume, .. } = &self.place;
        let (path, is_top) = (file_path(&self.folder, prefix), prefix.is_empty());
        let search = is_top.then_some(self.search.as_str());
        let mut after: Option<String> = None;
        for _ in 0..MAX_PAGES {
            let call = api::list_files(node, volume, &path, after.as_deref(), search, true);
            let listing = Box::pin(engine.call(call)).await?;
            for entry in listing.entries {
                if !is_top || self.names.contains(&entry.name) != self.is_inverted {
                    let facts = Facts {
                        kind: entry.kind,
                        size: entry.size,
                        modified: entry.modified,
                    };
                    found.add(format!("{prefix}{}", entry.name), facts)?;
                }
            }
            after = listing.next;
            if after.is_none() {
                return Ok(());
            }
        }
        Err(Error::TooLarge(format!(
            "{path} has too many entries. Use the command bramble files."
        )))
    }
}

//! Files that an action has replaced or deleted, kept for some days so that the action can be undone.
//!
//! ```text
//!  STATE/set-aside/ID-KEY.json       the record of an entry: one action, and one volume
//!                  clock             the time for which the board has been on while it had entries
//!  HOME/.aside-ID-KEY/files/_data    the files; HOME is where restores stage the volume's files
//! ```
//! A record is written before its folder, and removed after it. A folder without a record is deleted.
//!
//! [`restores`] keep only the files that differ from their snapshot, [`actions`] keep all that they take, and
//! [`upkeep`] gives entries up.

mod actions;
mod outlook;
mod restores;
#[cfg(test)]
mod tests;
mod upkeep;

pub use restores::RestoreOrigin;

use super::pinned::{Pinned, ignore_missing};
use super::staging::{key, throw_away};
use super::{Volumes, folder_names, sync};
use fsutil::aside;
use model::{OperationId, SetAside};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{Error, ErrorKind, Result};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::Notify;

const RECORDS: &str = "set-aside";
const CLOCK: &str = "clock";
const PREFIX: &str = ".aside-";
/// In an entry's folder. It has the layout of a volume's folder.
const FILES: &str = "files";

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Record {
    entry: SetAside,
    /// The clock's reading at the action.
    since: Duration,
    /// Of a restore: the restore that it undoes.
    undoes: Option<OperationId>,
    /// The actions that are adding files right now.
    #[serde(skip)]
    writers: usize,
}

/// The records of a board's entries.
pub(crate) struct Records {
    folder: PathBuf,
    /// By the names of the entries.
    all: Mutex<BTreeMap<String, Record>>,
    /// Held while the files of a finished entry change.
    work: Mutex<()>,
    changed: Notify,
}

/// The name of an entry's record and folder.
fn name_of(id: &OperationId, volume: &str) -> String {
    format!("{id}-{}", key(volume))
}

/// The files in an entry's folder.
fn data_in(folder: &Path) -> PathBuf {
    folder.join(FILES).join("_data")
}

impl Records {
    pub fn open(state: &Path) -> Self {
        let folder = state.join(RECORDS);
        let mut all = BTreeMap::new();
        for file in folder_names(&folder) {
            let Some(name) = file.strip_suffix(".json") else {
                continue;
            };
            match atomicfile::read_json::<Record>(&folder.join(&file)) {
                Ok(record) => all.extend(record.map(|record| (name.to_owned(), record))),
                Err(error) => tracing::warn!(%error, "ignored the record of files that were set aside"),
            }
        }

        Self {
            folder,
            all: Mutex::new(all),
            work: Mutex::default(),
            changed: Notify::new(),
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.join(format!("{name}.json"))
    }

    fn get(&self, id: &OperationId, volume: &str) -> Option<Record> {
        self.all.lock().get(&name_of(id, volume)).cloned()
    }

    /// The clock's reading. The wall clock of a board without a battery jumps by months.
    fn now(&self) -> Result<Duration> {
        let clock = self.folder.join(CLOCK);
        match aside::age_of(&clock) {
            Err(error) if error.kind() == ErrorKind::NotFound => aside::note(&clock).map(|()| Duration::ZERO),
            age => age,
        }
    }

    /// Records an entry, unless an earlier request of the same action has.
    fn add(&self, entry: SetAside, undoes: Option<OperationId>, writers: usize) -> Result<()> {
        if !model::is_id(entry.id.as_str()) {
            return Err(Error::other(format!("invalid ID {}", entry.id)));
        }
        let name = name_of(&entry.id, &entry.volume);
        if let Some(known) = self.all.lock().get_mut(&name) {
            known.writers += writers;
            return Ok(());
        }

        if !self.folder.is_dir() {
            std::fs::create_dir_all(&self.folder)?;
            self.folder.parent().map_or(Ok(()), sync)?;
        }
        let record = Record {
            entry,
            since: self.now()?,
            undoes,
            writers: 0,
        };
        atomicfile::write_json(&self.path(&name), &record)?;

        self.all.lock().entry(name).or_insert(record).writers += writers;
        Ok(())
    }
}

impl Volumes {
    /// The entries whose actions have ended, the oldest first. Does not block.
    pub fn set_aside_entries(&self) -> Vec<SetAside> {
        let journals = self.journals();
        let mut all: Vec<Record> = self.shared.set_aside.all.lock().values().cloned().collect();
        all.retain(|record| record.writers == 0 && !journals.contains_key(&record.entry.id));
        all.sort_by_key(|record| (record.since, record.entry.time));
        all.into_iter().map(|record| record.entry).collect()
    }

    /// Waits until an entry is added or changed, or was since the last call.
    pub async fn set_aside_changed(&self) {
        self.shared.set_aside.changed.notified().await;
    }

    /// Has the entries finished, and the inventory reported.
    pub(crate) fn announce_set_aside(&self) {
        self.shared.set_aside.changed.notify_one();
        self.shared.changed.notify_one();
    }

    /// An entry's folder, on whichever disk.
    fn aside_folder(&self, id: &OperationId, volume: &str) -> Result<Pinned> {
        self.beside(volume, &format!("{PREFIX}{}", name_of(id, volume)))
    }

    /// Gives an entry up. Its files take room until the trash is emptied.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn discard_set_aside(&self, id: &OperationId, volume: &str) -> Result<()> {
        let records = &self.shared.set_aside;
        if records.get(id, volume).is_none() {
            return Ok(());
        }

        // The folder on a disk that is missing is deleted at the disk's return, as it has no record then.
        if let Ok(folder) = self.aside_folder(id, volume) {
            throw_away(&folder)?;
        }
        let name = name_of(id, volume);
        std::fs::remove_file(records.path(&name)).or_else(ignore_missing)?;
        records.all.lock().remove(&name);

        self.announce_set_aside();
        Ok(())
    }
}

//! Copies a repository file by file, so that the copy has the same ID, key and snapshots.

use crate::error::Error;
use crate::folder::Folder;
use crate::kind::Kind;
use crate::repository::Opened;
use crate::storage::Files;
use fsutil::space::Space;
use model::size_in_words;
use rustic_core::{Id, RusticProgress as _};
use std::collections::BTreeSet;
use std::io;

/// A file refers only to files of earlier kinds, so every snapshot of half a copy is whole.
const ORDER: [Kind; 5] = [Kind::Key, Kind::Config, Kind::Pack, Kind::Index, Kind::Snapshot];

impl Opened {
    /// Copies the files that a folder lacks, and returns their size. An interrupted copy continues.
    ///
    /// # Errors
    /// If the folder has other files, another repository or too little room; or if a file can't be read or written.
    pub fn copy_to(&self, folder: &Folder) -> Result<u64, Error> {
        let failed = |reason: String| Error::Storage {
            place: folder.path().display().to_string(),
            reason,
        };
        let written = |error: io::Error| failed(error.to_string());
        let read = |kind, id: &Id| {
            let content = self.storage.files.read(kind, id, None);
            content.map_err(|error| self.storage.error(format!("reading a file failed: {error}")))
        };
        let _lock = self.lock_for_reading()?;

        if !folder.exists() {
            folder.create().map_err(written)?;
        } else if folder.read(Kind::Config, &Id::default(), None).map_err(written)?
            != read(Kind::Config, &Id::default())?
        {
            return Err(failed(
                "the folder has another repository: move that away first".to_owned(),
            ));
        }

        let mut missing = Vec::new();
        for kind in ORDER {
            let there: BTreeSet<Id> = folder
                .list(kind)
                .map_err(written)?
                .into_iter()
                .map(|(id, _)| id)
                .collect();
            let lacking = self
                .storage
                .list(kind)?
                .into_iter()
                .filter(|(id, _)| !there.contains(id));
            missing.extend(lacking.map(|(id, size)| (kind, id, u64::from(size))));
        }

        let total: u64 = missing.iter().map(|(_, _, size)| size).sum();
        let room =
            Space::of(folder.path()).map(|space| model::usage::room_for_moves(space.total, space.free));
        if let Some(room) = room.filter(|room| *room < total) {
            let (total, room) = (size_in_words(total), size_in_words(room));
            return Err(failed(format!(
                "the backups need {total}, and the disk has room for {room}"
            )));
        }

        let counter = self.report.counter();
        counter.set_length(total);
        for (kind, id, size) in missing {
            Files::write(folder, kind, &id, Vec::from(read(kind, &id)?).into()).map_err(written)?;
            counter.inc(size);
        }
        Ok(total)
    }
}

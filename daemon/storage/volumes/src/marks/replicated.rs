//! The marks of replicated volumes. DRBD keeps the copies equal; a mark shows that the only copy has gone back
//! in time, or that a repair has taken the files away.
//!
//! A frozen device blocks every access. So a mark is read without the lock, before the volume is used, and the
//! check compares what was read last.

use super::{Finding, attribute};
use crate::Volumes;
use model::DataMark;
use std::io::Result;
use std::path::Path;

impl Volumes {
    /// The first mark of a replicated volume that is open here.
    pub(super) fn first_replicated_mark(&self, name: &str) -> Option<DataMark> {
        self.replicated
            .borrow()
            .ids
            .get(name)
            .map(DataMark::of_replicated)
    }

    pub(super) fn examine_replicated(&self, name: &str) -> Finding {
        let own = self.first_replicated_mark(name);
        let mut read = self.shared.marks.of_replicated.lock();
        match read.get(name) {
            Some((id, found)) if own.is_some_and(|own| own.id == *id) => {
                found.clone().map_or(Finding::Absent, Finding::Present)
            }
            // Another board may advance the mark while the volume is closed here.
            _ => {
                read.remove(name);
                Finding::Unknown
            }
        }
    }

    /// Forgets the marks of volumes that are not replicated volumes of this board any more.
    pub(super) fn forget_removed_replicated(&self) {
        let names = self.replicated_names();
        let mut read = self.shared.marks.of_replicated.lock();
        read.retain(|name, _| names.contains(name));
    }

    /// Reads the mark of an open volume, and holds or releases the volume. Marks a volume of which nothing is
    /// expected.
    pub(crate) fn check_replicated(&self, name: &str) {
        let Some(first) = self.first_replicated_mark(name) else {
            return;
        };

        let data = self.data(name);
        let found = attribute::find(&data).and_then(|found| match found {
            Some(found) if found.id == first.id => Ok(Some(found)),
            found if self.expected_mark(name).is_some() => Ok(found.map(|_| DataMark::default())),
            _ => attribute::write(&data, &first).map(|()| Some(first.clone())),
        });
        match found {
            Ok(found) => self.note_replicated(name, first.id, found),
            Err(error) => tracing::warn!(volume = name, %error, "checking the mark of a volume failed"),
        }
    }

    pub(super) fn advance_replicated(&self, name: &str) -> Result<()> {
        self.check_replicated(name);
        let found = self.examine_replicated(name).known().flatten();
        let Some(found) = found.filter(|found| found.is_set() && self.check_not_held(name).is_ok()) else {
            return Ok(());
        };

        let next = found.next();
        attribute::write(&self.data(name), &next)?;
        self.note_replicated(name, found.id, Some(next));
        Ok(())
    }

    /// Makes restored files the expected data, before they replace a volume's files.
    pub(crate) fn mark_restored_files(&self, name: &str, restored: &Path) -> Result<()> {
        let Some(first) = self.first_replicated_mark(name) else {
            return Ok(());
        };

        let known = attribute::read(&self.data(name)).into_iter();
        let known = known
            .chain(self.expected_mark(name))
            .filter(|mark| mark.id == first.id);
        let newest = known.max_by_key(|mark| mark.generation);
        attribute::write(restored, &newest.map_or(first, |newest| newest.next()))
    }

    fn note_replicated(&self, name: &str, id: String, found: Option<DataMark>) {
        let (_lock, read) = (self.shared.lock.lock(), (id, found));
        let before = self
            .shared
            .marks
            .of_replicated
            .lock()
            .insert(name.to_owned(), read.clone());
        self.check_mark(name);

        if before != Some(read) {
            self.shared.changed.notify_one();
        }
    }
}

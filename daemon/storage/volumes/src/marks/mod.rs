//! The check at the mount: data whose mark differs from the mark that the cluster expects is held.
//!
//! ```text
//!  STATE/volumes/NAME/mark.json   the data's ID and generation; neither backups nor moves carry this file
//!  STATE/expected-marks.json      the leader's last word, so that the check needs no quorum
//!  STATE/retired-marks/ID         an empty file for data that was removed or replaced on request
//! ```
//! Included [`folders`] and [`replicated`] volumes have their marks in an [`attribute`].
//!
//! A mark is durable before the board reports it, and an ID is retired before its data goes. So no power cut
//! can raise an alarm. A retirement takes no block, as a full card must still be able to remove a volume.

mod attribute;
mod folders;
mod replicated;
mod starts;

use super::{Volumes, folder_names, sync};
use model::{DataMark, ExpectedMarks, MAX_INVENTORY, Mismatch, is_anonymous_name};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{ErrorKind, Result};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use tokio::sync::{Notify, watch};

pub(crate) const MARK_FILE: &str = "mark.json";
const EXPECTED_FILE: &str = "expected-marks.json";
const RETIRED_FOLDER: &str = "retired-marks";

/// The retired IDs that stay although the leader does not expect them: a report that has them as current may
/// still be under way.
const MAX_RETIRED: usize = 256;

/// What a board knows of marks, beside the marks themselves.
pub(crate) struct Marks {
    state: PathBuf,
    expected: Mutex<ExpectedMarks>,
    /// The expected marks as the card has them.
    saved: Mutex<ExpectedMarks>,
    /// The oldest first.
    retired: Mutex<Vec<String>>,
    /// The folders and anonymous volumes that have a mark which the leader does not expect yet.
    announced: Mutex<BTreeSet<String>>,
    /// The marks of open replicated volumes as they were last read, each with the ID that it should have.
    of_replicated: Mutex<BTreeMap<String, (String, Option<DataMark>)>>,
    /// True once a leader has sent its expectations to this daemon.
    is_confirmed: watch::Sender<bool>,
    /// Notified when a volume is held or released.
    changed: Notify,
}

impl Marks {
    pub fn open(state: &Path) -> Self {
        let expected = atomicfile::read_json(&state.join(EXPECTED_FILE)).unwrap_or_else(|error| {
            tracing::warn!(%error, "volumes are not checked until a leader answers");
            None
        });
        let expected: ExpectedMarks = expected.unwrap_or_default();

        let folder = state.join(RETIRED_FOLDER);
        let mut retired: Vec<String> = folder_names(&folder).collect();
        retired.sort_by_cached_key(|id| folder.join(id).metadata().and_then(|file| file.modified()).ok());

        Self {
            state: state.to_owned(),
            saved: Mutex::new(expected.clone()),
            expected: Mutex::new(expected),
            retired: Mutex::new(retired),
            announced: Mutex::default(),
            of_replicated: Mutex::default(),
            is_confirmed: watch::Sender::new(false),
            changed: Notify::new(),
        }
    }

    pub fn retired(&self) -> BTreeSet<String> {
        self.retired.lock().iter().cloned().collect()
    }

    fn expected(&self, name: &str) -> Option<DataMark> {
        self.expected.lock().get(name).cloned()
    }

    fn is_retired(&self, id: &str) -> bool {
        self.retired.lock().iter().any(|known| known == id)
    }

    fn retire(&self, id: &str) {
        if !DataMark::is_id(id) || self.is_retired(id) {
            return;
        }

        let folder = self.state.join(RETIRED_FOLDER);
        let note = || -> Result<()> {
            if !folder.is_dir() {
                std::fs::create_dir(&folder)?;
                sync(&self.state)?;
            }
            std::fs::File::create(folder.join(id))?;
            sync(&folder)
        };
        if let Err(error) = note() {
            tracing::warn!(%error, "recording the removal of a volume failed");
        }

        let expected: BTreeSet<String> = self
            .expected
            .lock()
            .values()
            .map(|mark| mark.id.clone())
            .collect();
        let mut retired = self.retired.lock();
        retired.push(id.to_owned());
        let surplus = retired.len().saturating_sub(MAX_RETIRED);
        let dropped: Vec<String> = retired
            .extract_if(..surplus, |id| !expected.contains(id))
            .collect();
        drop(retired);

        for id in dropped {
            // A file that stays is dropped again after the next start.
            let _ = atomicfile::remove(&folder.join(id));
        }
    }

    fn save_expected(&self) {
        let mut saved = self.saved.lock();
        let expected = self.expected.lock().clone();
        if *saved == expected {
            return;
        }

        let path = self.state.join(EXPECTED_FILE);
        let written = if expected.is_empty() {
            atomicfile::remove(&path).and_then(|()| sync(&self.state))
        } else {
            atomicfile::write_json(&path, &expected)
        };
        match written {
            Ok(()) => *saved = expected,
            Err(error) => tracing::debug!(%error, "saving the expected marks of volumes failed, retrying"),
        }
    }
}

/// The mark in a volume's folder. A damaged mark counts as none, and so does a mark without its files.
fn read(folder: &Path) -> Result<DataMark> {
    let mark = match atomicfile::read_json::<DataMark>(&folder.join(MARK_FILE)) {
        Err(error) if error.kind() == ErrorKind::InvalidData => None,
        read => read?,
    };
    let mark = mark.filter(|mark| DataMark::is_id(&mark.id));

    // A share has no mark, and a look at its files would block while its server is away.
    let has_files = mark.is_some() && folder.join("_data").try_exists()?;
    Ok(mark.filter(|_| has_files).unwrap_or_default())
}

/// What the check finds under a volume's name.
enum Finding {
    Absent,
    Present(DataMark),
    /// An operation decides about the name, or the disk is missing or does not answer.
    Unknown,
}

impl Finding {
    /// The mark, or `None` for absent data; nothing while that is unknown.
    fn known(self) -> Option<Option<DataMark>> {
        match self {
            Self::Absent => Some(None),
            Self::Present(mark) => Some(Some(mark)),
            Self::Unknown => None,
        }
    }
}

impl Volumes {
    /// Takes the marks that the leader expects. Does not block; [`Self::check_marks`] has to follow.
    pub fn set_expected_marks(&self, expected: ExpectedMarks) {
        let marks = &self.shared.marks;
        *marks.expected.lock() = expected;
        marks.is_confirmed.send_replace(true);
    }

    /// Waits until a leader has sent the expected marks. Those on the card are as old as the card's volumes.
    pub async fn wait_for_expectations(&self) {
        // It can't close: the sender is ours.
        let _ = self
            .shared
            .marks
            .is_confirmed
            .subscribe()
            .wait_for(|is| *is)
            .await;
    }

    /// Holds the volumes that differ from the expected marks, and releases the others.
    pub fn check_marks(&self) {
        let _lock = self.shared.lock.lock();
        self.check_marks_locked();
    }

    pub(crate) fn check_marks_locked(&self) {
        self.shared.marks.save_expected();
        self.forget_removed_replicated();

        let mut names = self.unexpected();
        names.extend(self.shared.marks.expected.lock().keys().cloned());
        names.iter().for_each(|name| self.check_mark(name));
    }

    /// The same for one volume. The caller holds the lock.
    pub(crate) fn check_mark(&self, name: &str) {
        let marks = &self.shared.marks;
        // A restore ends the expectation at its commit, but the files change only afterwards.
        if self.shared.held.borrow().side(name).is_some() {
            return;
        }

        let mismatch = self.expected_mark(name).and_then(|expected| {
            let found = self.examine(name).known();
            let found = found.filter(|found| found.as_ref() != Some(&expected))?;
            expected.compare(found.as_ref(), &marks.retired())
        });

        let is_news = self.shared.held.send_if_modified(|held| match mismatch {
            Some(mismatch) => held.unexpected.insert(name.to_owned(), mismatch) != Some(mismatch),
            None => held.unexpected.remove(name).is_some(),
        });
        if !is_news {
            return;
        }
        match mismatch {
            Some(mismatch) => tracing::warn!(
                volume = name,
                ?mismatch,
                "holding a volume that lacks the expected data"
            ),
            None => tracing::info!(volume = name, "the volume may be used again"),
        }
        marks.changed.notify_one();
        self.shared.changed.notify_one();
    }

    /// An expectation may still be about a removed replicated volume of the same name.
    fn expected_mark(&self, name: &str) -> Option<DataMark> {
        let expected = self.shared.marks.expected(name)?;
        let own = self.first_replicated_mark(name);
        own.is_none_or(|own| own.id == expected.id).then_some(expected)
    }

    fn examine(&self, name: &str) -> Finding {
        if self.shared.held.borrow().is_undecided(name) {
            return Finding::Unknown;
        }
        if self.is_replicated(name) {
            return self.examine_replicated(name);
        }

        match self.examine_local(name) {
            // Only a volume without a mark can have a `device`.
            Finding::Present(mark) if mark.is_set() => Finding::Present(mark),
            finding => self
                .path_of(name)
                .map_or(finding, |path| self.examine_folder(&path)),
        }
    }

    fn examine_local(&self, name: &str) -> Finding {
        if model::check_volume_name(name).is_err() || self.is_offline(name) {
            return Finding::Unknown;
        }

        let folder = self.folder(name);
        let finding = match folder.try_exists() {
            Ok(true) => read(&folder).map_or(Finding::Unknown, Finding::Present),
            Ok(false) => Finding::Absent,
            Err(_) => Finding::Unknown,
        };

        // The disk is checked last, as it may be closed at any moment.
        if self.is_offline(name) {
            Finding::Unknown
        } else {
            finding
        }
    }

    /// The mark of a local volume; none while that can't be known. With `may_mark`, a volume gets a new mark if
    /// it has none, or if its removal was undone. The caller holds the lock.
    pub(crate) fn mark_of(&self, name: &str, may_mark: bool) -> Option<DataMark> {
        if self.shared.held.borrow().is_undecided(name) || self.is_replicated(name) {
            return None;
        }

        let found = self.examine_local(name).known()??;
        if self.is_valid(&found) || !may_mark {
            return Some(found);
        }

        let (folder, new) = (self.folder(name), self.new_mark(name, &found));
        // A repair of the file system may have taken the folder of the files.
        let marked = std::fs::create_dir_all(folder.join("_data"))
            .and_then(|()| atomicfile::write_json(&folder.join(MARK_FILE), &new));
        match marked {
            Ok(()) => Some(new),
            Err(error) => {
                tracing::debug!(volume = name, %error, "marking a volume failed, retrying");
                Some(found)
            }
        }
    }

    fn is_valid(&self, mark: &DataMark) -> bool {
        mark.is_set() && !self.shared.marks.is_retired(&mark.id)
    }

    fn new_mark(&self, name: &str, old: &DataMark) -> DataMark {
        let (disk, now) = (&self.shared.disk, SystemTime::now());
        DataMark::new(&format!("{name} {disk} {now:?} {}", old.id))
    }

    /// Begins the next generation of a volume's or a folder's data, before a backup. Without that, a card that
    /// goes back to a time before this backup is not detected.
    pub fn advance_mark(&self, name: &str) {
        let advanced = if self.is_replicated(name) {
            self.advance_replicated(name)
        } else {
            self.advance_local(name)
        };
        match advanced {
            Ok(()) => self.shared.changed.notify_one(),
            Err(error) => tracing::warn!(volume = name, %error, "advancing the generation of data failed"),
        }
    }

    fn advance_local(&self, name: &str) -> Result<()> {
        let _lock = self.shared.lock.lock();
        self.check_mark(name);
        if self.check_not_held(name).is_err() {
            return Ok(());
        }
        if let Some(path) = self.path_of(name) {
            return self.mark_folder(name, &path, true);
        }

        let is_anonymous = is_anonymous_name(name);
        let Some(mark) = self.mark_of(name, is_anonymous).filter(DataMark::is_set) else {
            return Ok(());
        };
        if is_anonymous {
            self.announce_mark(name);
        }
        atomicfile::write_json(&self.folder(name).join(MARK_FILE), &mark.next())
    }

    /// Reports a mark until the leader expects it.
    fn announce_mark(&self, name: &str) {
        let mut announced = self.shared.marks.announced.lock();
        if announced.len() < MAX_INVENTORY && announced.insert(name.to_owned()) {
            self.shared.changed.notify_one();
        }
    }

    /// The marks that the leader keeps in records. `is_listed`: true of a volume whose entry in the inventory
    /// has its mark. The caller holds the lock.
    pub(crate) fn recorded_marks(
        &self,
        is_listed: impl Fn(&str) -> bool,
    ) -> BTreeMap<String, Option<DataMark>> {
        let marks = &self.shared.marks;
        let mut names: BTreeSet<String> = marks.expected.lock().keys().cloned().collect();
        marks.announced.lock().retain(|name| !names.contains(name));
        names.extend(marks.announced.lock().iter().cloned());
        names.extend(marks.of_replicated.lock().keys().cloned());

        let unlisted = names.into_iter().filter(|name| !is_listed(name));
        let found: BTreeMap<String, Option<DataMark>> = unlisted
            .filter_map(|name| self.examine(&name).known().map(|found| (name, found)))
            .collect();
        marks
            .announced
            .lock()
            .retain(|name| found.get(name) != Some(&None));
        found
    }

    /// Records that a volume's data is about to be removed or replaced on request.
    pub(crate) fn retire_mark(&self, name: &str) {
        let marks = &self.shared.marks;
        let found = (!self.is_offline(name)).then(|| read(&self.folder(name)).ok());
        for mark in found.flatten().into_iter().chain(marks.expected(name)) {
            marks.retire(&mark.id);
        }
    }

    /// The volumes that are held because they differ from the expected marks.
    pub fn unexpected(&self) -> BTreeSet<String> {
        self.shared.held.borrow().unexpected.keys().cloned().collect()
    }

    /// Waits until [`Self::unexpected`] changes, or has changed since the last call.
    pub async fn unexpected_changed(&self) {
        self.shared.marks.changed.notified().await;
    }
}

/// Explains to the user why containers are waiting for a volume.
pub(crate) fn reason(name: &str, mismatch: Mismatch) -> String {
    let (title, predicate) = (model::Notice::data(name), mismatch.predicate(name, "this board"));
    format!("waiting for {title}, which {predicate}: \"bramble status\" shows the choices")
}

#[cfg(test)]
mod tests;

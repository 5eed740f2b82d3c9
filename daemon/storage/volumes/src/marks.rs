//! The check at the mount: a volume whose mark differs from the mark that the cluster expects is held.
//!
//! ```text
//!  STATE/volumes/NAME/mark.json   the data's ID and generation; neither backups nor moves carry this file
//!  STATE/expected-marks.json      the leader's last word, so that the check needs no quorum
//!  STATE/retired-marks/ID         an empty file for data that was removed or replaced on request
//! ```
//! A mark is durable before the board reports it, and an ID is retired before its data goes. So no power cut
//! can raise an alarm. A retirement takes no block, as a full card must still be able to remove a volume.

use super::{Volumes, anonymous_id, folder_names, sync};
use model::{DataMark, ExpectedMarks, Mismatch};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::io::{ErrorKind, Result};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use tokio::sync::{Notify, watch};

const MARK_FILE: &str = "mark.json";
const EXPECTED_FILE: &str = "expected-marks.json";
const RETIRED_FOLDER: &str = "retired-marks";

/// The retired IDs that stay although the leader does not expect them: a report that has them as current may
/// still be under way.
const MAX_RETIRED: usize = 256;
const ID_LENGTH: usize = 16;

/// What a board knows of marks, beside the marks themselves.
pub(crate) struct Marks {
    state: PathBuf,
    expected: Mutex<ExpectedMarks>,
    /// The expected marks as the card has them.
    saved: Mutex<ExpectedMarks>,
    /// The oldest first.
    retired: Mutex<Vec<String>>,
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
            is_confirmed: watch::Sender::new(false),
            changed: Notify::new(),
        }
    }

    pub fn retired(&self) -> BTreeSet<String> {
        self.retired.lock().iter().cloned().collect()
    }

    fn retire(&self, id: &str) {
        if !is_id(id) || self.retired.lock().iter().any(|known| known == id) {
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

/// An ID becomes the name of a file.
fn is_id(id: &str) -> bool {
    id.len() == ID_LENGTH && id.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The mark in a volume's folder. A damaged mark counts as none, and so does a mark without its files.
fn read(folder: &Path) -> Result<DataMark> {
    let mark = match atomicfile::read_json::<DataMark>(&folder.join(MARK_FILE)) {
        Err(error) if error.kind() == ErrorKind::InvalidData => None,
        read => read?,
    };
    let has_files = folder.join("_data").try_exists()?;
    Ok(mark
        .filter(|mark| has_files && is_id(&mark.id))
        .unwrap_or_default())
}

/// What the check finds under a volume's name.
enum Finding {
    Absent,
    Present(DataMark),
    /// An operation decides about the name, or the disk is missing or does not answer.
    Unknown,
}

impl Volumes {
    /// Takes the marks that the leader expects. Does not block; [`Self::check_marks`] has to follow.
    pub fn expect(&self, expected: ExpectedMarks) {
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

        let expected = marks.expected.lock().get(name).cloned();
        let mismatch = expected.and_then(|expected| match self.examine(name) {
            Finding::Absent => expected.compare(None, &marks.retired()),
            Finding::Present(found) if found == expected => None,
            Finding::Present(found) => expected.compare(Some(&found), &marks.retired()),
            Finding::Unknown => None,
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

    fn examine(&self, name: &str) -> Finding {
        let is_held = self.shared.held.borrow().is_undecided(name);
        if is_held
            || model::check_volume_name(name).is_err()
            || self.is_replicated(name)
            || self.is_offline(name)
        {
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

    /// The mark of a volume; none while that can't be known. With `may_mark`, a volume gets a new mark if it
    /// has none, or if its removal was undone. The caller holds the lock.
    pub(crate) fn mark_of(&self, name: &str, may_mark: bool) -> Option<DataMark> {
        let Finding::Present(found) = self.examine(name) else {
            return None;
        };
        let is_valid = found.is_set() && !self.shared.marks.retired.lock().contains(&found.id);
        if is_valid || !may_mark {
            return Some(found);
        }

        let folder = self.folder(name);
        let seed = format!("{} {:?} {}", self.shared.disk, SystemTime::now(), found.id);
        let new = DataMark {
            id: anonymous_id(name, &seed).chars().take(ID_LENGTH).collect(),
            generation: 0,
        };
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

    /// Begins the next generation of a volume's data, before a backup. Without that, a card that goes back to
    /// a time before this backup is not detected.
    pub fn advance_mark(&self, name: &str) {
        let _lock = self.shared.lock.lock();
        self.check_mark(name);
        let mark = self.mark_of(name, false).filter(DataMark::is_set);
        let Some(mut mark) = mark.filter(|_| self.check_not_held(name).is_ok()) else {
            return;
        };

        mark.generation = mark.generation.saturating_add(1);
        match atomicfile::write_json(&self.folder(name).join(MARK_FILE), &mark) {
            Ok(()) => self.shared.changed.notify_one(),
            Err(error) => {
                tracing::warn!(volume = name, %error, "advancing the generation of a volume failed")
            }
        }
    }

    /// Records that a volume's data is about to be removed or replaced on request.
    pub(crate) fn retire_mark(&self, name: &str) {
        let marks = &self.shared.marks;
        let found = (!self.is_offline(name)).then(|| read(&self.folder(name)).ok());
        let expected = marks.expected.lock().get(name).cloned();
        for mark in found.flatten().into_iter().chain(expected) {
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
    let predicate = mismatch.predicate("this board");
    format!("waiting for volume {name}, which {predicate}: \"bramble status\" shows the choices")
}

#[cfg(test)]
#[path = "marks_tests.rs"]
mod tests;

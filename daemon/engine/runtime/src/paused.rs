//! The note of containers that are paused for a backup. Whoever can't let one go on leaves its id there: the next backup, or the next daemon, tries
//! again. One that goes on is taken out, whoever let it: if it is paused again, a person has done that.

use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::io::Result;
use std::path::{Path, PathBuf};

/// Its file, in a folder that a power cut empties, as that ends the containers.
const FILE: &str = "paused-for-backup.json";

/// Held while the note is changed: after a restart, the daemon lets containers go on while the next backup pauses others.
static CHANGE: Mutex<()> = Mutex::new(());

/// A file with the containers' ids. Cheap to clone; all functions block.
#[derive(Clone, Debug)]
pub struct PausedNote(PathBuf);

impl PausedNote {
    /// The note in the folder of what goes with a reboot. It need not be there.
    pub fn new(run_dir: &Path) -> Self {
        Self(run_dir.join(FILE))
    }

    /// The ids; none if they can't be read.
    pub fn read(&self) -> BTreeSet<String> {
        atomicfile::read_json(&self.0).ok().flatten().unwrap_or_default()
    }

    /// True if a container is paused for a backup, and also if that can't be read: it must not stay paused for ever.
    pub fn has(&self, id: &str) -> bool {
        let all = atomicfile::read_json::<BTreeSet<String>>(&self.0);
        all.map_or(true, |all| all.unwrap_or_default().contains(id))
    }

    /// Adds containers that are about to be paused.
    ///
    /// # Errors
    /// If the file can't be written: nobody would let them go on after the daemon's end.
    pub fn add(&self, ids: &[String]) -> Result<()> {
        self.change(|all| all.extend(ids.iter().cloned())).map(drop)
    }

    /// Takes out containers that go on, or are gone. The others stay. False if it had none of them.
    ///
    /// # Errors
    /// If the file can't be written.
    pub fn remove(&self, ids: &[String]) -> Result<bool> {
        self.change(|all| all.retain(|id| !ids.contains(id)))
    }

    /// Returns whether that has changed anything.
    fn change(&self, change: impl FnOnce(&mut BTreeSet<String>)) -> Result<bool> {
        let _lock = CHANGE.lock();
        let mut all = self.read();
        let before = all.len();
        change(&mut all);
        match all.is_empty() {
            true => atomicfile::remove(&self.0)?,
            false => atomicfile::write_unsynced(&self.0, &serde_json::to_vec(&all)?, atomicfile::PRIVATE)?,
        }
        Ok(all.len() != before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ids: &[&str]) -> Vec<String> {
        ids.iter().map(|id| (*id).to_owned()).collect()
    }

    #[test]
    fn a_container_that_can_not_go_on_stays_noted_while_others_are_paused() {
        let folder = tempfile::tempdir().unwrap();
        let note = PausedNote::new(folder.path());
        note.add(&ids(&["a", "b"])).unwrap();
        note.remove(&ids(&["b"])).unwrap();
        // The next volume.
        note.add(&ids(&["c"])).unwrap();
        note.remove(&ids(&["c"])).unwrap();
        assert_eq!(note.read(), BTreeSet::from(["a".to_owned()]));
        note.remove(&ids(&["a"])).unwrap();
        assert!(note.read().is_empty() && !folder.path().join(FILE).exists());
    }

    #[test]
    fn a_container_that_has_gone_on_is_not_paused_for_a_backup_any_more() {
        let folder = tempfile::tempdir().unwrap();
        let note = PausedNote::new(folder.path());
        note.add(&ids(&["a", "b"])).unwrap();
        assert!(note.remove(&ids(&["a"])).unwrap());
        assert!(!note.has("a") && note.has("b"));
        assert!(!note.remove(&ids(&["a"])).unwrap());
        std::fs::write(folder.path().join(FILE), "[").unwrap();
        assert!(note.has("b"));
    }
}

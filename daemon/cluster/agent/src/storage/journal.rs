//! The journal: changes that the database does not have yet.
//!
//! A line is one synced write, as JSON: a generation and its records. Each generation overwrites the file from the start, so that a sync
//! rarely has to change the file system's own tables. Lines of other generations are leftovers.

use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;

/// The most that a generation takes, in bytes.
const MAX_LENGTH: u64 = 1 << 20;
/// Lines are padded to whole blocks of so many bytes, so that a torn write can't damage an earlier line.
pub(super) const BLOCK: usize = 4096;

/// One change. Objects are JSON texts, so that an unreadable object spoils no other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Record {
    /// A task's ID, and the task.
    Task(String, String),
    /// The ID of a task that is gone.
    Gone(String),
    /// A `NetworkMapChange`.
    Networks(String),
}

/// One generation of the journal.
pub(super) struct Journal {
    file: File,
    pub generation: u64,
    /// The end of its last whole line.
    length: u64,
}

impl Journal {
    /// Opens or creates the file. A new generation is empty; [`Self::read`] finds the end of an existing one.
    pub fn open(path: &Path, generation: u64) -> io::Result<Self> {
        let mut options = File::options();
        let options = options.read(true).write(true).create(true).truncate(false);
        let file = options.mode(atomicfile::PRIVATE).open(path)?;
        if let (0, Some(folder)) = (file.metadata()?.len(), path.parent()) {
            File::open(folder)?.sync_all()?;
        }
        Ok(Self {
            file,
            generation,
            length: 0,
        })
    }

    /// Reads all records, and tells whether none was lost. A torn last line is no loss: its write was never confirmed.
    pub fn read(&mut self) -> io::Result<(Vec<Record>, bool)> {
        let mut text = Vec::new();
        io::Seek::rewind(&mut self.file)?;
        (&self.file).take(MAX_LENGTH).read_to_end(&mut text)?;
        let (mut records, mut is_whole, mut end) = (Vec::new(), true, 0);
        self.length = 0;
        for line in text.split_inclusive(|byte| *byte == b'\n') {
            let start = end;
            end += line.len() as u64;
            if let Ok((generation, more)) = serde_json::from_slice::<(u64, Vec<Record>)>(line)
                && generation == self.generation
                && line.ends_with(b"\n")
            {
                is_whole &= start == self.length;
                records.extend(more);
                self.length = end;
            }
        }
        // A generation begins with a write.
        Ok((records, is_whole && self.length > 0))
    }

    /// Writes and syncs records, all or none. False if the journal has no room for them.
    pub fn append(&mut self, records: &[Record]) -> io::Result<bool> {
        let mut line = serde_json::to_vec(&(self.generation, records))?;
        line.resize((line.len() + 1).next_multiple_of(BLOCK) - 1, b' ');
        line.push(b'\n');
        let end = self.length + line.len() as u64;
        if end > MAX_LENGTH {
            return Ok(false);
        }
        self.file.write_all_at(&line, self.length)?;
        self.file.sync_data()?;
        self.length = end;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gone(id: &str) -> Record {
        Record::Gone(id.to_owned())
    }

    #[test]
    fn a_torn_write_and_older_generations_are_ignored_and_damage_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("journal");
        let write = |generation, ids: &[&str]| {
            let mut journal = Journal::open(&path, generation).unwrap();
            for id in ids {
                assert!(journal.append(&[gone(id)]).unwrap());
            }
            journal
        };
        write(1, &["x", "y", "z", "longer"]);
        let journal = write(2, &["a", "b"]);
        journal
            .file
            .write_all_at(br#"[2,[{"Go"#, journal.length + 3)
            .unwrap();

        let mut journal = Journal::open(&path, 2).unwrap();
        assert_eq!(journal.read().unwrap(), (vec![gone("a"), gone("b")], true));
        assert!(journal.append(&[gone("c")]).unwrap());
        assert_eq!(
            journal.read().unwrap(),
            (["a", "b", "c"].map(gone).to_vec(), true)
        );

        journal.file.write_all_at(&[0; 4], 0).unwrap();
        assert_eq!(journal.read().unwrap(), (vec![gone("b"), gone("c")], false));
        std::fs::remove_file(&path).unwrap();
        assert_eq!(
            Journal::open(&path, 2).unwrap().read().unwrap(),
            (Vec::new(), false)
        );
    }
}

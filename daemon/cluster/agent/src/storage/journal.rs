//! The journal: changes that the database does not have yet.
//!
//! A line is one synced write, as JSON: a generation and its records. A generation is a lap of the file; lines of other generations are leftovers.

use atomicfile::journal::{self, BLOCK};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;

/// The most that a generation takes, in bytes.
const MAX_LENGTH: usize = 1 << 20;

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
    file: journal::Journal,
    pub generation: u64,
}

impl Journal {
    /// Opens or creates the file. A new generation is empty; [`Self::read`] finds the end of an existing one.
    pub fn open(path: &Path, generation: u64) -> io::Result<Self> {
        let file = journal::Journal::open(path, MAX_LENGTH)?;
        Ok(Self { file, generation })
    }

    /// Reads all records, and tells whether none was lost. A torn last line is no loss: its write was never confirmed.
    pub fn read(&mut self) -> io::Result<(Vec<Record>, bool)> {
        let start = format!("[{},", self.generation);
        let lap = self.file.read(|_, bytes| {
            bytes.strip_prefix(start.as_bytes())?;
            let line = &bytes[..=bytes.iter().position(|byte| *byte == b'\n')?];
            let (_, records): (u64, Vec<Record>) = serde_json::from_slice(line).ok()?;
            Some((records, line.len()))
        })?;
        // A generation begins with a write.
        let is_whole = lap.damaged_at.is_none() && !lap.records.is_empty();
        Ok((lap.records.into_iter().flatten().collect(), is_whole))
    }

    /// Writes and syncs records, all or none. False if the journal has no room for them.
    pub fn append(&mut self, records: &[Record]) -> io::Result<bool> {
        let mut line = serde_json::to_vec(&(self.generation, records))?;
        line.resize((line.len() + 1).next_multiple_of(BLOCK) - 1, b' ');
        line.push(b'\n');
        self.file.append(&line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::FileExt as _;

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
        let end = write(2, &["a", "b"]).file.end() as u64;
        let file = std::fs::File::options().write(true).open(&path).unwrap();
        file.write_all_at(br#"[2,[{"Go"#, end + 3).unwrap();

        let mut journal = Journal::open(&path, 2).unwrap();
        assert_eq!(journal.read().unwrap(), (vec![gone("a"), gone("b")], true));
        assert!(journal.append(&[gone("c")]).unwrap());
        assert_eq!(
            journal.read().unwrap(),
            (["a", "b", "c"].map(gone).to_vec(), true)
        );

        file.write_all_at(&[0; 4], 0).unwrap();
        assert_eq!(journal.read().unwrap(), (vec![gone("b"), gone("c")], false));
        std::fs::remove_file(&path).unwrap();
        assert_eq!(
            Journal::open(&path, 2).unwrap().read().unwrap(),
            (Vec::new(), false)
        );
    }
}

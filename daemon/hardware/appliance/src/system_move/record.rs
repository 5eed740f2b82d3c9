//! The files by which the daemon and the initramfs tell each other of a move. All functions block.
//!
//! | file | from | content |
//! |---|---|---|
//! | `/run/bramble/move-copied` | the daemon | the operation whose copy is complete |
//! | `/data/move-system/request` | the daemon | the operation that the next start is to finish |
//! | `/data/move-system/result` | the initramfs | the operation, and in a second line `moved` or the reason why not |

use crate::slots::Paths;
use model::OperationId;
use std::fs;
use std::path::PathBuf;

const MOVED: &str = "moved";

/// The record of one move. Errors are messages for the owner.
pub struct Record {
    paths: Paths,
    operation: String,
}

impl Record {
    /// The record of this operation.
    pub fn new(paths: &Paths, operation: &OperationId) -> Self {
        Self {
            paths: paths.clone(),
            operation: operation.to_string(),
        }
    }

    fn folder(&self) -> PathBuf {
        self.paths.at("data/move-system")
    }

    fn copied(&self) -> PathBuf {
        self.paths.at("run/bramble/move-copied")
    }

    /// The second line of a file, if the first names this operation.
    fn read(&self, file: PathBuf) -> Option<String> {
        let text = fs::read_to_string(file).ok()?;
        let mut lines = text.lines();
        (lines.next()? == self.operation).then(|| lines.next().unwrap_or_default().to_owned())
    }

    /// Notes that the copy is complete. A restart forgets that: a power cut may lose the times by which the last pass finds changes.
    ///
    /// # Errors
    /// If the file can't be written.
    pub fn note_copy(&self) -> Result<(), String> {
        fs::write(self.copied(), &self.operation).map_err(|error| format!("recording the copy: {error}"))
    }

    /// Asks the next start to finish the move.
    ///
    /// # Errors
    /// If the board has restarted since the copy, or its disk can't be written.
    pub fn request(&self) -> Result<(), String> {
        if self.read(self.copied()).is_none() {
            return Err(failure("the board has restarted since its data was copied"));
        }

        let (folder, text) = (self.folder(), format!("{}\n", self.operation));
        fs::create_dir_all(&folder)
            .and_then(|()| atomicfile::write(&folder.join("request"), text.as_bytes(), atomicfile::PRIVATE))
            .map_err(|error| failure(&format!("writing to {} failed: {error}", folder.display())))
    }

    /// Takes the request back.
    ///
    /// # Errors
    /// If the disk can't be written.
    pub fn withdraw(&self) -> Result<(), String> {
        let file = self.folder().join("request");
        if self.read(file.clone()).is_none() {
            return Ok(());
        }
        atomicfile::remove(&file).map_err(|error| format!("removing {}: {error}", file.display()))
    }

    /// True if a start has finished the move, or has tried to.
    pub fn has_ended(&self) -> bool {
        self.read(self.folder().join("result")).is_some()
    }

    /// The notes for the owner of a board that has moved.
    ///
    /// # Errors
    /// The reason why it has not.
    pub fn report(&self) -> Result<Vec<String>, String> {
        match self.read(self.folder().join("result")).as_deref() {
            Some(MOVED) => {}
            Some(reason) => return Err(failure(reason)),
            None => {
                return Err(failure(
                    "the board has restarted without copying the last changes",
                ));
            }
        }

        let ending = match super::old_disk(&self.paths) {
            Some(_) => format!(
                "One thing is left, without which it can't be updated: {}.",
                super::TAKE_OUT
            ),
            None => "The firmware starts the new disk, so the old one can be taken out.".to_owned(),
        };
        Ok(vec!["The board runs from its new disk.".to_owned(), ending])
    }
}

fn failure(reason: &str) -> String {
    format!("{reason}. The board runs from its old disk, with all its data")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn board() -> (tempfile::TempDir, Record) {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join("run/bramble")).unwrap();
        let record = Record::new(&Paths::below(root.path()), &"one".into());
        (root, record)
    }

    #[test]
    fn only_a_copy_of_this_boot_can_be_finished() {
        let (root, record) = board();
        let request = root.path().join("data/move-system/request");
        assert!(record.request().unwrap_err().contains("has restarted"));

        record.note_copy().unwrap();
        record.request().unwrap();
        assert_eq!(fs::read_to_string(&request).unwrap(), "one\n");

        // The late undo of an earlier move leaves this one alone.
        Record::new(&record.paths, &"earlier".into()).withdraw().unwrap();
        assert!(request.exists());
        record.withdraw().unwrap();
        assert!(!request.exists());
    }

    #[test]
    fn the_report_goes_by_the_result_of_its_own_operation() {
        let (root, record) = board();
        fs::create_dir_all(record.folder()).unwrap();
        let tell = |text: &str| fs::write(record.folder().join("result"), text).unwrap();

        tell("earlier\nmoved\n");
        assert!(!record.has_ended() && record.report().is_err());
        tell("one\nthe new disk did not appear\n");
        assert!(record.has_ended());
        assert!(
            record
                .report()
                .unwrap_err()
                .starts_with("the new disk did not appear")
        );

        tell("one\nmoved\n");
        assert!(record.report().unwrap()[1].contains("can be taken out"));
        fs::write(root.path().join("run/bramble/old-disk"), "mmcblk0\n").unwrap();
        assert!(record.report().unwrap()[1].contains("can't be updated"));
    }
}

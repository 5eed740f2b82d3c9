//! The tasks' DNS state, saved for a restarted daemon: the containers keep running, and are not attached again.

use std::{
    collections::BTreeMap,
    io::{Error, ErrorKind},
    path::PathBuf,
};

use model::TaskId;

use crate::zone::TaskDns;

/// The file with the names of all tasks, on tmpfs.
pub struct SavedTasks {
    file: PathBuf,
}

impl SavedTasks {
    /// The file at this path, which need not be there.
    pub fn at(file: PathBuf) -> Self {
        SavedTasks { file }
    }

    /// All saved state. A torn or foreign file counts as empty.
    pub async fn read(&self) -> BTreeMap<TaskId, TaskDns> {
        match tokio::fs::read(&self.file).await {
            Ok(text) => serde_json::from_slice(&text).unwrap_or_else(|error| {
                tracing::warn!(path = %self.file.display(), %error, "the saved DNS state of tasks is unreadable");
                BTreeMap::new()
            }),
            Err(error) => {
                if error.kind() != ErrorKind::NotFound {
                    tracing::warn!(path = %self.file.display(), %error, "reading the saved DNS state of tasks failed");
                }
                BTreeMap::new()
            }
        }
    }

    /// Saves that; no file if there is nothing to save. Not synced: after a power cut there is nothing to take over. A full
    /// disk must not stop the board's network, it only costs a restarted daemon's tasks their names.
    pub async fn write(&self, all: &BTreeMap<TaskId, TaskDns>) {
        let (file, text) = (self.file.clone(), serde_json::to_vec(all));
        let text = text.map(|text| (!all.is_empty()).then_some(text));
        let write = move || {
            if let Some(text) = text? {
                return atomicfile::write_unsynced(&file, &text, atomicfile::PRIVATE);
            }
            // A killed daemon may have left one half written.
            atomicfile::remove_unfinished(&file)?;
            atomicfile::remove(&file)
        };
        let written = tokio::task::spawn_blocking(write).await;
        if let Err(error) = written.unwrap_or_else(|error| Err(Error::other(error))) {
            tracing::warn!(%error, "saving the DNS state of tasks failed");
        }
    }
}

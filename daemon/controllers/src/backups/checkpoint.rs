//! Keeps a step's [`SavedGroups`] on the card. A lost checkpoint only costs time, so no failure here fails the backup.

use fsutil::threads::run_blocking;
use management::backup_checkpoint::{SavedGroup, SavedGroups};
use model::OperationId;
use std::io;
use std::path::{Path, PathBuf};

/// One file is enough, as a board performs one backup step at a time.
const FILE: &str = "backup-checkpoint.json";

/// The checkpoint of the step that is running.
pub(super) struct Checkpoint {
    path: PathBuf,
    pub saved: SavedGroups,
}

impl Checkpoint {
    /// Reads what an earlier attempt at this step has saved.
    pub async fn open(state_dir: &Path, operation: &OperationId, step: u32) -> Self {
        let path = state_dir.join(FILE);
        let stored = on_file(path.clone(), atomicfile::read_json::<SavedGroups>).await;
        let saved = SavedGroups::resume(stored.flatten(), operation, step);
        Self { path, saved }
    }

    /// Records a group whose snapshots are complete.
    pub async fn add(&mut self, group: SavedGroup) {
        self.saved.push(group);
        let saved = self.saved.clone();
        on_file(self.path.clone(), move |path: &Path| {
            atomicfile::write_json(path, &saved)
        })
        .await;
    }

    /// Removes the file at the step's end.
    pub async fn remove(self) {
        on_file(self.path, atomicfile::remove).await;
    }
}

async fn on_file<T: Send + 'static>(
    path: PathBuf,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> Option<T> {
    let done = run_blocking(move || work(&path)).await.ok()?;
    if let Err(error) = &done {
        tracing::warn!(%error, "accessing the backup's checkpoint failed: a restart may save volumes twice");
    }
    done.ok()
}

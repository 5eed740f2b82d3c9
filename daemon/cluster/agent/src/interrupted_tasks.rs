//! Markers for tasks that a power cut has interrupted, kept until the tasks are recreated.
//!
//! Without them, a daemon that restarts before then would consider the tasks finished, and managers would replace them, possibly on
//! boards without their volumes. Each marker is an empty file on a file system that the next power cut clears.

use model::{Task, TaskId, container_id};
use std::fs::File;
use std::path::{Path, PathBuf};

/// The folder of the notes.
#[derive(Clone)]
pub(crate) struct InterruptedTasks(PathBuf);

impl InterruptedTasks {
    pub fn new(run: &Path) -> Self {
        Self(run.join("interrupted-tasks"))
    }

    fn file(&self, task: &TaskId) -> PathBuf {
        self.0.join(container_id(task))
    }

    /// Notes all of them. Blocks, as [`Self::has`] does.
    pub fn note(&self, tasks: &[Task]) {
        let note = |task: &Task| File::create(self.file(&task.id)).map(drop);
        let noted = std::fs::create_dir_all(&self.0).and_then(|()| tasks.iter().try_for_each(note));
        if let Err(error) = noted {
            tracing::warn!(%error, "recording the tasks interrupted by a power cut failed");
        }
    }

    /// Notes one task.
    pub async fn add(&self, task: &Task) {
        let (notes, task) = (self.clone(), task.clone());
        let _ = tokio::task::spawn_blocking(move || notes.note(&[task])).await;
    }

    pub fn has(&self, task: &TaskId) -> bool {
        self.file(task).exists()
    }

    /// Forgets a task, whether it is noted or not.
    pub async fn forget(&self, task: &TaskId) {
        let _ = tokio::fs::remove_file(self.file(task)).await;
    }
}

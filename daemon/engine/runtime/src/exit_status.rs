//! The exit status of a container, kept in its folder: containerd forgets it with the process.

use crate::container_files;
use exec::Error;
use fsutil::threads::run_blocking;
use model::Timestamp;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;

const NAME: &str = "ended.json";

/// The end of a container's process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExitStatus {
    pub exit_code: i64,
    pub out_of_memory: bool,
    #[serde(default)]
    pub started: Option<Timestamp>,
    #[serde(default)]
    pub finished: Option<Timestamp>,
    /// The reason why there was no process.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub error: String,
}

impl ExitStatus {
    /// The time that it ran, as far as that is known.
    pub fn lasted(&self) -> Duration {
        let ran = self.finished.zip(self.started);
        ran.and_then(|(end, start)| Duration::try_from(end.duration_since(start)).ok())
            .unwrap_or_default()
    }

    /// True if the container with this folder has ended.
    pub fn exists(folder: &Path) -> bool {
        Self::load(folder).is_some()
    }

    /// Reads that of a container's folder; none while it has not ended.
    pub fn load(folder: &Path) -> Option<Self> {
        container_files::read(&folder.join(NAME)).ok().flatten()
    }

    /// The same, and why it can't be known: a card that fails once is no container that has not ended.
    ///
    /// # Errors
    /// [`Error::Temporary`]
    pub async fn find(folder: PathBuf) -> Result<Option<Self>, Error> {
        run_blocking(move || container_files::read(&folder.join(NAME)))
            .await?
            .map_err(|error| Error::Temporary(format!("reading an exit code: {error}")))
    }

    /// Removes it: the container is started anew.
    pub fn forget(folder: &Path) -> std::io::Result<()> {
        atomicfile::remove(&folder.join(NAME))
    }

    /// Writes it to a container's folder.
    pub fn save(&self, folder: &Path) -> std::io::Result<()> {
        std::fs::create_dir_all(folder)?;
        atomicfile::write_json(&folder.join(NAME), self)
    }
}

/// True if the kernel killed a process of this control group for want of memory.
pub(crate) fn out_of_memory(group: &str) -> bool {
    let places = [
        format!("/sys/fs/cgroup/memory{group}/memory.oom_control"),
        format!("/sys/fs/cgroup{group}/memory.events"),
    ];
    let killed = |text: String| {
        text.lines().any(|line| {
            line.strip_prefix("oom_kill ")
                .is_some_and(|count| count.trim() != "0")
        })
    };
    places
        .iter()
        .filter_map(|place| std::fs::read_to_string(place).ok())
        .any(killed)
}

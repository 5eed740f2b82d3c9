//! Saving this board's volumes.

use super::pause::Users;
use super::process::Process;
use super::{Repository, VOLUMES};
use crate::Backend;
use crate::lines::Lines;
use backup::job::{Job, Work};
use backup::{Saved, Saving};
use fsutil::threads::run_blocking;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use server::Error;
use server::backend::backups::BackupRequest;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::AsyncBufReadExt as _;

/// Longest line of a job, in bytes.
const MAX_LINE: usize = 16 << 20;

/// Labels of containers with commands that run in them before and after their volumes are saved.
const BEFORE: &str = "bramble.backup.pre";
const AFTER: &str = "bramble.backup.post";
/// Containers are paused for so long at most: the disk of the backups may be on a board that has just been switched off.
const MAX_PAUSE: Duration = Duration::from_secs(120);
/// Passes after the first one. A container that starts during a pass is paused in the next.
const MAX_PAUSED_PASSES: usize = 3;

/// Volumes that are to be saved.
pub(super) struct SavingVolumes {
    /// Their names and folders.
    volumes: Vec<(String, PathBuf)>,
    twins: Vec<String>,
    repository: Repository,
    host: String,
    users: Users,
    /// True if containers are paused while what has changed is saved.
    pause: bool,
}

impl Backend {
    /// Finds the volumes that a request means.
    pub(super) async fn saving(
        &self,
        request: &BackupRequest,
        repository: Repository,
    ) -> Result<SavingVolumes, Error> {
        let volumes = self.runtime.volumes().clone();
        let mut volumes = run_blocking(move || volumes.with_files())
            .await
            .map_err(Error::internal)?;
        if !request.volumes.is_empty() {
            volumes.retain(|(name, _)| request.volumes.contains(name));
        }
        Ok(SavingVolumes {
            volumes,
            twins: request.twins.clone(),
            repository,
            host: self.node.config.hostname.clone(),
            users: self.users_of_volumes(),
            pause: request.pause,
        })
    }
}

impl SavingVolumes {
    /// Saves them one after the other. One that fails does not keep the others from being saved.
    pub async fn run(self, lines: &Lines) -> Result<(), String> {
        for (name, folder) in &self.volumes {
            lines.send(&json!({ "id": name, "status": "Saving" })).await?;
            if let Err(error) = self.save(name, folder, lines).await {
                tracing::warn!(volume = %name, %error, "saving a volume failed");
                lines.send(&json!({ "id": name, "error": error })).await?;
            }
        }
        Ok(())
    }

    async fn save(&self, volume: &str, folder: &Path, lines: &Lines) -> Result<(), String> {
        let saving = Saving {
            name: format!("{VOLUMES}/{volume}"),
            folder: folder.to_owned(),
            entries: vec!["_data".to_owned(), "volume.json".to_owned()],
            host: self.host.clone(),
            is_twin: self.twins.iter().any(|twin| twin == volume),
            needs_one_moment: self.pause,
            instead_of: None,
        };
        self.users.resume_left().await;
        let mut problems = self.users.run(BEFORE, volume).await;
        let saved = self.save_one_moment(volume, saving, lines).await;
        problems.extend(self.users.run(AFTER, volume).await);
        let mut saved = saved?;
        saved.problems.extend(problems);
        lines.send(&json!({ "id": volume, "aux": saved })).await
    }

    /// Saves the volume. While files change during a pass, saves the changes again with the volume's writers paused. A pass during which
    /// files changed is marked as incomplete from the start, so a failure or a power cut leaves no backup that only seems whole.
    async fn save_one_moment(
        &self,
        volume: &str,
        mut saving: Saving,
        lines: &Lines,
    ) -> Result<Saved, String> {
        let job = |saving: &Saving| self.repository.job(Work::Save(saving.clone()));
        let mut saved: Saved = run(&job(&saving), volume, lines).await?;
        let mut reason = "they kept changing while its containers were paused".to_owned();
        for _ in 0..MAX_PAUSED_PASSES {
            if !(saved.changed && saving.needs_one_moment) {
                break;
            }
            // Also if there is nothing to pause: the writer may have ended during the pass before.
            let paused = self.users.pause(volume).await?;
            saving.needs_one_moment = paused.exempt_writers == 0;
            saving.instead_of = Some(saved.id.clone());
            let again = tokio::time::timeout(MAX_PAUSE, run::<Saved>(&job(&saving), volume, lines)).await;
            paused.resume().await;
            let Ok(again) = again else {
                saving.needs_one_moment = true;
                reason = format!(
                    "saving the changes took longer than the {} s for which containers may be paused",
                    MAX_PAUSE.as_secs()
                );
                break;
            };
            let again = again?;
            saved = Saved {
                added: saved.added + again.added,
                ..again
            };
        }
        if saved.changed && saving.needs_one_moment {
            saved.problems.push(format!(
                "the files in this backup are from different points in time: {reason}. Have the program write a dump first ({BEFORE})"
            ));
        }
        Ok(saved)
    }
}

/// Runs a job, and passes its progress on. Its result.
pub(super) async fn run<T: DeserializeOwned>(job: &Job, id: &str, lines: &Lines) -> Result<T, String> {
    let mut process = Process::start(job).await.map_err(|error| error.to_string())?;
    let told = tokio::select! {
        told = pass_on(&mut process, id, lines) => told,
        // A job whose disk hangs prints nothing more, and would block all other backup jobs on this board.
        () = lines.closed() => Err("the client disconnected".to_owned()),
    };
    match told {
        Ok(result) => {
            process.end().await?;
            serde_json::from_value(result)
                .map_err(|error| format!("reading the result of a backup job: {error}"))
        }
        Err(error) => {
            process.kill().await;
            Err(error)
        }
    }
}

/// Passes on what a job says until it ends. Its result.
async fn pass_on(process: &mut Process, id: &str, lines: &Lines) -> Result<Value, String> {
    let mut result = Value::Null;
    let mut line = Vec::new();
    loop {
        line.clear();
        let mut bounded = tokio::io::AsyncReadExt::take(&mut process.out, MAX_LINE as u64);
        let read = bounded.read_until(b'\n', &mut line).await;
        if read.map_err(|error| error.to_string())? == 0 {
            return Ok(result);
        }
        let mut told: Value = serde_json::from_slice(&line).unwrap_or_default();
        match told.get_mut("aux") {
            Some(aux) => result = aux.take(),
            None => {
                told["id"] = id.into();
                lines.send(&told).await?;
            }
        }
    }
}

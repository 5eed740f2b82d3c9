//! Restoring a volume on this board.

use super::Repository;
use super::process::Process;
use crate::Backend;
use crate::lines::Lines;
use backup::Restored;
use backup::job::Work;
use fsutil::threads::run_blocking;
use serde::{Deserialize, Serialize};
use serde_json::json;
use server::Error;
use server::backend::backups::BackupRequest;
use std::path::{Path, PathBuf};
use volumes::{VolumeError, Volumes};

/// A volume that is to be restored.
pub(super) struct Restoring {
    volumes: Volumes,
    request: BackupRequest,
    repository: Repository,
    start: Start,
}

/// What a restore starts from.
enum Start {
    /// An empty folder for the files.
    Empty(PathBuf),
    /// An earlier attempt has staged all files.
    Staged(Restored),
}

/// Describes staged files in their journal. A repeated request must not discard them: a leader may already know that they are complete.
#[derive(Serialize, Deserialize)]
struct Receipt {
    /// The snapshot, its path, and the volume.
    subject: [String; 3],
    restored: Restored,
}

fn subject(request: &BackupRequest) -> [String; 3] {
    [
        request.snapshot.clone(),
        request.path.clone(),
        request.volume.clone(),
    ]
}

/// Blocks.
fn begin(volumes: &Volumes, request: &BackupRequest) -> Result<Start, VolumeError> {
    if let Some(id) = &request.operation {
        let receipt = volumes
            .staged_receipt(id)
            .and_then(|text| serde_json::from_str::<Receipt>(&text).ok());
        if let Some(receipt) = receipt.filter(|receipt| receipt.subject == subject(request)) {
            return Ok(Start::Staged(receipt.restored));
        }
        volumes.hold_for_restore(id, &request.volume)?;
    }
    volumes
        .begin_restore(&request.volume, request.replace)
        .map(Start::Empty)
}

/// Stages the fetched files, puts them in place, or discards them. Blocks.
fn end(
    volumes: &Volumes,
    request: &BackupRequest,
    folder: &Path,
    fetched: Result<Restored, Error>,
) -> Result<Restored, Error> {
    let restored = fetched.inspect_err(|_| drop(volumes.abandon_restore(folder)))?;
    let put = match &request.operation {
        Some(id) => {
            let receipt = Receipt {
                subject: subject(request),
                restored: restored.clone(),
            };
            let receipt = serde_json::to_string(&receipt).map_err(Error::internal)?;
            volumes.stage_restore(id, folder, &request.volume, request.replace, &receipt)
        }
        None => volumes.finish_restore(folder, &request.volume, request.replace),
    };
    put.map(|()| restored).map_err(Error::internal)
}

impl Backend {
    /// Checks that the volume can come back, and makes a folder for it.
    pub(super) async fn restoring(
        &self,
        request: BackupRequest,
        repository: Repository,
    ) -> Result<Restoring, Error> {
        model::check_volume_name(&request.volume).map_err(Error::Invalid)?;
        if !request.path.starts_with(model::VOLUMES_PATH) {
            return Err(Error::Invalid(format!("{} is not a volume", request.path)));
        }
        if request.replace {
            self.users_of_volumes().refuse(&request.volume).await?;
        }
        let volumes = self.runtime.volumes().clone();
        let begun = run_blocking(move || {
            begin(&volumes, &request).map(|start| Restoring {
                volumes,
                request,
                repository,
                start,
            })
        });
        let begun = begun.await.map_err(Error::internal)?;
        begun.map_err(|error| Error::Conflict(error.to_string()))
    }
}

impl Restoring {
    /// Restores the volume, and returns the files that the backup has lost. Unless all others arrive, the volume stays absent or unchanged.
    pub async fn run(self, lines: &Lines) -> Result<Vec<String>, Error> {
        let restored = match &self.start {
            Start::Staged(restored) => restored.clone(),
            Start::Empty(folder) => {
                let fetched = Box::pin(self.fetch(folder, lines)).await;
                let (volumes, request, folder) = (self.volumes.clone(), self.request.clone(), folder.clone());
                let ended = run_blocking(move || end(&volumes, &request, &folder, fetched));
                ended.await.map_err(Error::internal)??
            }
        };
        let line = json!({ "id": self.request.volume, "aux": restored });
        lines.send(&line).await.map_err(Error::Unavailable)?;
        Ok(restored.lost)
    }

    async fn fetch(&self, folder: &Path, lines: &Lines) -> Result<Restored, Error> {
        let request = &self.request;
        let job = self.repository.job(Work::Restore {
            snapshot: request.snapshot.clone(),
            path: request.path.clone(),
            folder: folder.to_owned(),
            alone: self.volumes.replicated_names().contains(&request.volume),
        });
        let mut process = Process::start(&job).await?;
        let result = process.result::<Restored>(&request.volume, lines).await;
        let result = result.map_err(|reason| match process.was_interrupted() {
            true => Error::Unavailable(reason),
            false => Error::Invalid(reason),
        });
        process.kill().await;
        let mut restored = result?;
        for path in &mut restored.lost {
            *path = path.strip_prefix("_data/").unwrap_or(path).to_owned();
        }
        if request.replace && !request.partial && !restored.lost.is_empty() {
            return Err(Error::Invalid(format!(
                "the backup is damaged, so the volume stays as it is. Restore the intact files under another name (--as \
                 NAME), or in its place (--partial). Lost: {}",
                restored.lost.join(", ")
            )));
        }
        Ok(restored)
    }
}

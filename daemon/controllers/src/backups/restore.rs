//! Restoring a volume on this board.

use super::Repository;
use super::process::run;
use crate::Backend;
use crate::lines::Lines;
use backup::Restored;
use backup::job::{Job, Work};
use fsutil::threads::run_blocking;
use model::OperationId;
use serde_json::json;
use server::Error;
use server::backend::backups::BackupRequest;
use std::path::PathBuf;
use volumes::Volumes;

/// A volume that is to be restored.
pub(super) struct Restoring {
    volumes: Volumes,
    folder: PathBuf,
    name: String,
    /// True if it takes the place of the volume that has its name.
    replace: bool,
    /// True if the restore would replace files, which an incomplete backup may only do on request.
    must_be_whole: bool,
    /// The operation whose commit the files wait for.
    operation: Option<OperationId>,
    job: Job,
}

impl Backend {
    /// Checks that the volume can come back, and makes a folder for it.
    pub(super) async fn restoring(
        &self,
        request: &BackupRequest,
        repository: &Repository,
    ) -> Result<Restoring, Error> {
        let name = request.volume.clone();
        model::check_volume_name(&name).map_err(Error::Invalid)?;
        if !request.path.starts_with(model::VOLUMES_PATH) {
            return Err(Error::Invalid(format!("{} is not a volume", request.path)));
        }
        if request.replace {
            self.users_of_volumes().refuse(&name).await?;
        }
        let volumes = self.runtime.volumes().clone();
        let (there, wanted, replace) = (volumes.clone(), name.clone(), request.replace);
        let operation = request.operation.clone();
        let folder = run_blocking(move || {
            let held = operation.map_or(Ok(()), |id| there.hold_for_restore(&id, &wanted));
            held.and_then(|()| there.begin_restore(&wanted, replace))
        });
        let folder = folder.await.map_err(Error::internal)?;
        let folder = folder.map_err(|error| Error::Conflict(error.to_string()))?;
        let job = repository.job(Work::Restore {
            snapshot: request.snapshot.clone(),
            path: request.path.clone(),
            folder: folder.clone(),
            alone: volumes.replicated_names().contains(&name),
        });
        Ok(Restoring {
            volumes,
            folder,
            name,
            replace: request.replace,
            must_be_whole: request.replace && !request.partial,
            operation: request.operation.clone(),
            job,
        })
    }
}

impl Restoring {
    /// Restores the volume. Unless this completes, the volume stays absent or unchanged.
    pub async fn run(self, lines: &Lines) -> Result<(), String> {
        let Self {
            volumes,
            folder,
            name,
            replace,
            must_be_whole,
            operation,
            job,
        } = self;
        let restored = run::<Restored>(&job, &name, lines).await.and_then(|mut restored| {
            for path in &mut restored.lost {
                *path = path.strip_prefix("_data/").unwrap_or(path).to_owned();
            }
            match must_be_whole && !restored.lost.is_empty() {
                true => Err(format!(
                    "the backup is damaged, so the volume stays as it is. Restore the intact files under another name (--as \
                     NAME), or in its place (--partial). Lost: {}",
                    restored.lost.join(", ")
                )),
                false => Ok(restored),
            }
        });
        let (is_kept, target) = (restored.is_ok(), name.clone());
        let put = run_blocking(move || match (is_kept, operation) {
            (true, Some(id)) => volumes.stage_restore(&id, &folder, &target, replace),
            (true, None) => volumes.finish_restore(&folder, &target, replace),
            (false, _) => volumes.abandon_restore(&folder),
        });
        let put = put.await.map_err(|error| error.to_string())?;
        let restored = restored?;
        put.map_err(|error| error.to_string())?;
        lines.send(&json!({ "id": name, "aux": restored })).await?;
        match restored.lost.is_empty() {
            true => Ok(()),
            // Clients of earlier releases don't read the list.
            false => Err(format!(
                "restored only in part. Lost: {}",
                restored.lost.join(", ")
            )),
        }
    }
}

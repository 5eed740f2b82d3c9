//! The shares that a job reads or writes: that of its repository, and an included share that it saves.

use super::process::run;
use super::scope::Prepared;
use super::{Backups, Repository};
use crate::lines::Lines;
use backup::job::Work;
use backup::{Saved, Saving};
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared, select_all};
use model::{OperationId, SnapshotTag};
use serde_json::json;
use server::Error;
use server::backend::backups::BackupRequest;
use std::path::Path;
use std::sync::Arc;
use volumes::{OpenShare, Volumes};

/// A share that stays mounted while any clone of this value lives.
#[derive(Clone)]
pub(super) struct HeldShare {
    open: Arc<OpenShare>,
    /// Ends with the reason, once the server is given up.
    lost: Shared<BoxFuture<'static, String>>,
}

impl HeldShare {
    /// Mounts a share.
    pub async fn open(volumes: &Volumes, name: &str) -> Result<Self, Error> {
        let opened = Box::pin(volumes.open_share(name)).await;
        let open = Arc::new(opened.map_err(|error| Error::Unavailable(error.to_string()))?);

        let (watched, name) = (open.clone(), name.to_owned());
        let lost = async move { format!("share {name}: {}", watched.lost().await.text) };
        Ok(Self {
            open,
            lost: lost.boxed().shared(),
        })
    }

    /// True once the server is given up.
    pub fn is_lost(&self) -> bool {
        self.lost.peek().is_some()
    }

    /// The folder at which it is mounted.
    pub fn path(&self) -> &Path {
        self.open.path()
    }
}

/// Does work that may block on these shares, until one of them is lost. Never begins the work on a share that was lost before.
pub(super) async fn unless_lost<T>(shares: &[HeldShare], work: impl Future<Output = T>) -> Result<T, String> {
    if shares.is_empty() {
        return Ok(work.await);
    }

    let lost = select_all(shares.iter().map(|share| share.lost.clone()));
    tokio::select! {
        biased;
        (reason, ..) = lost => Err(reason),
        done = work => Ok(done),
    }
}

impl Backups {
    /// Saves an included share in one pass, while its programs run.
    pub(super) async fn save_share(
        &self,
        name: &str,
        request: &BackupRequest,
        repository: &Repository,
        lines: &Lines,
    ) -> Result<(), String> {
        lines.send(&json!({ "id": name, "status": "Saving" })).await?;
        let line = match Box::pin(self.read_share(name, request, repository, lines)).await {
            Ok(saved) => json!({ "id": name, "aux": saved }),
            Err(error) => json!({ "id": name, "error": error }),
        };
        lines.send(&line).await
    }

    async fn read_share(
        &self,
        name: &str,
        request: &BackupRequest,
        repository: &Repository,
        lines: &Lines,
    ) -> Result<Saved, String> {
        let volumes = self.runtime.volumes();
        let share = HeldShare::open(volumes, name)
            .await
            .map_err(|error| error.to_string())?;

        let excluded = request.scope.excluded.get(name).cloned().unwrap_or_default();
        let preparing = Prepared::of_share(volumes, name, share.path(), excluded);
        let prepared = unless_lost(std::slice::from_ref(&share), preparing).await??;

        // Without the tags of an app, so that no restore of an app chooses the snapshot.
        let moment = SnapshotTag::Moment.with(OperationId::generate(&mut rand::rng()));
        let saving = Saving {
            name: model::snapshot_path(name),
            folder: volumes.folder_view(name),
            entries: ["_data", volumes::EXCLUSIONS_FILE].map(str::to_owned).into(),
            excluded: prepared.excluded(name),
            host: self.hostname().to_owned(),
            tags: request.tags.iter().cloned().chain([moment]).collect(),
            is_untraced: true,
            ..Saving::default()
        };
        let mut job = repository.job(Work::Save(saving));
        job.shares.push(share);
        run(&job, name, lines).await
    }
}

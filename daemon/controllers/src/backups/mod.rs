//! Backups of this board's volumes.
//!
//! ```text
//!  on_board, put_back, on_leader: the steps of operations ── requests, answer: to and from their work
//!  work ─┬─ places, process: the repository, and the job itself
//!        ├─ save: this board's volumes ──────────── moment ── barriers: with other boards
//!        ├─ shares: an included share, and the mounts of jobs
//!        ├─ images: those that users have named
//!        ├─ cluster: a manager's store and keys
//!        └─ restore: volumes
//!  checkpoint: the volumes that a step need not save again after a restart
//!  recall: a forgotten app gets its version and secrets back
//!  disaster_recovery: this board becomes the manager of a saved cluster
//! ```

mod answer;
mod barriers;
mod checkpoint;
mod cluster;
mod disaster_recovery;
mod images;
mod moment;
mod on_board;
mod on_leader;
mod places;
mod process;
mod put_back;
mod recall;
mod relocate;
mod requests;
mod restore;
mod save;
mod scope;
mod shares;

pub use disaster_recovery::ClusterRestore;
pub(crate) use on_leader::LeaderSteps;
pub(crate) use places::Places;
pub(crate) use requests::repository_of;

use crate::lines::lines;
use crate::volume_users::{Users, pause};
use crate::{ClusterAccess, Room};
use backup::job::Work;
use backup::{Depth, Retention};
use barriers::Barriers;
use bytes::Bytes;
use cluster::SavingCluster;
use executor::BackupSlot;
use places::Repository;
use restore::Restoring;
use runtime::Runtime;
use save::SavingVolumes;
use serde_json::{Value, json};
use server::Error;
use server::backend::Stream;
use server::backend::backups::{BackupAction, BackupRequest};

/// Runs a board's backup jobs, for the steps of operations and for clients.
pub struct Backups {
    cluster: ClusterAccess,
    places: Places,
    runtime: Runtime,
    users: Users,
    room: Room,
    /// Admits one job at a time.
    slot: BackupSlot,
    /// The barriers at which this board's backups wait for other boards.
    barriers: Barriers,
}

impl Backups {
    pub(crate) fn new(
        cluster: ClusterAccess,
        places: Places,
        runtime: Runtime,
        users: Users,
        room: Room,
        slot: BackupSlot,
    ) -> Self {
        Self {
            cluster,
            places,
            runtime,
            users,
            room,
            slot,
            barriers: Barriers::default(),
        }
    }

    /// Cleans up after a job that a restart of the daemon interrupted.
    pub(crate) async fn clean_up(&self) {
        cluster::remove_left_copy(&self.cluster.node.config.state_dir).await;
        pause::resume_after_restart(self.users.clone()).await;
    }

    fn hostname(&self) -> &str {
        &self.cluster.node.config.hostname
    }

    /// Starts a job, which ends when its output is dropped.
    ///
    /// # Errors
    /// If the request is invalid, or another job has the board's slot and the request does not queue.
    pub async fn start_job(&self, request: BackupRequest) -> Result<Stream<Bytes>, Error> {
        if request.action == BackupAction::ReleaseBarrier {
            self.barriers.release(&request.moment, request.barrier);
            return Ok(Box::pin(futures::stream::empty()));
        }

        let repository = self.places.of_request(&request).await?;
        if let Some(work) = small_work(&request) {
            return process::output(&repository.job(work)).await;
        }

        let turn = if request.queue {
            self.slot.acquire().await
        } else {
            self.slot.try_acquire()?
        };

        match request.action {
            BackupAction::Forget | BackupAction::Check | BackupAction::Remove => {
                let job = repository.job(upkeep(request));
                Ok(lines(move |lines| async move {
                    let _turn = turn;
                    let result: Value = process::run(&job, "", &lines).await?;
                    // Clients of earlier releases would take "aux" for a volume that was saved.
                    lines.send(&json!({ "result": result })).await
                }))
            }
            BackupAction::Restore => {
                let operation = request.operation.clone();
                let restoring = Restoring::of_request(self, operation, request, None, repository).await?;
                Ok(lines(move |lines| async move {
                    let _turn = turn;
                    let lost = restoring.run(&lines).await.map_err(|error| error.to_string())?;
                    if lost.is_empty() {
                        return Ok(());
                    }
                    // For clients that don't read the list in the result.
                    Err(format!("restored only in part. Lost: {}", lost.join(", ")))
                }))
            }
            BackupAction::Cluster => {
                let saving = SavingCluster::new(&self.cluster, repository, request.tags);
                Ok(lines(move |lines| async move {
                    let _turn = turn;
                    saving.run(&lines).await
                }))
            }
            _ => {
                let saving = SavingVolumes::of_request(self, request, repository).await?;
                Ok(lines(move |lines| async move {
                    let _turn = turn;
                    saving.run(&lines, None).await
                }))
            }
        }
    }
}

/// The work of a request that needs too little memory to wait for the slot.
fn small_work(request: &BackupRequest) -> Option<Work> {
    let snapshot = request.snapshot.clone();
    let path = request.path.clone();

    match request.action {
        BackupAction::List => Some(Work::List),
        BackupAction::Create => Some(Work::Create),
        BackupAction::Access => Some(Work::Access),
        BackupAction::File => Some(Work::File { snapshot, path }),
        BackupAction::Folder => Some(Work::Folder { snapshot, path }),
        BackupAction::Inventory => Some(Work::Inventory {
            snapshot,
            path,
            names: request.names.iter().cloned().collect(),
        }),
        _ => None,
    }
}

/// The work of a request that checks or removes snapshots.
fn upkeep(request: BackupRequest) -> Work {
    let has_retention = [request.days, request.weeks, request.months] != [0; 3];
    let retention = Retention {
        days: request.days,
        weeks: request.weeks,
        months: request.months,
        zone: request.zone,
        cluster: request.cluster,
        protected: request.protected,
    };

    match (request.action, request.share) {
        (BackupAction::Remove, _) => Work::Remove(request.snapshots),
        (BackupAction::Forget, _) => Work::Forget(retention),
        (_, true) => Work::NightlyCheck(has_retention.then_some(retention)),
        (_, false) => Work::Check(Depth::All),
    }
}

//! Makes this board the manager of a saved cluster. The restored store then brings back the rest, as an operation.
//!
//! ```text
//!  restore the store into a folder ── add the operation ── check the room ── set the folder aside ── tell the other boards ── restart
//! ```
//! Nothing changes before the fourth step.

use super::Repository;
use super::cluster::{FORMATS, IMAGES, empty};
use super::process::run_quietly;
use crate::Backend;
use backup::Restored;
use backup::job::Work;
use backup::place::{Access, Location};
use containers::Cluster as _;
use fsutil::threads::run_blocking;
use management::{Recovery, RestoreCluster, RestoreClusterRequest};
use manager::RecoveryInput;
use model::settings::backup as place;
use model::{CLUSTER_PATH, Node, NodeId, OperationId, SecretSpec, Snapshot, first_names, size_in_words};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use node::statedir::{check_copied, set_aside};
use serde_json::Value;
use server::Error;
use server::peers::{Target, calls};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

/// The folder that the membership is restored to, below the state folder.
pub(super) const FOLDER: &str = "restored-cluster";
/// The time for the answer to reach the client, before the daemon restarts.
const ANSWER_TIME: Duration = Duration::from_secs(1);
/// A board that does not see the restored manager's announcement within this time may find it by another kind of discovery.
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_secs(90);

fn refused(error: impl Into<anyhow::Error>) -> Error {
    Error::Invalid(format!("{:#}", error.into()))
}

/// Ends the daemon as `bramble restore` does: it starts anew, and containers keep running.
fn restart() {
    if let Err(error) = kill(Pid::this(), Signal::SIGUSR1) {
        tracing::warn!(%error, "restarting the daemon failed: the restore continues after the board's next start");
    }
}

impl Backend {
    /// Makes this board the manager of a saved cluster, and restarts its daemon. Returns the operation that restores the rest.
    ///
    /// # Errors
    /// If the backup can't be used, or the boards lack room. Nothing has changed then.
    pub async fn begin_cluster_restore(&self, request: RestoreClusterRequest) -> Result<OperationId, Error> {
        let _slot = self.backup_slot.try_acquire()?;
        let state = self.node.config.state_dir.clone();
        let mut others = self.members().await.unwrap_or_default();
        others.retain(|node| request.others.contains(&node.id) && !self.is_me(node));
        let id = OperationId::generate(&mut rand::rng());
        let prepared = Box::pin(self.prepare_cluster(&request, &id, &others, &state.join(FOLDER))).await;
        let committed = run_blocking(move || {
            let folder = state.join(FOLDER);
            let committed = prepared.and_then(|manager| {
                let name = set_aside::put_restored(&state, &folder).map_err(refused)?;
                set_aside::request_restore(&state, &name)
                    .map_err(refused)
                    .map(|()| manager)
            });
            // The folder contains the cluster's keys unencrypted.
            committed.inspect_err(|_| drop(atomicfile::remove_folder(&folder)))
        });
        let manager = committed.await.map_err(Error::internal)??;
        // The rest must not depend on the client.
        let backend = self.shared()?;
        tokio::spawn(async move {
            for node in &others {
                if let Err(error) = backend
                    .peers()
                    .call(Target::Node(node), calls::rejoin(&manager))
                    .await
                {
                    tracing::warn!(board = node.description.hostname, %error, "a board was not told to join the restored cluster");
                }
            }
            tokio::time::sleep(ANSWER_TIME).await;
            restart();
        });
        Ok(id)
    }

    /// Fills the folder, and returns the node that this board will be.
    async fn prepare_cluster(
        &self,
        request: &RestoreClusterRequest,
        id: &OperationId,
        others: &[Node],
        folder: &Path,
    ) -> Result<NodeId, Error> {
        let repository = Repository {
            place: self
                .backup_place(
                    &request.repository,
                    Access::read(request.access.reveal()).map_err(Error::Invalid)?,
                )
                .await?,
            key: request.key.reveal().clone(),
        };
        let all: Vec<Snapshot> = run_quietly(&repository.job(Work::List))
            .await
            .map_err(Error::Invalid)?;
        let (saved, snapshots) = restore_intact(&repository, &all, request, folder).await?;
        let opened: Value = run_quietly(&repository.job(Work::Create))
            .await
            .map_err(Error::Invalid)?;
        let board = self.node.config.hostname.clone();
        let spec = RestoreCluster {
            saved_at: saved.timestamp(),
            boards: others
                .iter()
                .map(|node| node.description.hostname.clone())
                .chain([board.clone()])
                .collect(),
            disks: request.disks.clone(),
        };
        let mut input = RecoveryInput {
            operation: (id.clone(), spec),
            repository: opened["Id"].as_str().unwrap_or_default().to_owned(),
            without: request.without.clone(),
            snapshots,
            board,
            ..RecoveryInput::default()
        };
        let (place, node, folder) = (
            place_secret(request, &input),
            self.node.clone(),
            folder.to_owned(),
        );
        let begun = run_blocking(move || {
            match std::fs::read(folder.join(FORMATS)) {
                // Backups of earlier releases lack the file.
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                formats => check_copied(&formats?).map_err(|error| {
                    error.context("the backup is from a newer release; nothing was restored")
                })?,
            }
            input.images = atomicfile::read_json(&folder.join(IMAGES))?.unwrap_or_default();
            node::begin_restore(&node, &folder, input, place)
        });
        let (manager, recovery) = begun.await.map_err(Error::internal)?.map_err(refused)?;
        if manager.as_str() != self.node.id() {
            self.check_room(recovery, others, &request.disks).await?;
        }
        Ok(manager)
    }

    /// Refuses a restore whose volumes would not fit on the boards that are on.
    async fn check_room(
        &self,
        mut recovery: Recovery,
        others: &[Node],
        disks: &[String],
    ) -> Result<(), Error> {
        let mut rooms =
            BTreeMap::from([(NodeId::from(self.node.id()), self.measure(Vec::new()).await?.room)]);
        for node in others {
            rooms.insert(node.id.clone(), self.room_of(node).await?);
        }
        let free = size_in_words(rooms.values().copied().fold(0, u64::saturating_add));
        recovery.volumes.retain(|volume| {
            !volume.is_twin && volume.disk.as_ref().is_none_or(|disk| !disks.contains(disk))
        });
        let left = manager::place_volumes(&mut recovery.volumes, rooms, &|_| None, &|_, _| 0);
        let Some(first) = left.first() else { return Ok(()) };
        let needed = recovery
            .volumes
            .iter()
            .map(|volume| volume.backup.bytes)
            .fold(0, u64::saturating_add);
        Err(Error::Conflict(format!(
            "no board has room for {}: the volumes have {}, and the boards {free} for them. Nothing was changed. Switch on more boards, \
             take a disk into use (bramble disk use), or skip a volume (--without {first})",
            first_names(&left),
            size_in_words(needed),
        )))
    }

    /// Gives up this board's cluster, once the restored manager can be joined.
    pub fn rejoin_when_announced(&self, manager: NodeId) {
        let (mut peers, state) = (self.node.peers.clone(), self.node.config.state_dir.clone());
        tokio::spawn(async move {
            // Boards that started over any earlier could found another cluster together.
            let announced = async {
                peers
                    .wait_for(|peers| {
                        peers
                            .iter()
                            .any(|peer| peer.announcement.node == manager.as_str())
                    })
                    .await
                    .is_ok()
            };
            let _ = tokio::time::timeout(ANNOUNCEMENT_TIMEOUT, announced).await;
            match run_blocking(move || set_aside::request_abandon(&state)).await {
                Ok(Ok(())) => restart(),
                failed => tracing::warn!(?failed, "leaving this cluster for the restored one failed"),
            }
        });
    }
}

/// Restores the cluster's files from the chosen state, or else from the newest earlier one that is intact. Returns [`model::state_of`] that.
async fn restore_intact<'a>(
    repository: &Repository,
    all: &'a [Snapshot],
    request: &RestoreClusterRequest,
    folder: &Path,
) -> Result<(&'a Snapshot, Vec<Snapshot>), Error> {
    let (chosen, own) = model::state_of(all, &request.snapshot).map_err(Error::NotFound)?;
    let Err(error) = restore_files(repository, chosen, folder).await else {
        return Ok((chosen, own));
    };
    let earlier = own
        .iter()
        .rev()
        .filter(|one| one.path == CLUSTER_PATH && one.is_whole() && one.id != chosen.id);
    for snapshot in earlier.filter(|_| request.or_earlier) {
        if restore_files(repository, snapshot, folder).await.is_ok() {
            // The volumes stay those of the chosen state.
            return Ok((
                model::state_of(all, &snapshot.id).map_err(Error::NotFound)?.0,
                own,
            ));
        }
    }
    Err(error)
}

async fn restore_files(repository: &Repository, saved: &Snapshot, folder: &Path) -> Result<(), Error> {
    let own = folder.to_owned();
    run_blocking(move || empty(&own))
        .await
        .map_err(Error::internal)??;
    let work = Work::Restore {
        snapshot: saved.id.clone(),
        path: CLUSTER_PATH.to_owned(),
        folder: folder.to_owned(),
        alone: false,
    };
    let reason = match run_quietly::<Restored>(&repository.job(work)).await {
        Ok(restored) if restored.lost.is_empty() => return Ok(()),
        Ok(restored) => format!("these files are lost: {}", restored.lost.join(", ")),
        Err(reason) => reason,
    };
    Err(Error::Invalid(format!(
        "the cluster's backup from {} can't be used: {reason}",
        saved.time
    )))
}

/// In the saved cluster, the disk was on a board that is lost, and the server may have had other credentials.
fn place_secret(request: &RestoreClusterRequest, input: &RecoveryInput) -> SecretSpec {
    let location = match Location::parse(&request.repository) {
        Ok(Location::Board { board: None, folder }) => format!("{}:{}", input.board, folder.display()),
        _ => request.repository.clone(),
    };
    let mut labels = model::Labels::new();
    place::REPOSITORY.set(&mut labels, Some(location));
    place::ID.set(&mut labels, Some(input.repository.clone()));
    place::secret(
        model::BackupPlace::First,
        labels,
        request.key.reveal(),
        request.access.reveal(),
    )
}

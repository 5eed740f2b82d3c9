//! Makes this board the manager of a saved cluster. The restored store then brings back the rest, as an operation.
//!
//! ```text
//!  restore the store into a folder ── add the operation ── choose the way ─┬─ check the room ── set the folder aside ── tell the other boards ── restart
//!                                                                          └─ the cluster is running: its leader starts an operation for what it lacks
//! ```
//! Nothing changes before the folder is set aside.

use super::cluster::{FORMATS, IMAGES, empty};
use super::process::run_quietly;
use super::{Places, Repository};
use crate::operations::remote::room_of;
use crate::{ClusterAccess, VolumeAccess};
use backup::Restored;
use backup::job::Work;
use backup::place::Location;
use containers::Cluster as _;
use controlapi::Request;
use executor::BackupSlot;
use fsutil::threads::run_blocking;
use management::places::PlaceStatus;
use management::{
    Operation, OperationSpec, Recovery, RestoreCluster, RestoreClusterPlan, RestoreClusterRequest,
};
use manager::{RecoveryInput, RecoveryWay, RestoringBoard};
use model::settings::backup as place;
use model::{
    BackupPlace, CLUSTER_PATH, Node, NodeId, OperationId, SecretSpec, Snapshot, first_names, size_in_words,
};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use node::LocalNodeState;
use node::statedir::{check_copied, set_aside};
use serde_json::Value;
use server::Error;
use server::peers::{Target, calls};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedMutexGuard;

/// The folder that the membership is restored to, below the state folder.
pub(super) const FOLDER: &str = "restored-cluster";
/// The time for the answer to reach the client, before the daemon restarts.
const ANSWER_TIME: Duration = Duration::from_secs(1);
/// A board that does not see the restored manager's announcement within this time may find it by another kind of discovery.
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_secs(90);

fn refused(error: impl Into<anyhow::Error>) -> Error {
    Error::Invalid(format!("{:#}", error.into()))
}

/// Ends the daemon as `bramble membership resume` does: it starts anew, and containers keep running. Keeps the slot while the daemon ends.
async fn restart(_slot: Option<OwnedMutexGuard<()>>) {
    match kill(Pid::this(), Signal::SIGUSR1) {
        Ok(()) => std::future::pending().await,
        Err(error) => {
            tracing::warn!(%error, "restarting the daemon failed: the restore continues after the board's next start");
        }
    }
}

/// What a request leads to, before anything is changed.
enum Prepared {
    /// The folder has the saved store, in which this board is this manager.
    Replace(NodeId),
    /// The running cluster needs this operation.
    Complete(RestoreCluster),
    /// This leader of the running cluster decides.
    AskLeader(Box<Node>),
}

/// A saved store that was restored into the folder.
struct SavedCluster {
    manager: NodeId,
    recovery: Recovery,
    store: manager::View,
    input: RecoveryInput,
    /// Says that an earlier state stands in for the chosen one.
    warning: Option<String>,
}

/// Restores a whole cluster from its backups, beginning on this board.
pub struct ClusterRestore {
    node: Arc<node::Node>,
    cluster: ClusterAccess,
    places: Places,
    volumes: VolumeAccess,
    slot: BackupSlot,
}

impl ClusterRestore {
    pub(crate) fn new(
        cluster: ClusterAccess,
        places: Places,
        volumes: VolumeAccess,
        slot: BackupSlot,
    ) -> Self {
        Self {
            node: cluster.node.clone(),
            cluster,
            places,
            volumes,
            slot,
        }
    }

    /// Says what [`Self::begin`] would do.
    ///
    /// # Errors
    /// The same as there.
    pub async fn plan(&self, request: RestoreClusterRequest) -> Result<RestoreClusterPlan, Error> {
        if self.running_restore().await.is_some() {
            return Ok(RestoreClusterPlan {
                notes: vec!["The restore of this cluster is still running.".to_owned()],
                ..RestoreClusterPlan::default()
            });
        }
        let _slot = self.slot.try_acquire()?;
        let others = self.others(&request).await;
        let id = OperationId::generate(&mut rand::rng());
        let (prepared, notes) = Box::pin(self.prepare_cluster(&request, &id, &others)).await?;
        self.remove_restored_folder().await;
        let (replaces_store, needs_consent) = match prepared {
            Prepared::Replace(_) => (true, true),
            Prepared::Complete(spec) => (false, spec.rest.is_some_and(|rest| !rest.is_done())),
            Prepared::AskLeader(leader) => {
                let call = calls::plan_cluster_restore(&self.for_leader(request));
                return self.cluster.peers().call(Target::Node(&leader), call).await;
            }
        };
        Ok(RestoreClusterPlan {
            replaces_store,
            needs_consent,
            notes,
        })
    }

    /// Makes this board the manager of a saved cluster, and restarts its daemon. Returns the operation that restores the rest. If that
    /// cluster is running, the operation only brings back what it lacks.
    ///
    /// # Errors
    /// If the backup can't be used, or the boards lack room. Nothing has changed then.
    pub async fn begin(&self, request: RestoreClusterRequest) -> Result<OperationId, Error> {
        if let Some(running) = self.running_restore().await {
            return Ok(running);
        }
        let slot = self.slot.try_acquire()?;
        let others = self.others(&request).await;
        let id = OperationId::generate(&mut rand::rng());
        match Box::pin(self.prepare_cluster(&request, &id, &others)).await?.0 {
            Prepared::Replace(manager) => self.replace_store(manager, others, slot).await?,
            Prepared::Complete(spec) => {
                let spec = Box::new(OperationSpec::RestoreCluster(spec));
                self.cluster
                    .submit(Request::CreateOperation(id.clone(), spec))
                    .await?;
            }
            Prepared::AskLeader(leader) => {
                let call = calls::restore_cluster(&self.for_leader(request));
                return self.cluster.peers().call(Target::Node(&leader), call).await;
            }
        }
        Ok(id)
    }

    /// The boards that are to join the restored cluster.
    async fn others(&self, request: &RestoreClusterRequest) -> Vec<Node> {
        let mut others = self.cluster.members().await.unwrap_or_default();
        others.retain(|node| request.others.contains(&node.id) && !self.cluster.is_me(node));
        others
    }

    /// The leader would take a folder without a board for its own.
    fn for_leader(&self, mut request: RestoreClusterRequest) -> RestoreClusterRequest {
        request.repository = with_board(&request.repository, &self.node.config.hostname);
        request
    }

    /// The leader and its operations, if it answers.
    async fn ask_leader(&self) -> Option<(NodeId, Vec<Operation>)> {
        if *self.node.state.borrow() != LocalNodeState::Active {
            return None;
        }
        let leader = self.node.wait_for_leader().await?;
        let operations = match self.cluster.manager().ok().filter(manager::Manager::leads) {
            Some(manager) => manager.merged().await.map(|cluster| cluster.operations()),
            None => {
                self.cluster
                    .peers()
                    .call(Target::Leader, calls::operations())
                    .await
            }
        };
        // An untrusted worker is refused, but its session proves that there is a leader.
        let operations = operations
            .ok()
            .or_else(|| self.cluster.is_worker().then(Vec::new))?;
        Some((leader.as_str().into(), operations))
    }

    async fn running_restore(&self) -> Option<OperationId> {
        let is_running = |one: &Operation| {
            matches!(one.spec, OperationSpec::RestoreCluster(_)) && !one.status.state.has_ended()
        };
        let (_, operations) = self.ask_leader().await?;
        operations.into_iter().find(is_running).map(|one| one.id)
    }

    async fn as_restoring_board(&self) -> RestoringBoard {
        let leader = self.ask_leader().await.map(|(leader, _)| leader);
        let state = *self.node.state.borrow();
        let store = self.cluster.manager().ok().map(|manager| manager.seen().view);
        let is_manager = state == LocalNodeState::Active && !self.cluster.is_worker();
        let is_starting = is_manager && store.is_none() && self.node.obstacle().is_none();
        let members = match leader {
            Some(_) => self.cluster.members().await.unwrap_or_default(),
            None => Vec::new(),
        };
        let is_member = !matches!(state, LocalNodeState::Inactive | LocalNodeState::Pending);
        let (identity, peers) = (self.node.identity.borrow(), self.node.peers.borrow());
        RestoringBoard {
            node: identity.node_id().into(),
            cluster: is_member.then(|| identity.cluster_id().to_owned()),
            announced: peers
                .iter()
                .map(|peer| peer.announcement.node.as_str().into())
                .collect(),
            store,
            leader,
            members,
            is_starting,
        }
    }

    /// Sets the folder aside, tells the other boards, and restarts. The slot keeps a second request out until then.
    async fn replace_store(
        &self,
        manager: NodeId,
        others: Vec<Node>,
        slot: OwnedMutexGuard<()>,
    ) -> Result<(), Error> {
        let state = self.node.config.state_dir.clone();
        let committed = run_blocking(move || {
            let folder = state.join(FOLDER);
            let name = set_aside::put_restored(&state, &folder).map_err(refused);
            let committed = name.and_then(|name| set_aside::request_restore(&state, &name).map_err(refused));
            committed.inspect_err(|_| drop(atomicfile::remove_folder(&folder)))
        });
        committed.await.map_err(Error::internal)??;

        // The rest must not depend on the client.
        let cluster = self.cluster.clone();
        tokio::spawn(async move {
            for node in &others {
                if let Err(error) = cluster
                    .peers()
                    .call(Target::Node(node), calls::rejoin(&manager))
                    .await
                {
                    tracing::warn!(board = node.description.hostname, %error, "a board was not told to join the restored cluster");
                }
            }
            tokio::time::sleep(ANSWER_TIME).await;
            restart(Some(slot)).await;
        });
        Ok(())
    }

    /// The folder contains the cluster's keys unencrypted.
    async fn remove_restored_folder(&self) {
        let folder = self.node.config.state_dir.join(FOLDER);
        let removed = run_blocking(move || atomicfile::remove_folder(&folder)).await;
        if !matches!(removed, Ok(Ok(()))) {
            tracing::warn!(?removed, "removing a restored copy of the cluster state failed");
        }
    }

    /// Decides on a request, with the notes for its user. The folder stays only for [`Prepared::Replace`].
    async fn prepare_cluster(
        &self,
        request: &RestoreClusterRequest,
        id: &OperationId,
        others: &[Node],
    ) -> Result<(Prepared, Vec<String>), Error> {
        let prepared = match Box::pin(self.read_cluster(request, id, others)).await {
            Ok(saved) => Box::pin(self.decide(request, saved, others)).await,
            Err(error) => Err(error),
        };
        if !matches!(prepared, Ok((Prepared::Replace(_), _))) {
            self.remove_restored_folder().await;
        }
        prepared
    }

    async fn decide(
        &self,
        request: &RestoreClusterRequest,
        saved: SavedCluster,
        others: &[Node],
    ) -> Result<(Prepared, Vec<String>), Error> {
        let board = self.as_restoring_board().await;
        let way = board.way(&saved.store, &saved.manager, request.start_over);
        let mut notes = Vec::from_iter(saved.warning);
        let prepared = match way.map_err(Error::Conflict)? {
            RecoveryWay::Replace => {
                notes.extend(board.warning(&saved.store));
                notes.extend(saved.recovery.offers());
                if saved.manager != board.node {
                    self.check_room(saved.recovery, others, &request.disks).await?;
                }
                Prepared::Replace(saved.manager)
            }
            RecoveryWay::Complete => {
                let live = self.cluster.manager()?.merged().await?;
                let spec = manager::complete_recovery(
                    &live.view,
                    &live.reports,
                    saved.input,
                    live.now,
                    &mut rand::rng(),
                );
                let spec = spec.map_err(Error::Conflict)?;
                notes.extend(
                    spec.rest
                        .iter()
                        .flat_map(|rest| [rest.summary(), rest.offers()].concat()),
                );
                Prepared::Complete(spec)
            }
            RecoveryWay::AskLeader(leader) => Prepared::AskLeader(leader),
        };
        Ok((prepared, notes))
    }

    /// Fills the folder with the saved store, corrected for this board.
    async fn read_cluster(
        &self,
        request: &RestoreClusterRequest,
        id: &OperationId,
        others: &[Node],
    ) -> Result<SavedCluster, Error> {
        let folder = self.node.config.state_dir.join(FOLDER);
        let repository = self
            .places
            .repository(&request.repository, &request.key, &request.access)
            .await?;
        let all: Vec<Snapshot> = run_quietly(&repository.job(Work::List))
            .await
            .map_err(Error::Invalid)?;
        let (saved, snapshots) = restore_intact(&repository, &all, request, &folder).await?;
        let opened: Value = run_quietly(&repository.job(Work::Create))
            .await
            .map_err(Error::Invalid)?;
        let board = self.node.config.hostname.clone();
        let names = others.iter().map(|node| node.description.hostname.clone());
        let spec = RestoreCluster {
            saved_at: saved.timestamp(),
            boards: names.chain([board.clone()]).collect(),
            disks: request.disks.clone(),
            ..RestoreCluster::default()
        };
        let mut input = RecoveryInput {
            operation: (id.clone(), spec),
            repository: opened["Id"].as_str().unwrap_or_default().to_owned(),
            without: request.without.clone(),
            snapshots,
            board,
            ..RecoveryInput::default()
        };
        let warning = (saved.id != request.snapshot).then(|| {
            let time = saved.timestamp().strftime("%Y-%m-%d %H:%M UTC");
            format!("The last backup of the cluster's settings can't be read: the one from {time} stands in.")
        });
        let share = self.places.share_of(&request.repository);
        let (place, node) = ((self.place_secret(request, &input), share), self.node.clone());
        let begun = run_blocking(move || {
            check_formats(&folder)?;
            input.images = atomicfile::read_json(&folder.join(IMAGES))?.unwrap_or_default();
            let (manager, recovery, store) = node::begin_restore(&node, &folder, input.clone(), place)?;
            anyhow::Ok(SavedCluster {
                manager,
                recovery,
                store,
                input,
                warning,
            })
        });
        begun.await.map_err(Error::internal)?.map_err(refused)
    }

    /// In the saved cluster, the disk was on a board that is lost, and the server may have had other credentials.
    fn place_secret(&self, request: &RestoreClusterRequest, input: &RecoveryInput) -> SecretSpec {
        let mut labels = model::Labels::new();
        place::REPOSITORY.set(&mut labels, Some(with_board(&request.repository, &input.board)));
        place::ID.set(&mut labels, Some(input.repository.clone()));
        // A manager that has survived knows of holds from after the backup.
        if let Ok(manager) = self.cluster.manager() {
            let held = manager.seen().view.place_status(BackupPlace::First).held.clone();
            PlaceStatus::edit_labels(&mut labels, |status| status.held = held);
        }
        place::secret(
            BackupPlace::First,
            labels,
            request.key.reveal(),
            request.access.reveal(),
        )
    }

    /// Refuses a restore whose volumes would not fit on the boards that are on.
    async fn check_room(
        &self,
        mut recovery: Recovery,
        others: &[Node],
        disks: &[String],
    ) -> Result<(), Error> {
        let own = self.volumes.on_disk(|volumes| Ok(volumes.room())).await?;
        let mut rooms = BTreeMap::from([(NodeId::from(self.node.id()), own)]);
        for node in others {
            rooms.insert(node.id.clone(), room_of(&self.cluster, node).await?);
        }
        let free = size_in_words(rooms.values().copied().fold(0, u64::saturating_add));
        recovery.volumes.retain(|volume| {
            !volume.is_twin && volume.disk.as_ref().is_none_or(|disk| !disks.contains(disk))
        });
        let left = manager::place_volumes(&mut recovery.volumes, rooms, &|_| None, |_, _, _| 0);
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
        // A restore that is typed here meanwhile would make a second manager of the same name.
        let slot = self.slot.try_acquire().ok();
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
                Ok(Ok(())) => restart(slot).await,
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

pub(super) async fn restore_files(
    repository: &Repository,
    saved: &Snapshot,
    folder: &Path,
) -> Result<(), Error> {
    let own = folder.to_owned();
    run_blocking(move || empty(&own))
        .await
        .map_err(Error::internal)??;
    let work = Work::Restore {
        snapshot: saved.id.clone(),
        path: CLUSTER_PATH.to_owned(),
        folder: folder.to_owned(),
        alone: false,
        staging: None,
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

pub(super) fn check_formats(folder: &Path) -> anyhow::Result<()> {
    match std::fs::read(folder.join(FORMATS)) {
        // Backups of earlier releases lack the file.
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        formats => check_copied(&formats?)
            .map_err(|error| error.context("the backup is from a newer release; nothing was restored")),
    }
}

/// A location that means the same on every board.
fn with_board(location: &str, board: &str) -> String {
    match Location::parse(location) {
        Ok(Location::Board { board: None, folder }) => format!("{board}:{}", folder.display()),
        _ => location.to_owned(),
    }
}

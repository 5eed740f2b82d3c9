//! Connects the board's data disks to its volumes, containers and conditions. The loops are separate, because a disk that hangs may block the one
//! that reads it. None of them polls on a board without data disks.

use crate::Backend;
use crate::access::data_disks::describe;
use appliance::conditions::Source;
use containers::Cluster as _;
use exec::local::ContainerList as _;
use fsutil::threads::run_blocking;
use futures::future::join_all;
use model::settings::backup::REPOSITORY;
use model::{
    Backoff, BackupPlace, Condition, ConditionKind, DataDisk, DiskAction, DiskState, LocalContainer,
    LocalState, Node,
};
use node::LocalNodeState;
use node::loop_inputs::Inputs;
use runtime::Held;
use server::peers::{Target, calls};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Between two searches for a missing disk on the other boards, and the timeout of each.
const SEARCH_INTERVAL: Duration = Duration::from_secs(10);
/// Between two questions about an unknown disk. The cluster may have no leader yet.
const RECOGNITION: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(60));

/// Tells the disks which cluster the board is in.
pub async fn follow_cluster(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        let is_member = *backend.node.state.borrow() == LocalNodeState::Active;
        let id = backend.node.identity.borrow().cluster_id().to_owned();
        backend.disks.set_cluster(if is_member { &id } else { "" });
        inputs.changed().await;
    }
}

/// Links the disks' volumes into the board's folder of volumes.
pub async fn link_volumes(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        let (volumes, disks) = (backend.runtime.volumes().clone(), backend.disks.clone());
        let linked = run_blocking(move || {
            (
                volumes.link_disks(runtime::has_ended),
                disks.has_any() || !volumes.on_disks().is_empty(),
            )
        });
        let (found, has_disks) = linked.await.unwrap_or_default();
        backend.disk_conflicts.send_replace(found);
        inputs.changed_or(has_disks.then_some(CHECK_INTERVAL)).await;
    }
}

/// Reports the disks' conditions.
pub async fn report(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        let disks = backend.disks.last_seen().await;
        let disks = describe(&backend.node, backend.runtime.volumes(), disks).await;
        let board = &backend.node.config.hostname;
        let conflict = |(disk, volume): &(String, String)| {
            let message = format!(
                "data disk {disk} has a volume {volume}, but this board has another volume of that name"
            );
            let folder = backend
                .node
                .config
                .state_dir
                .join(fsutil::data_disks::FOLDER)
                .join(disk)
                .join("volumes")
                .join(volume);
            Condition::new(ConditionKind::DiskConflict, message).advise(format!(
                "compare the disk's files in {}. To keep the board's volume, remove that folder; to use the disk's files, remove the other \
                 volume: docker volume rm {board}/{volume}",
                folder.display()
            ))
        };
        let mut conditions = disks::conditions(&disks);
        conditions.extend(backend.disk_conflicts.borrow().iter().take(10).map(conflict));
        backend.node.conditions.set(Source::Disks, conditions);
        inputs.changed().await;
    }
}

/// What containers can't use.
#[derive(Default)]
struct Lost {
    volumes: BTreeSet<String>,
    folders: Vec<PathBuf>,
}

impl Lost {
    /// What is on the disks that are closed, and on those that were `interrupted`. Blocks.
    fn find(volumes: &volumes::Volumes, state: &Path, interrupted: &BTreeSet<String>) -> Self {
        let mut lost = Self {
            volumes: volumes.hold_offline(),
            folders: Vec::new(),
        };
        let on_disks = volumes.on_disks().into_iter();
        lost.volumes.extend(
            on_disks
                .filter(|(_, disk)| interrupted.contains(disk))
                .map(|(name, _)| name),
        );
        let disks =
            fsutil::data_disks::all(state).filter(|disk| !disk.is_open || interrupted.contains(&disk.name));
        lost.folders
            .extend(disks.map(|disk| state.join(fsutil::data_disks::FOLDER).join(disk.name)));
        lost
    }

    fn is_used_by(&self, container: &LocalContainer) -> bool {
        container.mounts.iter().any(|mount| {
            self.volumes.contains(&mount.name)
                || self
                    .folders
                    .iter()
                    .any(|folder| Path::new(&mount.source).starts_with(folder))
        })
    }
}

async fn lost(backend: &Backend, interrupted: BTreeSet<String>) -> Lost {
    let (volumes, state) = (
        backend.runtime.volumes().clone(),
        backend.node.config.state_dir.clone(),
    );
    run_blocking(move || Lost::find(&volumes, &state, &interrupted))
        .await
        .unwrap_or_default()
}

/// Stops the containers of a disk that is closed, and starts them again when it is back. That needs no leader.
pub async fn hold_containers(backend: Arc<Backend>, mut inputs: Inputs) {
    let (mut held, mut interrupted) = (Vec::new(), BTreeSet::new());
    loop {
        interrupted.append(&mut backend.disks.take_interrupted());
        if !interrupted.is_empty()
            && hold(&backend, &lost(&backend, interrupted.clone()).await, &mut held).await
        {
            interrupted.clear();
        }
        if !held.is_empty() {
            let lost = lost(&backend, BTreeSet::new()).await;
            let free = held.extract_if(.., |(container, _)| !lost.is_used_by(container));
            join_all(free.map(|(_, held)| held.release(true)).collect::<Vec<_>>()).await;
        }
        inputs.changed().await;
    }
}

/// Stops the containers that use what is lost; false if that has to be tried again.
async fn hold(backend: &Backend, lost: &Lost, held: &mut Vec<(LocalContainer, Held)>) -> bool {
    let local = backend.runtime.local();
    let Ok(mut users) = local.containers().await else {
        return false;
    };
    users.retain(|one| matches!(one.state, LocalState::Running | LocalState::Paused) && lost.is_used_by(one));
    let stops = join_all(users.iter().map(|container| local.hold(container))).await;
    let mut is_complete = true;
    for (container, stopped) in users.into_iter().zip(stops) {
        match stopped {
            Ok(stopped) => held.push((container, stopped)),
            Err(error) => {
                tracing::info!(container = container.id, %error, "stopping a container of a missing disk failed, retrying");
                is_complete = false;
            }
        }
    }
    is_complete
}

/// Asks whether the cluster knows a data disk that this board has never used: the store has volumes or backups on the disk, or another
/// board misses it.
pub async fn recognize(backend: Arc<Backend>, mut inputs: Inputs) {
    let mut delay = RECOGNITION;
    loop {
        let disks = backend.disks.last_seen().await;
        if disks.iter().all(|disk| disk.state != DiskState::OtherCluster) {
            inputs.changed().await;
            delay.reset();
            continue;
        }
        let (volumes, places) = (
            backend.cluster.local_volumes().await,
            backup_locations(&backend).await,
        );
        let elsewhere = disks_elsewhere(&backend).await;
        backend
            .disks
            .set_known(disks::known_to_cluster(volumes, &places, elsewhere));
        inputs.changed_or(Some(delay.advance())).await;
    }
}

/// The locations of the places of backups. The leader tells them only to trusted boards.
async fn backup_locations(backend: &Backend) -> Vec<String> {
    let mut locations = Vec::new();
    for place in BackupPlace::ALL {
        let secret = match backend.cluster.manager() {
            Ok(manager) => manager.seen().view.backup_place(place).cloned(),
            Err(_) => backend
                .cluster
                .peers()
                .call(Target::Leader, calls::backup_place(place))
                .await
                .ok(),
        };
        locations.extend(secret.and_then(|secret| REPOSITORY.get(&secret.spec)));
    }
    locations
}

/// Forgets a missing disk once another board uses it.
pub async fn forget_moved(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        let mut missing = backend.disks.last_seen().await;
        missing.retain(|disk| disk.device.is_none());
        if missing.is_empty() {
            inputs.changed().await;
            continue;
        }
        sleep(SEARCH_INTERVAL).await;
        let elsewhere = disks_elsewhere(&backend).await;
        missing.retain(|disk| disks::has_moved(disk, &elsewhere));
        for disk in missing {
            if let Err(error) = backend.disks.act(disk.id(), DiskAction::Forget).await {
                tracing::debug!(%error, "forgetting a disk that is on another board failed, retrying");
            }
        }
    }
}

/// The disks of the trusted boards that answer.
async fn disks_elsewhere(backend: &Backend) -> Vec<DataDisk> {
    let peers = backend.cluster.peers();
    let answers = peers
        .call_all(Node::is_trusted, calls::disks(), SEARCH_INTERVAL)
        .await;
    answers
        .into_iter()
        .filter_map(|(_, disks)| disks.ok())
        .flatten()
        .collect()
}

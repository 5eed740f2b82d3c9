//! Connects the board's data disks to its volumes and conditions. The loops are separate, because a disk that hangs may block the one
//! that reads it. None of them polls on a board without data disks.

use crate::Backend;
use crate::access::data_disks::describe;
use appliance::conditions::Source;
use containers::Cluster as _;
use fsutil::threads::run_blocking;
use model::settings::backup::REPOSITORY;
use model::{Backoff, BackupPlace, Condition, ConditionKind, DataDisk, DiskAction, DiskState, Node};
use node::LocalNodeState;
use node::loop_inputs::Inputs;
use server::peers::{Target, calls};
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

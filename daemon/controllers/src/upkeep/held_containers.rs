//! Containers whose data disk is closed, or whose volume or folder lacks the data that the cluster expects.
//! Holding them needs no leader.

use crate::Backend;
use exec::local::ContainerList as _;
use fsutil::threads::run_blocking;
use futures::future::join_all;
use model::{LocalContainer, LocalState};
use node::loop_inputs::Inputs;
use runtime::Held;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

/// What containers can't use.
#[derive(Default)]
struct Lost {
    volumes: BTreeSet<String>,
    folders: Vec<PathBuf>,
}

impl Lost {
    /// What is on the disks that are closed or were `interrupted`, and the volumes with unexpected data. Blocks.
    fn find(volumes: &volumes::Volumes, state: &Path, interrupted: &BTreeSet<String>) -> Self {
        let mut lost = Self {
            volumes: volumes.hold_offline(),
            folders: Vec::new(),
        };
        for name in volumes.unexpected() {
            if name.starts_with('/') {
                lost.folders.push(name.into());
            } else {
                lost.volumes.insert(name);
            }
        }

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

/// Stops the containers, and starts them again when their data is back or the owner has accepted it.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let (mut held, mut interrupted) = (Vec::new(), BTreeSet::new());
    loop {
        interrupted.append(&mut backend.disks.take_interrupted());
        let has_unexpected = !backend.runtime.volumes().unexpected().is_empty();
        if (has_unexpected || !interrupted.is_empty())
            && hold(&backend, &lost(&backend, interrupted.clone()).await, &mut held).await
        {
            interrupted.clear();
        }
        if !held.is_empty() {
            let lost = lost(&backend, BTreeSet::new()).await;
            let free = held.extract_if(.., |(container, _)| !lost.is_used_by(container));
            join_all(free.map(|(_, held)| held.release(true)).collect::<Vec<_>>()).await;
        }

        // A container that had passed the check may have been starting during this pass.
        inputs
            .changed_or(has_unexpected.then_some(RECHECK_INTERVAL))
            .await;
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
                tracing::info!(container = container.id, %error, "stopping a container that lacks its data failed, retrying");
                is_complete = false;
            }
        }
    }
    is_complete
}

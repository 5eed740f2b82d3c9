//! Replicated volumes: the store has them, and the leader what their boards report.

use super::{ClusterAccess, NoManager};
use containers::volumes::ReplicatedVolumeState;
use manager::ClusterView;
use model::ReplicatedVolume;
use server::peers::{Target, calls};
use std::collections::BTreeSet;

/// All of them, as this manager knows them.
fn volumes_in(seen: &ClusterView) -> Vec<ReplicatedVolumeState> {
    let users = |volume: &ReplicatedVolume| {
        let services = seen.view.services();
        services
            .filter(|service| service.spec.task_template.mounts_volume(&volume.spec.name))
            .count()
    };
    let volumes = seen.clone().public().volumes().into_iter();
    let shown = volumes.map(|volume| ReplicatedVolumeState {
        users: users(&volume),
        reports: seen.volume_reports(&volume.id),
        missing_copy: seen.missing_copy(&volume),
        move_obstacle: seen.move_obstacle(&volume),
        volume,
    });
    shown.collect()
}

/// All replicated volumes: as the leader knows them, or without reports while there is no leader. A worker
/// that gets no answer from the leader knows only their names.
pub(super) async fn known(cluster: &ClusterAccess) -> Vec<ReplicatedVolumeState> {
    let own = cluster.manager().ok().map(|manager| manager.seen());
    let leads = cluster.manager().is_ok_and(|manager| manager.leads());
    if let Some(seen) = &own
        && (leads || seen.view.volumes().next().is_none())
    {
        return volumes_in(seen);
    }

    let peers = cluster.peers();
    match peers.call(Target::Leader, calls::replicated_volumes()).await {
        Ok(all) => all,
        Err(error) => {
            tracing::debug!(%error, "the leader does not tell of replicated volumes");
            let named = || {
                let names = locally_known_names(cluster).into_iter();
                names.map(ReplicatedVolumeState::named).collect()
            };
            own.as_ref().map_or_else(named, volumes_in)
        }
    }
}

/// The names that the leader has sent to this board, and those of the board's copies.
fn locally_known_names(cluster: &ClusterAccess) -> BTreeSet<String> {
    let mut names = cluster.node.session_state.borrow().volume_names.clone();
    names.extend(cluster.volumes.replicated_names());
    names
}

/// The names of all replicated volumes, confirmed by the leader; none while the leader does not answer.
pub(crate) async fn confirmed_names(cluster: &ClusterAccess) -> Option<BTreeSet<String>> {
    let manager = cluster.manager();
    let may_ask = match &manager {
        Err(NoManager::NotInSwarm) => false,
        Err(NoManager::Worker) => !cluster.is_untrusted().await,
        Ok(_) | Err(NoManager::NotOpen(_)) => true,
    };
    if !may_ask {
        return Some(locally_known_names(cluster));
    }

    let peers = cluster.peers();
    let all = match manager {
        Ok(manager) if manager.leads() => manager.merged().await.map(|seen| volumes_in(&seen)),
        _ => peers.call(Target::Leader, calls::replicated_volumes()).await,
    };

    match all {
        Ok(all) => Some(all.into_iter().map(|one| one.volume.spec.name).collect()),
        Err(error) => {
            tracing::debug!(%error, "the leader does not tell of replicated volumes, retrying");
            None
        }
    }
}

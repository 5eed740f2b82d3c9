//! Replicated volumes: the store has them, and the leader what their boards report.

use super::leader::NoManager;
use crate::Backend;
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

impl Backend {
    /// All replicated volumes: as the leader knows them, or without reports while there is no leader. A worker that the leader does not answer knows
    /// their names.
    pub(crate) async fn known_replicated_volumes(&self) -> Vec<ReplicatedVolumeState> {
        let own = self.manager().ok().map(|manager| manager.seen());
        let is_settled = |seen: &ClusterView| seen.view.volumes().next().is_none();
        let leads = self.manager().is_ok_and(|manager| manager.leads());
        if let Some(seen) = own.as_ref().filter(|seen| leads || is_settled(seen)) {
            return volumes_in(seen);
        }
        match self
            .peers()
            .call(Target::Leader, calls::replicated_volumes())
            .await
        {
            Ok(all) => all,
            Err(error) => {
                tracing::debug!(%error, "the leader does not tell of replicated volumes");
                let named = || {
                    let names = self.known_volume_names().into_iter();
                    names.map(ReplicatedVolumeState::named).collect()
                };
                own.as_ref().map_or_else(named, volumes_in)
            }
        }
    }

    /// Names of replicated volumes that this board knows without asking: those that the leader has told it, and those of its copies.
    fn known_volume_names(&self) -> BTreeSet<String> {
        let mut names = self.node.session_state.borrow().volume_names.clone();
        names.extend(self.runtime.volumes().replicated_names());
        names
    }

    /// Names of all of them, by the leader's word; none while it does not answer.
    pub(crate) async fn names_of_replicated_volumes(&self) -> Option<BTreeSet<String>> {
        let manager = self.manager();
        let may_ask = match &manager {
            Err(NoManager::NotInSwarm) => false,
            Err(NoManager::Worker) => !self.is_untrusted().await,
            Ok(_) | Err(NoManager::NotOpen(_)) => true,
        };
        if !may_ask {
            return Some(self.known_volume_names());
        }
        let all = match manager {
            Ok(manager) if manager.leads() => {
                let seen = manager.merged().await;
                seen.map(|seen| volumes_in(&seen))
            }
            _ => {
                self.peers()
                    .call(Target::Leader, calls::replicated_volumes())
                    .await
            }
        };
        match all {
            Ok(all) => Some(all.into_iter().map(|one| one.volume.spec.name).collect()),
            Err(error) => {
                tracing::debug!(%error, "the leader does not tell of replicated volumes, retrying");
                None
            }
        }
    }
}

//! The leader's input for the chooser of backups, which is `plan::restores`.

use crate::ClusterView;
use model::BackupPlace;
use state::Format;

pub use plan::restores::{
    ContainerMounts, Findings, Inquiry, ReportedVolume, RestoreInput, Unplanned, choose,
};

/// Collects the objects that the chooser reads. The input has secrets, but no plan repeats them.
pub fn input(cluster: &ClusterView) -> RestoreInput {
    let view = &cluster.view;
    let replicated = view.volumes().map(|volume| ReportedVolume {
        volume: (**volume).clone(),
        reports: cluster.volume_reports(&volume.id),
    });

    let mut places = BackupPlace::ALL.to_vec();
    places.retain(|place| view.backup_place(*place).is_some());

    RestoreInput {
        nodes: view.nodes().map(|node| cluster.node(node)).collect(),
        apps: cluster.apps(&|_| true),
        services: view.services().cloned().collect(),
        tasks: view.tasks().cloned().collect(),
        local_volumes: cluster.local_volumes(),
        replicated_volumes: replicated.collect(),
        operations: view.operations().cloned().collect(),
        places,
        held: view.place_status(BackupPlace::First).held.clone(),
        accepts_facts: view.manager_before(Format::Facts).is_none(),
    }
}

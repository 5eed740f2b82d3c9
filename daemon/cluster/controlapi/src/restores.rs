//! The leader's input for the chooser of backups, which is `plan::restores`.

use crate::ClusterView;
use model::{BackupPlace, Timestamp};
use state::{Format, View};
use std::collections::BTreeMap;

pub use plan::restores::{
    ContainerMounts, Findings, Inquiry, ReportedVolume, RestoreInput, Unplanned, choose, outlook, undo,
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
        installed: installed(view),
        set_aside: set_aside(cluster),
        accepts_facts: view.manager_before(Format::Facts).is_none(),
    }
}

/// See [`RestoreInput::installed`].
fn installed(view: &View) -> BTreeMap<String, Option<Timestamp>> {
    let mut all = BTreeMap::new();
    for config in view.configs() {
        if let Some((app, number)) = crate::versions::identity(&config.spec) {
            let since: &mut Option<Timestamp> = all.entry(app.to_owned()).or_default();
            *since = since.or((number == 1).then_some(config.meta.created_at));
        }
    }
    all
}

/// The files that the boards with a session have set aside.
pub fn set_aside(cluster: &ClusterView) -> Vec<undo::Part> {
    let mut all = Vec::new();
    for (node, inventory) in cluster.reports.inventories.iter() {
        all.extend(
            inventory
                .set_aside
                .iter()
                .map(|entry| (node.clone(), entry.clone())),
        );
    }
    all
}

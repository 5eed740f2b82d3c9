//! A store that comes back from a backup on a new card (`bramble restore --cluster`). It is corrected before any task is placed by it.

use crate::Reports;
use crate::draft::{Draft, Planner};
use model::{Contents, LocalVolume, NodeId, Timestamp, VolumeBackup, backup_secret};
use rand::Rng;
use state::{Transaction, View};
use std::collections::BTreeMap;

/// The local volumes of a saved store. A store of an earlier release has none, so they follow from its tasks and nodes.
pub fn saved_volumes(view: &View, now: Timestamp, rng: &mut impl Rng) -> Vec<LocalVolume> {
    let reports = Reports::default();
    let mut draft = Draft::new(view, &reports, now, rng);
    draft.turn_of(Planner::Volumes);
    super::apply(&mut draft);
    draft.local_volumes().map(|volume| (**volume).clone()).collect()
}

/// Makes the `restored` files on the node `me` the volumes. Services of all other volumes wait, as those are on lost boards or cards.
pub fn after_fire(
    view: &View,
    me: &NodeId,
    restored: &BTreeMap<String, VolumeBackup>,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Transaction {
    let mut changes = Transaction::new();
    let Some(mut node) = view.node(me).map(|node| (**node).clone()) else {
        return changes;
    };
    for mut volume in saved_volumes(view, now, rng)
        .into_iter()
        .filter(|volume| !volume.is_folder())
    {
        match restored.get(&volume.name) {
            Some(backup) => take_restored(&mut volume, (me, &node.description.hostname), backup, now),
            None => {
                let mut own = volume
                    .copies
                    .iter_mut()
                    .filter(|copy| copy.node == *me && copy.has_data());
                own.next()
                    .into_iter()
                    .for_each(|copy| copy.contents = Contents::Missing);
            }
        }
        match view.local_volume(&volume.name) {
            Some(_) => changes.update(volume),
            None => changes.create(volume),
        };
    }
    // It lists the volumes of the lost card.
    node.description.volumes = None;
    changes.update(node);
    if let Some(mut cluster) = view.cluster().map(|cluster| (**cluster).clone())
        && let Some(keys) = &mut cluster.keys
    {
        keys.restore_id = Some(rng.next_u64());
        changes.update(cluster);
    }
    // Among them is the backup that saved this store.
    for operation in view.operations() {
        changes.remove((**operation).clone());
    }
    if let Some(mut secret) = view
        .secrets()
        .find(|secret| secret.spec.name == backup_secret::NAME)
        .map(|secret| (**secret).clone())
    {
        secret
            .spec
            .labels
            .get_or_insert_default()
            .remove(backup_secret::UNFINISHED);
        changes.update(secret);
    }
    changes
}

fn take_restored(
    volume: &mut LocalVolume,
    (me, board): (&NodeId, &str),
    backup: &VolumeBackup,
    now: Timestamp,
) {
    let primary = volume.primary().map(|copy| copy.node.clone());
    // The users of a twin that was on this board must not take the primary's files for theirs. They wait as for a node that was removed.
    let is_twin = |node: &NodeId| node == me && primary.as_ref() != Some(me);
    if let Some(twin) = volume
        .copies
        .iter_mut()
        .find(|copy| is_twin(&copy.node) && copy.has_data())
    {
        twin.node = format!("{me}-before").into();
        volume.copies.sort_by(|one, other| one.node.cmp(&other.node));
    }
    volume.chosen.clone_from(&primary);
    volume.restore(primary.as_ref(), (me, board), now);
    volume.last_backup = Some(backup.clone());
}

//! The cluster for a backup: a manager's membership as [`crate::statedir::set_aside`] has it, with a store from which it can go on as
//! the only manager. Its keys are not locked, since backups are encrypted.

use crate::lock;
use crate::node::Node;
use crate::quorum::Seal;
use crate::statedir::{formats, membership, set_aside};
use anyhow::Context as _;
use model::{LocalVolume, NodeId, Timestamp, VolumeBackup, backup_secret};
use state::{Transaction, View};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// Writes it into an empty folder. Blocks.
///
/// # Errors
/// If this node is no manager, or the disk can't be written.
pub fn write_cluster_copy(node: &Node, to: &Path) -> anyhow::Result<()> {
    let manager = node
        .manager
        .borrow()
        .clone()
        .context("this board is not a manager")?;
    let identity = node.identity.borrow().clone();
    let me = NodeId::from(identity.node_id());
    let view = manager.store().view();
    let address = view.node(&me).and_then(|node| node.membership.address);
    let address = address.context("the cluster does not know this manager's address")?;
    identity.save(to, None)?;
    let seal = pki::Sealer::load_or_create(&lock::seal_file(to), None)?;
    let (seal, store) = (Arc::new(Seal(seal)), to.join("raft"));
    store::write_copy(&store, seal.clone(), &view)?;
    let member = store::force_new_cluster(&store, seal, |view| {
        manager::force_new_cluster(view, &me, address, node.clock.now())
    })?;
    let mut saved = node.membership.borrow().clone();
    saved.raft_id = Some(member.id);
    saved.lost = None;
    saved.managers = vec![(me.to_string(), address)];
    membership::write(to, &saved)?;
    formats::write_copied(to)?;
    set_aside::write_copied(&node.board.state, to, Timestamp::now())
}

/// The local volumes of a copy that was restored into `folder`. Blocks.
///
/// # Errors
/// If its store can't be read.
pub fn volumes_of_cluster_copy(folder: &Path) -> anyhow::Result<Vec<LocalVolume>> {
    let mut volumes = Vec::new();
    edit_copy(folder, |view, _| {
        volumes = manager::saved_volumes(view, Timestamp::now(), &mut rand::rng());
        Transaction::new()
    })?;
    Ok(volumes)
}

/// Notes in such a copy that this board has the `restored` volumes, and no others. Blocks.
///
/// # Errors
/// If its store can't be written.
pub fn note_restored_volumes(folder: &Path, restored: &BTreeMap<String, VolumeBackup>) -> anyhow::Result<()> {
    edit_copy(folder, |view, me| {
        manager::after_fire(view, me, restored, Timestamp::now(), &mut rand::rng())
    })
}

/// Has the backups of such a copy go to this place. Blocks.
///
/// # Errors
/// If its store can't be written.
pub fn note_backup_place(folder: &Path, place: &str) -> anyhow::Result<()> {
    edit_copy(folder, |view, _| {
        let mut changes = Transaction::new();
        if let Some(secret) = view
            .secrets()
            .find(|secret| secret.spec.name == backup_secret::NAME)
        {
            let mut secret = (**secret).clone();
            let labels = secret.spec.labels.get_or_insert_default();
            labels.insert(backup_secret::REPOSITORY.to_owned(), place.to_owned());
            changes.update(secret);
        }
        changes
    })
}

fn edit_copy(folder: &Path, edit: impl FnOnce(&View, &NodeId) -> Transaction) -> anyhow::Result<()> {
    let seal = Arc::new(Seal(pki::Sealer::load_or_create(&lock::seal_file(folder), None)?));
    let edited = store::force_new_cluster(&folder.join("raft"), seal, |view| {
        // A copy has one manager.
        let (node, id) = view
            .nodes()
            .find_map(|node| Some((node, node.membership.raft_id?)))?;
        let address = node.membership.address?.to_string();
        Some((
            store::Member {
                id,
                node: node.id.clone(),
                address,
            },
            edit(view, &node.id),
        ))
    });
    edited.map(drop).context("writing the cluster's backup")
}

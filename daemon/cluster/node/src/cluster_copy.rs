//! The cluster for a backup: a manager's membership as [`crate::statedir::set_aside`] has it, with a store from which it can go on as
//! the only manager. Its keys are not locked, since backups are encrypted.

use crate::lock;
use crate::node::Node;
use crate::quorum::Seal;
use crate::statedir::join_key::KeptJoinKey;
use crate::statedir::membership::SavedMembership;
use crate::statedir::{formats, membership, set_aside};
use anyhow::Context as _;
use management::Recovery;
use manager::RecoveryInput;
use model::{NodeId, SecretId, SecretSpec, Share, Timestamp};
use state::{Transaction, View};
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

/// Makes a copy that was restored into `folder` begin with the restore of its cluster on this board, and returns the saved manager, what
/// the restore has to do, and the store as it was saved.
/// `place`: where its backups go from then on, with the share that has that place. Blocks.
///
/// # Errors
/// If its store can't be read or written.
pub fn begin_restore(
    node: &Node,
    folder: &Path,
    mut input: RecoveryInput,
    place: (SecretSpec, Option<Share>),
) -> anyhow::Result<(NodeId, Recovery, View)> {
    let (now, mut recovery, mut saved) = (Timestamp::now(), None, View::default());
    edit_copy(folder, |view, me| {
        (input.me, input.is_same_card) = (me.clone(), me.as_str() == node.id());
        saved = view.clone();
        let changes = manager::prepare_recovery(view, &input, now, &mut rand::rng())?;
        let restored = view.apply(view.index() + 1, &changes).ok()?;
        recovery.clone_from(&restored.operation(&input.operation.0)?.status.recovery);
        Some(changes)
    })?;
    let id = SecretId::generate(&mut rand::rng());
    edit_copy(folder, |view, _| {
        manager::backup_places::set_restored(view, id.as_str(), place, now).ok()
    })?;
    adopt_card(node, folder)?;
    Ok((input.me, *recovery.unwrap_or_default(), saved))
}

/// The store of a restored copy, which is of no use for a restore afterwards.
///
/// # Errors
/// If the store can't be read.
pub fn read_cluster_copy(folder: &Path) -> anyhow::Result<View> {
    let mut saved = View::default();
    edit_copy(folder, |view, _| {
        saved = view.clone();
        Some(Transaction::new())
    })?;
    Ok(saved)
}

/// Gives the cluster the name and the join key of the new cards, so that their boards can join. A key that was replaced stays invalid.
fn adopt_card(node: &Node, folder: &Path) -> anyhow::Result<()> {
    let own = node.membership.borrow().clone();
    let key = KeptJoinKey::load(&node.config.state_dir)?.and_then(|saved| saved.key_of(&own.cluster));
    let Some(key) = key.filter(|_| own.by_card()) else {
        return Ok(());
    };
    edit_copy(folder, |view, _| {
        let (mut cluster, mut changes) = ((**view.cluster()?).clone(), Transaction::new());
        let keys = cluster.keys.as_mut()?;
        if keys.replaced_join_keys.iter().all(|replaced| replaced.key != key) {
            keys.join_key = Some(key);
        }
        cluster.spec.name = Some(own.cluster.clone());
        changes.update(cluster);
        Some(changes)
    })?;
    let saved = atomicfile::read_json::<SavedMembership>(&folder.join(membership::FILE))?;
    let saved = saved.context("the backup contains no cluster")?;
    membership::write(
        folder,
        &SavedMembership {
            cluster: own.cluster,
            ..saved
        },
    )
}

fn edit_copy(folder: &Path, edit: impl FnOnce(&View, &NodeId) -> Option<Transaction>) -> anyhow::Result<()> {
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
            edit(view, &node.id)?,
        ))
    });
    edited.map(drop).context("writing the cluster's backup")
}

//! A store that comes back from a backup on a new card. It is corrected before any task is placed by it.
//!
//! The new board runs as the saved manager's node, but has none of its files. A new node, which never connects, takes over all that the
//! saved manager had, so the restore treats all old boards alike.

use super::inventory;
use crate::draft::{Draft, Planner};
use crate::{Reports, board_constraints, local_volumes};
use management::{App, OldBoard, Operation, OperationSpec, RestoreCluster};
use model::{
    BackupPlace, ImageName, LocalVolume, Membership, Meta, Node, NodeId, NodeRole, NodeSpec, OperationId,
    Protocol, Snapshot, TaskState, Timestamp,
};
use rand::Rng;
use state::{Transaction, View};

/// What a restore knows beside the saved store.
#[derive(Clone, Debug, Default)]
pub struct RecoveryInput {
    /// The operation to begin with, and its ID.
    pub operation: (OperationId, RestoreCluster),
    /// The saved manager, as which this board continues.
    pub me: NodeId,
    /// This board's host name.
    pub board: String,
    /// True if this board is that node already, and still has its containers and folders.
    pub is_same_card: bool,
    /// The ID of the repository.
    pub repository: String,
    /// The cluster's snapshots up to the chosen state, the oldest first.
    pub snapshots: Vec<Snapshot>,
    /// The names that users had given to images.
    pub images: Vec<ImageName>,
    /// The volumes to skip.
    pub without: Vec<String>,
}

/// The changes that make a saved store begin with its restore; none if it lacks the saved manager.
pub fn prepare_recovery(
    saved: &View,
    input: &RecoveryInput,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Option<Transaction> {
    let reports = Reports::default();
    let (old_manager, restore_id) = (NodeId::generate(rng), rng.next_u64());
    let mut draft = Draft::new(saved, &reports, now, rng);
    // A store of an earlier release has no local volumes: they follow from its tasks and nodes.
    draft.turn_of(Planner::Volumes);
    local_volumes::apply(&mut draft);
    let old_id = |node: &NodeId| {
        if *node == input.me {
            old_manager.clone()
        } else {
            node.clone()
        }
    };
    let inventory::Inventory {
        mut recovery,
        volumes,
        services,
    } = inventory::take(&draft, input);
    recovery
        .volumes
        .iter_mut()
        .for_each(|volume| volume.from = old_id(&volume.from));
    recovery.boards = saved
        .nodes()
        .map(|node| old_board(node, old_id(&node.id)))
        .collect();

    let mut changes = Transaction::new();
    split_manager(saved.node(&input.me)?, &old_manager, input, now, &mut changes);
    for mut volume in volumes {
        // The boards may have replaced their data many times since this store was saved.
        volume.copies.iter_mut().for_each(model::LocalCopy::forget_mark);
        if !(input.is_same_card && volume.is_folder()) {
            move_copies(&mut volume, &old_id);
        }
        match saved.local_volume(&volume.name) {
            Some(_) => changes.update(volume),
            None => changes.create(volume),
        };
    }
    for record in saved.mark_records() {
        changes.remove((**record).clone());
    }
    move_objects(saved, input, &old_manager, services, &mut changes);
    for name in &recovery.apps {
        let mut app: App = draft.app(name);
        app.spec.is_stopped = true;
        match saved.app(name) {
            Some(_) => changes.update(app),
            None => changes.create(app),
        };
    }
    let mut cluster = (**saved.cluster()?).clone();
    cluster.keys.as_mut()?.restore_id = Some(restore_id);
    changes.update(cluster);
    // This board has taken the old manager's node, and must not get another board's fixed address with it.
    if let Some(stored) = saved.all_board_settings().next().filter(|_| !input.is_same_card) {
        let mut settings = (**stored).clone();
        if let Some(own) = settings.exceptions.remove(&input.me) {
            settings.exceptions.insert(old_manager.clone(), own);
            changes.update(settings);
        }
    }
    // Among them is the backup that saved this store.
    for operation in saved.operations() {
        changes.remove((**operation).clone());
    }
    for place in BackupPlace::ALL {
        if let Some(secret) = saved.backup_place(place) {
            let mut status = saved.place_status(place).into_owned();
            status.is_unfinished = false;
            changes
                .changes
                .extend(saved.update_place(secret.clone(), status, false).changes);
        }
    }
    let (id, spec) = input.operation.clone();
    let mut operation = Operation::new(
        id,
        OperationSpec::RestoreCluster(spec),
        "restore the cluster".to_owned(),
        now,
    );
    operation.status.recovery = Some(Box::new(recovery));
    let time = input.operation.1.saved_at.strftime("%Y-%m-%d %H:%M:%S UTC");
    operation
        .status
        .notes
        .push(format!("The cluster is restored as it was at {time}."));
    changes.create(operation);
    Some(changes)
}

pub(super) fn old_board(node: &Node, id: NodeId) -> OldBoard {
    let mut labels = node.spec.labels.clone();
    labels.remove(model::UPDATING);
    OldBoard {
        node: id,
        name: node.description.hostname.clone(),
        labels,
        ..OldBoard::default()
    }
}

fn split_manager(
    saved: &Node,
    old_id: &NodeId,
    input: &RecoveryInput,
    now: Timestamp,
    changes: &mut Transaction,
) {
    let mut old = Node {
        id: old_id.clone(),
        places: Default::default(),
        membership: Membership {
            by_join_key: saved.membership.by_join_key,
            ..Membership::default()
        },
        ..saved.clone()
    };
    (old.spec.role, old.membership.role, old.spec.name) = (NodeRole::Worker, NodeRole::Worker, None);
    let mut me = Node {
        meta: Meta {
            created_at: now,
            updated_at: now,
            ..saved.meta
        },
        spec: NodeSpec {
            role: NodeRole::Manager,
            ..NodeSpec::default()
        },
        ..saved.clone()
    };
    me.description.hostname.clone_from(&input.board);
    (me.description.volumes, me.description.protocol) = (None, Some(Protocol::CURRENT));
    changes.create(old).update(me);
}

fn move_copies(volume: &mut LocalVolume, old_id: &dyn Fn(&NodeId) -> NodeId) {
    volume.chosen = volume.chosen.as_ref().map(old_id);
    volume
        .copies
        .iter_mut()
        .for_each(|copy| copy.node = old_id(&copy.node));
    volume.copies.sort_by(|one, other| one.node.cmp(&other.node));
}

/// Hands the saved manager's tasks, constraints and replicas to the node that stands for its board. `services`: as the restore needs them.
fn move_objects(
    saved: &View,
    input: &RecoveryInput,
    old_id: &NodeId,
    services: Vec<model::Service>,
    changes: &mut Transaction,
) {
    let stays = |is_standalone: bool| is_standalone && input.is_same_card;
    for stored in saved.tasks().filter(|task| !stays(task.is_standalone())) {
        let mut task = (**stored).clone();
        if task.node_id.as_ref() == Some(&input.me) {
            task.node_id = Some(old_id.clone());
        }
        // Its log is lost, so it is of no use as history. A job's tasks say whether the job is done.
        if !task.is_standalone() && !task.is_job() {
            task.desired_state = TaskState::Remove;
        }
        if task != **stored {
            changes.update(task);
        }
    }
    let old = Node {
        id: old_id.clone(),
        ..Node::default()
    };
    for mut service in services {
        if !stays(service.standalone.is_some()) {
            board_constraints::retarget(
                &mut service.spec.task_template.placement,
                &|board| board == input.me.as_str(),
                Some(&old),
            );
        }
        if saved
            .service(&service.id)
            .is_some_and(|stored| **stored != service)
        {
            changes.update(service);
        }
    }
    // A board that still has its replicas can go on with them.
    for volume in saved
        .volumes()
        .filter(|volume| !input.is_same_card && volume.copy_on(&input.me).is_some())
    {
        let mut volume = (**volume).clone();
        let nodes = volume
            .copies
            .iter_mut()
            .map(|copy| &mut copy.node)
            .chain(&mut volume.writer)
            .chain(&mut volume.closing);
        nodes
            .filter(|node| **node == input.me)
            .for_each(|node| node.clone_from(old_id));
        changes.update(volume);
    }
}

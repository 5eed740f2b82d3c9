//! A restore on a board that is in the saved cluster already. A running cluster keeps its store and its boards, and only gets what it lacks.

use super::inventory;
use super::store::{RecoveryInput, old_board};
use crate::Reports;
use crate::apps::data::is_gone;
use crate::draft::Draft;
use crate::operations::{backups, check_release};
use management::{Operation, Recovery, RestoreCluster};
use model::settings::backup::ID;
use model::{BackupPlace, Node, NodeId, NodeState, Notice, Timestamp, first_names};
use rand::Rng;
use state::View;

/// The board that is asked to restore a cluster.
#[derive(Clone, Debug, Default)]
pub struct RestoringBoard {
    /// Its node.
    pub node: NodeId,
    /// The ID of its cluster; none if it is in no cluster.
    pub cluster: Option<String>,
    /// Its store, if it is a manager.
    pub store: Option<View>,
    /// True while it opens its store, which may be the restored one.
    pub is_starting: bool,
    /// The leader of its cluster, if one answers.
    pub leader: Option<NodeId>,
    /// The nodes of its cluster.
    pub members: Vec<Node>,
    /// The nodes that other boards announce on its network.
    pub announced: Vec<NodeId>,
}

/// What a request for a cluster's restore leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecoveryWay {
    /// The saved store replaces the board's.
    Replace,
    /// The running cluster gets what it lacks.
    Complete,
    /// This leader decides.
    AskLeader(Box<Node>),
}

impl RestoringBoard {
    /// Chooses the way. `manager`: the node that saved the store. `start_over`: the user wants the saved store in any case.
    ///
    /// # Errors
    /// The reason why the restore would harm a cluster, for the user.
    pub fn way(&self, saved: &View, manager: &NodeId, start_over: bool) -> Result<RecoveryWay, String> {
        let Some(cluster) = &self.cluster else {
            return match self.announced.contains(manager) && !start_over {
                true => Err("the saved cluster is running on another board, and this board is not in it yet: wait until it has joined, or \
                             type the command on that board. Nothing was changed"
                    .to_owned()),
                false => Ok(RecoveryWay::Replace),
            };
        };
        if saved.cluster().is_none_or(|saved| saved.id.as_str() != cluster) {
            return Ok(RecoveryWay::Replace);
        }
        if self.is_starting {
            return Err("this board is just starting in the saved cluster: try again in a minute. Nothing was changed".to_owned());
        }
        let own_restore = self.store.as_ref().and_then(last_restore);
        let Some(leader) = &self.leader else {
            let is_later = saved.node(&self.node).is_none()
                || own_restore.is_some() && own_restore != last_restore(saved);
            return match is_later && !start_over {
                true => Err("this board is in the saved cluster, which was restored or has grown since that backup, and has no leader now: \
                             switch on the other boards. If they are lost, see bramble takeover, or add --start-over. Nothing was changed"
                    .to_owned()),
                false => Ok(RecoveryWay::Replace),
            };
        };
        if *leader != self.node {
            // The leader of an earlier release would replace its store.
            let can_decide = |node: &&Node| node.id == *leader && node.is_compatible();
            let leader = self.members.iter().find(can_decide).ok_or(
                "this board is in the saved cluster, which is running: update its boards (bramble update), and type the command on a \
                 manager. Nothing was changed",
            )?;
            return Ok(RecoveryWay::AskLeader(Box::new(leader.clone())));
        }
        match (self.check_boards_stay(saved, manager), start_over) {
            (Ok(()), _) if start_over || !self.store.as_ref().is_some_and(was_restored) => {
                Ok(RecoveryWay::Replace)
            }
            (Err(reason), true) => Err(reason),
            _ => Ok(RecoveryWay::Complete),
        }
    }

    /// Tells the user of a running cluster that the saved store replaces its own.
    pub fn warning(&self, saved: &View) -> Option<String> {
        let is_same = saved.cluster().map(|saved| saved.id.as_str()) == self.cluster.as_deref();
        (is_same && self.leader.is_some()).then(|| {
            "This cluster is running: its apps and settings go back to those of the backup.".to_owned()
        })
    }

    /// Checks that the saved store would throw out no board that is on.
    fn check_boards_stay(&self, saved: &View, manager: &NodeId) -> Result<(), String> {
        let is_stranger = |node: &&Node| match node.id == self.node {
            true => node.id != *manager,
            false => node.status.state != NodeState::Down && saved.node(&node.id).is_none(),
        };
        let strangers = self.members.iter().filter(is_stranger);
        let names = Vec::from_iter(strangers.map(|node| node.description.hostname.clone()));
        match names.is_empty() {
            true => Ok(()),
            false => Err(format!(
                "that backup can't replace the running cluster, as these boards would lose their place in it: {}. To start over, write \
                 new cards. Nothing was changed",
                first_names(&names)
            )),
        }
    }
}

fn last_restore(view: &View) -> Option<u64> {
    view.cluster_keys()?.restore_id
}

fn was_restored(view: &View) -> bool {
    last_restore(view).is_some() || view.operations().any(|one| one.status.recovery.is_some())
}

/// The operation that brings back what a running cluster lacks.
///
/// # Errors
/// If the repository is none of the cluster's places.
pub fn complete_recovery(
    view: &View,
    reports: &Reports,
    mut input: RecoveryInput,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<RestoreCluster, String> {
    let draft = &Draft::new(view, reports, now, rng);
    let has_repository = |place: &BackupPlace| {
        let id = draft.backup_setting(*place, ID);
        draft.backup_secret(*place).is_some() && id.is_none_or(|id| id == input.repository)
    };
    let place = BackupPlace::ALL.into_iter().find(has_repository).ok_or(
        "this cluster is running, and its backups go to another place: add this one with bramble backup init --second PLACE. Nothing was changed",
    )?;
    input.operation.1.place = place;
    let mut rest = left_by_earlier_restores(draft);
    if !was_restored(view) {
        // The leader has survived the disaster, and the user has just said that the silent boards have not.
        let lost = draft.nodes().filter(|node| is_gone(draft, &node.id));
        rest.boards
            .extend(lost.map(|node| old_board(node, node.id.clone())));
    }
    inventory::add_missing(draft, &input, &mut rest);
    let is_old = |node: &NodeId| rest.boards.iter().any(|old| old.node == *node);
    let off = draft
        .nodes()
        .filter(|node| is_gone(draft, &node.id) && !is_old(&node.id));
    let off = Vec::from_iter(off.map(|node| node.description.hostname.clone()));
    rest.missing.extend((!off.is_empty()).then(|| {
        format!(
            "the data of boards that are off ({}): switch them on, or see bramble app continue if they are lost",
            first_names(&off)
        )
    }));
    Ok(RestoreCluster {
        saved_at: input.operation.1.saved_at,
        place,
        rest: Some(Box::new(rest)),
        ..RestoreCluster::default()
    })
}

/// The old boards, images and containers that restores have left when they failed or were cancelled.
fn left_by_earlier_restores(draft: &Draft<'_>) -> Recovery {
    let mut rest = Recovery::default();
    for earlier in draft.operations().filter_map(|one| one.status.recovery.as_ref()) {
        let boards = earlier
            .boards
            .iter()
            .filter(|old| draft.node(&old.node).is_some());
        rest.boards.extend(boards.cloned());
        let images = earlier.images.iter().chain(&earlier.failed_images);
        let images = images.filter(|image| draft.image_name(&image.name).is_none());
        rest.images.extend(images.cloned());
        let containers = earlier.containers.iter();
        let containers = containers.filter(|(_, id)| draft.service(id).is_some());
        rest.containers.extend(containers.cloned());
    }
    rest
}

/// Returns the title.
pub(in crate::operations) fn check(draft: &Draft<'_>, spec: &RestoreCluster) -> Result<Notice, String> {
    if spec.rest.is_none() {
        return Err("a cluster is restored by bramble restore --cluster".to_owned());
    }
    check_release(draft)?;
    backups::check_set_up(draft, spec.place)?;
    Ok("restore what the cluster lacks".into())
}

/// Takes the rest over from the earlier restores.
pub(super) fn begin(draft: &mut Draft<'_>, operation: &mut Operation, rest: &Recovery) {
    let earlier = draft.operations().filter(|one| one.status.recovery.is_some());
    for mut earlier in Vec::from_iter(earlier.map(|one| Operation::clone(one))) {
        let left = earlier.status.recovery.get_or_insert_default();
        left.boards
            .retain(|old| rest.boards.iter().all(|taken| taken.node != old.node));
        (left.images, left.failed_images, left.containers) = Default::default();
        draft.set_operation(earlier);
    }
    operation.status.notes.extend(rest.summary());
}

//! Messages to a node, for as long as its session lasts: its assignments and role, the managers, and heartbeats. It gets orders once it is
//! confirmed that this manager leads.

use super::assignments::{self, AssignmentChanges, Connections, SentAssignments};
use super::confirmation::Confirmation;
use super::sessions::{Out, QUEUE};
use super::{assignment_messages, file_contents, network_sync, volumes};
use crate::reported_state::heartbeat_period;
use crate::{Manager, ManagerContext};
use controlapi::image_names::{self, Access};
use model::{Hidden, ImageName, Node, NodeId, TaskId, TaskState, VolumeAssignment};
use rpc::proto::{self, FromLeader, from_leader};
use state::{Kind as _, Table, View};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior};
use tonic::Status;

/// For the confirmation, before a node gets what it needs without orders.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);

/// Sends what changes for a node. `known`: the desired states that it has from an earlier session; `set_back`: the number in Raft whose
/// store it has to give up. Ends when the node is removed, or nobody listens.
pub(super) async fn run(
    manager: &Manager,
    node: &NodeId,
    (known, set_back): (BTreeMap<TaskId, TaskState>, Option<u64>),
    out: &Out,
    confirmed: Confirmation<'_>,
) -> Status {
    let inner = &manager.inner;
    let (mut views, mut raft) = (inner.store.watch(), inner.store.status());
    let (mut network_states, mut reports) = (inner.network_states.changes(), inner.reported.changes());
    let reaches = |task: &TaskId| {
        inner
            .network_states
            .reaches(task, &inner.reported.unreachable(), Instant::now())
    };
    let mut state = SentState {
        is_confirmed: tokio::time::timeout(CONFIRM_TIMEOUT, confirmed.clone())
            .await
            .is_ok(),
        ..SentState::default()
    };
    let (mut assigned, mut number) = (SentAssignments::before(known), 0);
    loop {
        let view = views.borrow_and_update().clone();
        raft.mark_unchanged();
        network_states.mark_unchanged();
        reports.mark_unchanged();
        let Some(known) = view.node(node) else {
            return Status::not_found("this node was removed from the cluster");
        };
        for message in state.update(manager, &view, known, set_back) {
            if let Err(status) = send(out, message).await {
                return status;
            }
        }
        let mut look_again = None;
        if state.is_confirmed {
            let connections = Connections {
                reaches: &reaches,
                now: Instant::now(),
            };
            let changes = assignments::changes(&view, node, &mut assigned, &connections);
            if let Err(status) = assign(&view, &changes, &mut number, out).await {
                return status;
            }
            look_again = changes.look_again;
        }
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return Status::unavailable("the store is closed") },
            () = confirmed.clone(), if !state.is_confirmed => state.is_confirmed = true,
            changed = raft.changed() => if changed.is_err() { return Status::unavailable("the store is closed") },
            // Only of interest while the end of a task waits for it.
            _ = network_states.changed(), if look_again.is_some() => {}
            _ = reports.changed(), if look_again.is_some() => {}
            () = network_sync::until(look_again) => {}
        }
    }
}

/// Sends assignments after the one of this number, the files that they need first. Each message is made when the one before has
/// left: together they may be more than there is memory.
async fn assign(view: &View, changes: &AssignmentChanges, number: &mut u64, out: &Out) -> Result<(), Status> {
    for key in &changes.files {
        all_left(out).await?;
        let file = file_contents::message(view, key);
        send(out, from_leader::Message::File(file)).await?;
    }
    if *number > 0 && changes.is_empty() {
        return Ok(());
    }
    for assignment in assignment_messages::assignments(changes, *number) {
        *number = assignment.number;
        all_left(out).await?;
        send(out, from_leader::Message::Assign(assignment)).await?;
    }
    Ok(())
}

/// Waits until all messages to the node have left.
async fn all_left(out: &Out) -> Result<(), Status> {
    let room = out.reserve_many(QUEUE).await;
    room.map(drop).map_err(|_| Status::cancelled("gone"))
}

pub(super) async fn send(out: &Out, message: from_leader::Message) -> Result<(), Status> {
    let message = Some(message);
    let sent = out.send(Ok(FromLeader { message })).await;
    sent.map_err(|_| Status::cancelled("gone"))
}

/// Sends the leader's heartbeats, which also say how far the node's clock is ahead of the others.
pub(super) async fn heartbeats(inner: &ManagerContext, node: &NodeId, out: &Out) -> Status {
    let mut ticks = tokio::time::interval(rpc::HEARTBEAT);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let ahead_ms = inner.reported.ahead_ms(node);
        let heartbeat = from_leader::Message::LeaderHeartbeat(proto::LeaderHeartbeat { ahead_ms });
        if let Err(status) = send(out, heartbeat).await {
            return status;
        }
    }
}

/// The state that a node was sent, beside its assignments.
#[derive(Default)]
struct SentState {
    heartbeat_period: Option<Duration>,
    trust: Option<proto::Trust>,
    role: Option<proto::Role>,
    standing: Option<proto::Standing>,
    join_key: Option<Hidden<String>>,
    managers: Vec<proto::Manager>,
    /// Copies of replicated volumes, and whether the list was confirmed.
    volumes: Option<(Vec<VolumeAssignment>, bool)>,
    volume_names: Option<Vec<String>>,
    image_names: Option<(Table<ImageName>, Access)>,
    /// True once it is confirmed that this manager leads.
    is_confirmed: bool,
}

impl SentState {
    /// Messages for all that has changed since; without orders until it is confirmed that this manager leads.
    fn update(
        &mut self,
        manager: &Manager,
        view: &View,
        node: &Node,
        set_back: Option<u64>,
    ) -> Vec<from_leader::Message> {
        let mut messages = Vec::new();
        let heartbeat_period = heartbeat_period(view);
        if self.heartbeat_period.replace(heartbeat_period) != Some(heartbeat_period) {
            messages.push(from_leader::Message::Welcome(proto::Welcome {
                protocol: model::Protocol::CURRENT.0,
                heartbeat_ms: u32::try_from(heartbeat_period.as_millis()).unwrap_or(u32::MAX),
            }));
        }
        messages.extend(self.update_volumes(view, node));
        if !self.is_confirmed {
            return messages;
        }
        // Before the role: by that, nodes know that they have heard of all volumes.
        let names: Vec<String> = view.volumes().map(|volume| volume.spec.name.clone()).collect();
        if self.volume_names.as_ref() != Some(&names) {
            self.volume_names = Some(names.clone());
            messages.push(from_leader::Message::VolumeNames(proto::VolumeNames { names }));
        }
        if let Some(trust) = trust(view).filter(|trust| self.trust.as_ref() != Some(trust)) {
            self.trust = Some(trust.clone());
            messages.push(from_leader::Message::Trust(trust));
        }
        let standing = crate::standing(view);
        if self.standing.as_ref() != Some(&standing) {
            self.standing = Some(standing.clone());
            messages.push(from_leader::Message::Standing(standing));
        }
        messages.extend(self.update_join_key(view, node));
        messages.extend(self.update_image_names(view, node));
        let role = proto::Role {
            // It has a number until it is out of the quorum: to close its store before would lose its vote.
            manager: node.membership.raft_id.is_some(),
            raft_id: node.membership.raft_id.unwrap_or_default(),
            set_back: set_back.is_some() && set_back == node.membership.raft_id,
        };
        if self.role.replace(role) != Some(role) {
            messages.push(from_leader::Message::Role(role));
        }
        let managers = super::manager_addresses(manager);
        if self.managers != managers {
            self.managers.clone_from(&managers);
            messages.push(from_leader::Message::Managers(proto::Managers { managers }));
        }
        messages
    }
}

impl SentState {
    /// The rotated join key, if the node joined by a join key and was not sent this one.
    fn update_join_key(&mut self, view: &View, node: &Node) -> Option<from_leader::Message> {
        let keys = view.cluster_keys()?;
        if !node.joined_by_key() || self.join_key == keys.join_key {
            return None;
        }
        self.join_key.clone_from(&keys.join_key);
        let update = crate::join_key_update(keys)?;
        Some(from_leader::Message::JoinKey(proto::JoinKey {
            key: update.key.reveal().clone(),
            replaced: update.replaced,
        }))
    }

    /// Tells the node to read the image names: at the start of its session, and when the names or its access to them have changed.
    fn update_image_names(&mut self, view: &View, node: &Node) -> Option<from_leader::Message> {
        let (names, access) = (ImageName::table(view), image_names::access(view, node));
        let sent = self.image_names.replace((names.clone(), access));
        let is_known = sent.is_some_and(|sent| sent.0.ptr_eq(names) && sent.1 == access);
        (!is_known).then_some(from_leader::Message::ImageNamesChanged(
            proto::ImageNamesChanged {},
        ))
    }

    /// The node's copies of replicated volumes, if they differ from those that were sent last.
    fn update_volumes(&mut self, view: &View, node: &Node) -> Option<from_leader::Message> {
        let assigned = (volumes::assignments(view, &node.id), self.is_confirmed);
        // One that can't hold copies any more has to say why, or its tasks would wait for ever.
        let is_concerned = node.description.replicates_volumes() || !assigned.0.is_empty();
        if !is_concerned || self.volumes.as_ref() == Some(&assigned) {
            return None;
        }
        let message = volumes::message(&assigned.0, &volumes::gone(view, &node.id), assigned.1);
        self.volumes = Some(assigned);
        Some(from_leader::Message::Volumes(message))
    }
}

/// The root that nodes are to trust, and the one that is to have signed their certificates.
fn trust(view: &View) -> Option<proto::Trust> {
    let cluster = view.cluster()?;
    let keys = cluster.keys.as_ref()?;
    Some(proto::Trust {
        root: keys.ca_certificate.clone(),
        issuer: cluster.tls_info.cert_issuer_public_key.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::FileKey;
    use tokio::sync::mpsc;

    #[tokio::test]
    async fn no_file_is_made_before_the_one_before_has_left() {
        let (out, mut messages) = mpsc::channel(QUEUE);
        let changes = AssignmentChanges {
            files: ["a", "b", "c"].map(|id| FileKey::Config(id.into())).into(),
            ..AssignmentChanges::default()
        };
        let (view, mut number) = (View::default(), 0);
        let sending = assign(&view, &changes, &mut number, &out);
        let reading = async {
            for _ in 0..4 {
                tokio::task::yield_now().await;
                assert!(messages.len() <= 1);
                messages.recv().await.unwrap().unwrap();
            }
        };
        let (sent, ()) = tokio::join!(sending, reading);
        sent.unwrap();
        assert_eq!(number, 1);
    }
}

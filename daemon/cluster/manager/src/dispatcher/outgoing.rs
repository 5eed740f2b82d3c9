//! Messages to a node, for as long as its session lasts: its assignments and role, the managers, and heartbeats. It gets orders once it is
//! confirmed that this manager leads.

use super::assignments::{self, AssignmentChanges, Connections, SentAssignments};
use super::common::Common;
use super::confirmation::Confirmation;
use super::feed::{Moment, Subscription};
use super::sessions::{Out, QUEUE};
use super::{assignment_messages, file_contents, volumes};
use crate::ManagerContext;
use controlapi::image_names::{self, Access};
use model::{Hidden, ImageName, Node, NodeId, Task, TaskId, TaskState, VolumeAssignment};
use rpc::Pace;
use rpc::proto::{self, FromLeader, from_leader};
use state::{Kind as _, Table, View};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, sleep_until, timeout_at};
use tonic::Status;

/// For the confirmation, before a node gets what it needs without orders.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);

/// Sends what changes for a node. `known`: the desired states that it has from an earlier session; `set_back`: the number in Raft whose
/// store it has to give up; `is_own`: it is this daemon's node. Ends when the node is removed, or nobody listens.
pub(super) async fn run(
    inner: &ManagerContext,
    feed: &Subscription<'_>,
    (known, set_back, is_own): (BTreeMap<TaskId, TaskState>, Option<u64>, bool),
    out: &Out,
    confirmed: Confirmation<'_>,
) -> Status {
    let (mut network_states, mut moments) = (inner.network_states.changes(), feed.moments());
    let mut state = SentState {
        is_confirmed: tokio::time::timeout(CONFIRM_TIMEOUT, confirmed.clone())
            .await
            .is_ok(),
        is_own,
        ..SentState::default()
    };
    let (mut assigned, mut number) = (SentAssignments::before(known), 0);
    let mut oldest = inner.store.view().index();
    loop {
        network_states.mark_unchanged();
        moments.mark_unchanged();
        let moment = feed.since(oldest).await;
        let (view, looked) = (moment.topology.view(), Instant::now());
        let Some(node) = view.node(feed.node()) else {
            return Status::not_found("this node was removed from the cluster");
        };
        for message in state.update(&moment, node, set_back) {
            if let Err(status) = send(out, message).await {
                return status;
            }
        }
        let mut look_again = None;
        if state.is_confirmed {
            let is_gone = |node: &NodeId| moment.topology.is_gone(node);
            let connections = Connections {
                reached_until: &|task: &Task| inner.network_states.reached_until(task, &is_gone, looked),
                now: looked,
            };
            let mut changes = assignments::changes(view, &node.id, &mut assigned, &connections);
            if super::shares::lacks_shares(node) {
                changes
                    .tasks
                    .iter_mut()
                    .for_each(|task| super::shares::spell_out(view, task));
            }
            if let Err(status) = assign(view, &changes, &mut number, out).await {
                return status;
            }
            look_again = changes.look_again;
        }
        let rested = looked + moment.pause();
        // An idle session must not keep an old view in memory.
        drop(moment);
        // The end of a task waits for other nodes' acknowledgements, or for news that they are gone.
        let news_of_others = async {
            sleep_until(rested).await;
            tokio::select! {
                _ = network_states.changed() => {}
                _ = moments.changed() => {}
            }
        };
        tokio::select! {
            () = feed.orders_changed() => {}
            () = confirmed.clone(), if !state.is_confirmed => {
                (state.is_confirmed, oldest) = (true, inner.store.view().index());
            }
            _ = timeout_at(look_again.unwrap_or(rested), news_of_others), if look_again.is_some() => {}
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

/// Sends the leader's heartbeats, which also say how far the node's clock is ahead of the others, and which time it is to take.
pub(super) async fn heartbeats(inner: &ManagerContext, node: &NodeId, pace: Pace, out: &Out) -> Status {
    let mut ticks = tokio::time::interval(pace.heartbeat());
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let ahead_ms = inner.reported.ahead_ms(node);
        let (best_time, best_board) = inner.board_clocks.advice(node, || inner.store.view()).unzip();
        let heartbeat = from_leader::Message::LeaderHeartbeat(proto::LeaderHeartbeat {
            ahead_ms,
            best_time_ms: best_time.map(model::Timestamp::as_millisecond),
            best_board: best_board.unwrap_or_default(),
        });
        if let Err(status) = send(out, heartbeat).await {
            return status;
        }
    }
}

/// The state that a node was sent, beside its assignments.
#[derive(Default)]
struct SentState {
    /// True if the node is this daemon's own.
    is_own: bool,
    heartbeats: Option<(Duration, Pace)>,
    /// None until it is confirmed that this manager leads.
    common: Option<Arc<Common>>,
    role: Option<proto::Role>,
    join_key: Option<Hidden<String>>,
    board_settings: Option<model::board_settings::LiveOrder>,
    shares: Option<Vec<model::Share>>,
    /// Copies of replicated volumes, and whether the list was confirmed.
    volumes: Option<(Vec<VolumeAssignment>, bool)>,
    image_names: Option<(Table<ImageName>, Access)>,
    /// True once it is confirmed that this manager leads.
    is_confirmed: bool,
}

impl SentState {
    /// Messages for all that has changed since; without orders until it is confirmed that this manager leads.
    fn update(&mut self, moment: &Moment, node: &Node, set_back: Option<u64>) -> Vec<from_leader::Message> {
        let (view, common) = (moment.topology.view(), &moment.common);
        let mut messages = Vec::new();
        let (heartbeat_period, pace) = (common.heartbeat_period, common.pace);
        if self.heartbeats.replace((heartbeat_period, pace)) != Some((heartbeat_period, pace)) {
            messages.push(from_leader::Message::Welcome(proto::Welcome {
                protocol: model::Protocol::CURRENT.0,
                heartbeat_ms: u32::try_from(heartbeat_period.as_millis()).unwrap_or(u32::MAX),
                is_slow: pace.is_slow,
                is_own: self.is_own,
            }));
        }
        messages.extend(self.update_volumes(view, node));
        if !self.is_confirmed {
            return messages;
        }
        let before = self.common.replace(common.clone());
        // Before the role: by that, nodes know that they have heard of all volumes.
        messages.extend(common.messages_since(before.as_deref()));
        messages.extend(self.update_join_key(view, node));
        messages.extend(update_alert_fallback(before.as_deref(), common, node));
        messages.extend(update_ups_order(before.as_deref(), common, node));
        messages.extend(self.update_board_settings(common, node));
        messages.extend(self.update_shares(view, node));
        messages.extend(self.update_image_names(view, node, common));
        let role = proto::Role {
            // It has a number until it is out of the quorum: to close its store before would lose its vote.
            manager: node.membership.raft_id.is_some(),
            raft_id: node.membership.raft_id.unwrap_or_default(),
            set_back: set_back.is_some() && set_back == node.membership.raft_id,
            standby_id: node.membership.standby_id.unwrap_or_default(),
            manager_start: node.membership.standby_id.map_or(0, |_| common.manager_start),
        };
        if self.role.replace(role) != Some(role) {
            messages.push(from_leader::Message::Role(role));
        }
        if before.is_none_or(|before| before.managers != common.managers) {
            let managers = common.managers.clone();
            messages.push(from_leader::Message::Managers(proto::Managers { managers }));
        }
        messages
    }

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
    fn update_image_names(
        &mut self,
        view: &View,
        node: &Node,
        common: &Common,
    ) -> Option<from_leader::Message> {
        let access = common.image_access.min(image_names::most_access(view, node));
        let names = ImageName::table(view);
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

    fn update_shares(&mut self, view: &View, node: &Node) -> Option<from_leader::Message> {
        let shares = (!super::shares::lacks_shares(node)).then(|| super::shares::of_node(view, node))?;
        if self.shares.as_ref() == Some(&shares) {
            return None;
        }
        let message = proto::Shares {
            shares: rpc::encode(&shares),
        };
        self.shares = Some(shares);
        Some(from_leader::Message::Shares(message))
    }

    fn update_board_settings(&mut self, common: &Common, node: &Node) -> Option<from_leader::Message> {
        node.description.settings.as_ref()?;
        let order = common.live_settings(&node.id);
        if self.board_settings.as_ref() == Some(&order) {
            return None;
        }

        let message = proto::BoardSettings {
            order: rpc::encode(&order),
        };
        self.board_settings = Some(order);
        Some(from_leader::Message::BoardSettings(message))
    }
}

/// The order about the UPS, if it has changed for this node. A node without one is sent nothing until it has had one in this session.
fn update_ups_order(before: Option<&Common>, common: &Common, node: &Node) -> Option<from_leader::Message> {
    let order = common.ups_order(&node.id);
    let is_news = before.and_then(|before| before.ups_order(&node.id)) != order;
    is_news.then(|| {
        let order = order.map(rpc::encode).unwrap_or_default();
        from_leader::Message::UpsOrder(proto::UpsOrder { order })
    })
}

/// The settings for alerts without a leader, if they have changed for this node. They have secrets, so only their senders get them.
fn update_alert_fallback(
    before: Option<&Common>,
    common: &Common,
    node: &Node,
) -> Option<from_leader::Message> {
    fn of_node<'a>(common: &'a Common, node: &Node) -> Option<&'a model::alert::AlertFallback> {
        let fallback = common.alert_fallback.as_ref();
        fallback.filter(|fallback| fallback.senders.iter().any(|board| board.id == node.id.as_str()))
    }
    let fallback = of_node(common, node);
    before
        .is_none_or(|before| of_node(before, node) != fallback)
        .then(|| {
            let settings = fallback.map(rpc::encode).unwrap_or_default();
            from_leader::Message::AlertFallback(proto::AlertFallback { settings })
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

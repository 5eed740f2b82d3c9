//! One session with the leader: it sends tasks and networks, the node sends statuses.

mod heartbeats;
mod reports;
mod tasks;
mod unlisted;
mod usage;
mod volumes;
mod witness;

use crate::logs::LogPublisher;
use crate::node_info::NodeInfo;
use crate::reachability;
use crate::session_state::SessionState;
use crate::worker::Worker;
use exec::File;
use model::network_map::{NetworkMap, NetworkMapChange};
use model::{FileKey, Hidden, JoinKeyUpdate, NodeDescription, Protocol, Task, TaskId, TaskState, Timestamp};
use rpc::Pace;
use rpc::parts::PartialMessage;
use rpc::proto::sessions_client::SessionsClient;
use rpc::proto::{self, FromLeader, FromNode, from_leader, from_node};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::transport::Channel;

/// The interval between descriptions of the board: an unplugged device is noticed within this time.
const DESCRIBE_INTERVAL: Duration = Duration::from_secs(5);

/// Opens a session and keeps it until it ends; the status says why.
pub(crate) async fn session(
    worker: &Worker,
    me: &NodeInfo,
    channel: Channel,
    session_state: &watch::Sender<SessionState>,
) -> Status {
    let description = match me.describe(&worker.state.engine).await {
        Ok(description) => description,
        Err(error) => {
            return Status::unavailable(format!("collecting this board's description failed: {error}"));
        }
    };
    let (out, outgoing) = mpsc::channel(64);
    let pace = session_state.borrow().pace;
    let first = FromNode {
        message: Some(from_node::Message::Hello(hello(worker, me, &description, pace))),
    };
    if out.send(first).await.is_err() {
        return Status::internal("opening the session's stream failed");
    }
    let mut client = SessionsClient::new(channel)
        .max_decoding_message_size(rpc::MAX_MESSAGE)
        .max_encoding_message_size(rpc::MAX_MESSAGE);
    let _leader = volumes::LeaderGuard::new(worker.state.engine.replication.clone(), client.clone());
    let offers = Box::pin(unlisted::offer(worker, client.clone()));
    let incoming = match client.open(ReceiverStream::new(outgoing)).await {
        Ok(answer) => answer.into_inner(),
        Err(status) => return status,
    };
    let (leader_heartbeat, leader_heartbeats) = watch::channel(None);
    let (heartbeat_period, period) = watch::channel(pace.heartbeat());
    let heartbeats = heartbeats::send(me, out.clone(), period);
    let measurements = Box::pin(usage::report(worker, out.clone(), pace));
    let session = Session {
        worker,
        me,
        session_state,
        out,
        description,
        inventory: None,
        have: 0,
        leaves_some: false,
        reported: BTreeMap::new(),
        files: BTreeSet::new(),
        network_map: None,
        partial: PartialMessage::default(),
        is_own: false,
        leader_heartbeat,
        heartbeat_period,
        witness: witness::Witness::default(),
    };
    tokio::select! {
        ended = session.keep(incoming) => ended,
        ended = heartbeats => ended,
        never = measurements => match never {},
        never = offers => match never {},
        leader = reachability::unreachable(leader_heartbeats, session_state) => {
            worker.state.networks.mark_unreachable(&leader.node, leader.address.port());
            Status::unavailable("the leader's board does not answer")
        }
    }
}

/// The node's first message: who it is, and what it has from earlier sessions.
fn hello(worker: &Worker, me: &NodeInfo, description: &NodeDescription, pace: Pace) -> proto::Hello {
    let raft_numbers = *me.raft_numbers.borrow();
    proto::Hello {
        description: rpc::encode(description),
        board: me.board.clone(),
        listen: me.listen.borrow().to_string(),
        raft_id: raft_numbers.open.unwrap_or_default(),
        lost: raft_numbers.lost.unwrap_or_default(),
        unfit: me.unfit(),
        known: known(worker),
        // Ask for the whole map, which may be readable even if a change was not.
        takes_changes: !worker.state.networks.target().borrow().is_outdated(),
        time_ms: Timestamp::now().as_millisecond(),
        card_history: Some(me.card_history.clone()),
        board_public: me.board_public.clone(),
        is_slow: pace.is_slow,
    }
}

/// The tasks' desired states as this node knows them: a new leader must not assume that this node has seen a shutdown.
fn known(worker: &Worker) -> bytes::Bytes {
    let tasks = worker.tasks().into_iter();
    let known: BTreeMap<TaskId, TaskState> = tasks.map(|task| (task.id, task.desired_state)).collect();
    rpc::encode(&known)
}

/// Ends the session before the first assignment if the leader's protocol is too far from this node's. Leaders before version 2 don't check
/// that themselves. They get the `Hello` all the same, so that they don't replace this node's tasks.
fn check_leader(announced: u32) -> Result<(), Status> {
    match Protocol::CURRENT.mismatch(Protocol::announced(announced)) {
        Some(mismatch) => Err(Status::unavailable(mismatch.text())),
        None => Ok(()),
    }
}

/// The message for something from the leader that this node can't parse.
fn unreadable(what: &str, error: &serde_json::Error) -> String {
    format!(
        "this board can't read {what}, possibly because its release is older than the managers' release: update it (bramble \
         update). {error}"
    )
}

struct Session<'a> {
    worker: &'a Worker,
    me: &'a NodeInfo,
    session_state: &'a watch::Sender<SessionState>,
    out: mpsc::Sender<FromNode>,
    description: NodeDescription,
    /// The last inventory sent to the leader.
    inventory: Option<model::VolumeInventory>,
    have: u64,
    /// True if the leader has sent tasks that this node can't parse and leaves alone: its assignments are then incomplete.
    leaves_some: bool,
    /// The statuses already sent to the leader.
    reported: BTreeMap<model::TaskId, model::TaskStatus>,
    /// Files that the leader sent in this session for tasks to read.
    files: BTreeSet<FileKey>,
    /// The newest map that the leader sent in this session; none if it can't be read.
    network_map: Option<Arc<NetworkMap>>,
    /// Parts of a message that is not complete yet.
    partial: PartialMessage,
    /// True if this board leads.
    is_own: bool,
    /// The time of the leader's last heartbeat, if the leader is another board.
    leader_heartbeat: watch::Sender<Option<Instant>>,
    /// Between two heartbeats of this node.
    heartbeat_period: watch::Sender<Duration>,
    witness: witness::Witness,
}

impl Session<'_> {
    async fn keep(mut self, mut incoming: tonic::Streaming<FromLeader>) -> Status {
        let mut logs = LogPublisher::new(self.worker.state.engine.executor.clone(), self.out.clone());
        let mut changes = self.worker.changes();
        let mut networks = self.worker.state.networks.applied();
        let mut settings = self.me.settings.clone();
        let (mut tls, mut join_key_id) = (self.me.tls.clone(), self.me.join_key_id.clone());
        let executor = self.worker.state.engine.executor.clone();
        let mut copies = self.worker.state.engine.replication.reports();
        copies.mark_changed();
        let mut describe = tokio::time::interval_at(Instant::now() + DESCRIBE_INTERVAL, DESCRIBE_INTERVAL);
        // All statuses are sent at the session's beginning.
        changes.mark_changed();
        loop {
            self.me.turns.one_more();
            let sent = tokio::select! {
                message = incoming.message() => match message {
                    Ok(Some(FromLeader { message: Some(message) })) => {
                        match self.handle(message, &mut logs).await {
                            Ok(()) => Ok(()),
                            Err(status) => return status,
                        }
                    }
                    Ok(Some(_)) => Ok(()),
                    Ok(None) => return Status::unavailable("the leader ended the session"),
                    Err(status) => return status,
                },
                changed = tls.changed() => match changed {
                    Ok(()) => self.describe().await,
                    Err(_) => return Status::cancelled("closing"),
                },
                Ok(()) = join_key_id.changed() => self.describe().await,
                Ok(()) = settings.changed() => self.describe().await,
                _ = describe.tick() => self.describe().await,
                () = executor.description_changed() => self.describe().await,
                changed = networks.changed() => match changed {
                    Ok(()) => {
                        let applied = networks.borrow_and_update().network_map.clone();
                        self.acknowledge(applied).await
                    }
                    Err(_) => return Status::cancelled("closing"),
                },
                changed = copies.changed() => match changed {
                    Ok(()) => self.report_volumes(&mut copies).await,
                    Err(_) => return Status::cancelled("closing"),
                },
                changed = changes.changed() => match changed {
                    Ok(()) => self.report().await,
                    Err(_) => return Status::cancelled("closing"),
                },
            };
            if sent.is_err() {
                return Status::unavailable("sending to the leader failed");
            }
        }
    }

    async fn handle(&mut self, message: from_leader::Message, logs: &mut LogPublisher) -> Result<(), Status> {
        let message = match message {
            from_leader::Message::Part(part) => {
                let whole = self.partial.push(&part);
                let whole = whole.map_err(|error| Status::data_loss(error.to_string()))?;
                match whole.and_then(|whole| whole.message) {
                    Some(message) => message,
                    None => return Ok(()),
                }
            }
            message => message,
        };
        match message {
            from_leader::Message::Welcome(welcome) => {
                check_leader(welcome.protocol)?;
                let pace = Pace {
                    is_slow: welcome.is_slow,
                };
                if self
                    .session_state
                    .send_if_modified(|state| std::mem::replace(&mut state.pace, pace) != pace)
                {
                    return Err(Status::unavailable(
                        "reconnecting with the heartbeats for the cluster's size",
                    ));
                }
                let period = Duration::from_millis(u64::from(welcome.heartbeat_ms).clamp(100, 600_000));
                let pace = if welcome.is_own { Pace::SLOW } else { pace };
                // The routing mesh needs to detect dead nodes quickly, however long the leader's period is.
                self.heartbeat_period.send_replace(period.min(pace.heartbeat()));
                self.is_own = welcome.is_own;
                tracing::info!("session with the leader established");
                self.session_state
                    .send_modify(|state| (state.connected, state.trouble) = (true, None));
            }
            from_leader::Message::LeaderHeartbeat(leader_heartbeat) => {
                if !self.is_own {
                    self.leader_heartbeat.send_replace(Some(Instant::now()));
                }
                let ahead = leader_heartbeat.ahead_ms;
                self.me
                    .clock_ahead
                    .send_if_modified(|known| std::mem::replace(known, ahead) != ahead);
                self.me.clock_sync.receive(leader_heartbeat);
            }
            from_leader::Message::File(file) => self.add_file(file),
            from_leader::Message::Assign(assign) => self.assign(assign).await?,
            from_leader::Message::NetworkUpdate(message) => self.receive_networks(&message).await?,
            from_leader::Message::Managers(managers) => {
                self.session_state
                    .send_modify(|state| state.managers = managers.managers);
            }
            from_leader::Message::Role(role) => {
                self.session_state.send_modify(|state| state.role = Some(role))
            }
            from_leader::Message::VolumeNames(all) => {
                let names = all.names.into_iter().collect();
                self.session_state.send_modify(|state| state.volume_names = names);
            }
            from_leader::Message::ImageNamesChanged(_) => {
                self.session_state
                    .send_modify(|state| state.image_name_changes += 1);
            }
            from_leader::Message::Trust(trust) => {
                self.session_state.send_modify(|state| state.trust = Some(trust))
            }
            from_leader::Message::Standing(standing) => {
                self.session_state
                    .send_modify(|state| state.standing = Some(standing));
            }
            from_leader::Message::FloatingAddress(floating) => {
                self.session_state
                    .send_modify(|state| state.floating_address = Some(floating));
            }
            from_leader::Message::Settings(settings) => {
                let labels = settings.labels.into_iter().collect();
                self.session_state
                    .send_modify(|state| state.settings = Some(labels));
            }
            from_leader::Message::BoardSettings(settings) => match serde_json::from_slice(&settings.order) {
                Ok(order) => self
                    .session_state
                    .send_modify(|state| state.board_settings = Some(order)),
                Err(error) => tracing::warn!(%error, "ignored the leader's settings for this board"),
            },
            from_leader::Message::UpsOrder(message) => {
                let order = serde_json::from_slice(&message.order).ok().map(Arc::new);
                self.session_state.send_modify(|state| state.ups_order = order);
            }
            from_leader::Message::Shares(all) => match serde_json::from_slice(&all.shares) {
                Ok(shares) => self.worker.state.engine.executor.set_shares(shares),
                // Without them, a task would get an empty folder in place of its share.
                Err(error) => {
                    return Err(Status::internal(format!(
                        "reading the leader's shares failed: {error}"
                    )));
                }
            },
            from_leader::Message::AlertFallback(fallback) => {
                let settings = serde_json::from_slice(&fallback.settings).ok();
                self.session_state
                    .send_modify(|state| state.alert_fallback = Some(settings));
            }
            from_leader::Message::JoinKey(proto::JoinKey { key, replaced }) => {
                let key = Hidden::new(key);
                self.session_state
                    .send_modify(|state| state.join_key = Some(JoinKeyUpdate { key, replaced }));
            }
            from_leader::Message::SubscribeLogs(call) => logs.begin(call),
            from_leader::Message::UnsubscribeLogs(call) => logs.end(call.subscription),
            from_leader::Message::Volumes(volumes) => self.assign_volumes(volumes).await?,
            from_leader::Message::ProbeRequest(request) => self.witness.probe(&request, self.out.clone()),
            // Parts are never nested.
            from_leader::Message::Part(_) => {}
        }
        Ok(())
    }

    fn add_file(&mut self, file: proto::File) {
        let key: FileKey = match file.key.parse() {
            Ok(key) => key,
            Err(error) => {
                return tracing::warn!(%error, "ignored a secret or config: the leader runs a newer release than this node");
            }
        };
        let given = file.known.then(|| File {
            data: Hidden::new(file.data),
            template: file.template,
            registry: file.registry,
        });
        self.worker.state.engine.executor.add_file(key.clone(), given);
        self.files.insert(key);
    }

    async fn assign(&mut self, assign: proto::Assign) -> Result<(), Status> {
        if !assign.whole && assign.number != self.have + 1 {
            return Err(Status::data_loss("an assignment update was missed"));
        }
        if assign.number == 1 || !assign.expected_marks.is_empty() {
            let expected = serde_json::from_slice(&assign.expected_marks).unwrap_or_default();
            self.worker.state.engine.executor.expect_marks(expected).await;
        }

        let now = (self.worker.state.now)();
        let sent = assign.tasks.iter();
        let read = sent.map(|task| tasks::read(task, |id| self.worker.task(id), now));
        let read: Vec<Option<Task>> = read.collect();
        self.leaves_some |= read.contains(&None);
        let tasks = read.into_iter().flatten().collect();
        let gone = assign.gone.into_iter().map(Into::into).collect();
        let whole = assign.whole && !self.leaves_some;
        self.worker.assign(tasks, gone, whole).await;
        if assign.complete && !self.leaves_some {
            self.worker.confirm_complete().await;
        }
        self.have = assign.number;
        let gone: BTreeSet<String> = assign.files_gone.into_iter().collect();
        self.files.retain(|key| !gone.contains(&key.to_string()));
        if assign.whole || assign.complete || !gone.is_empty() {
            self.worker.state.engine.executor.retain_files(&self.files);
        }
        Ok(())
    }

    /// Receives a network update. If it is unreadable, the node keeps its current map. The next change then can't be applied and ends
    /// the session, and in the new session the leader always sends the whole map.
    async fn receive_networks(&mut self, message: &proto::NetworkUpdate) -> Result<(), Status> {
        let read = if message.change.is_empty() {
            serde_json::from_slice(&message.network_map)
        } else {
            let before = self
                .network_map
                .as_ref()
                .filter(|before| before.number == message.before);
            let before = before.ok_or_else(|| Status::data_loss("a network update was missed"))?;
            let change = serde_json::from_slice::<NetworkMapChange>(&message.change);
            change.map(|change| change.apply(before))
        };
        self.network_map = match read {
            Ok(network_map) => Some(Arc::new(network_map)),
            Err(error) => {
                let reason = unreadable("the latest network map", &error);
                self.worker.state.networks.reject(reason);
                None
            }
        };
        if let Some(network_map) = self.network_map.clone() {
            self.worker.receive_networks(network_map).await;
        }
        Ok(())
    }
}

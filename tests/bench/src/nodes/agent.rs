//! A simulated agent: it joins with a token, and holds a real session from an address of its own.
//!
//! It reports each task as running as soon as it is told of it, and acknowledges network maps without reading them.

use anyhow::{Context as _, Result, bail};
use model::{
    Backoff, ContainerStatus, NodeDescription, Protocol, TaskId, TaskState, TaskStatus, Timestamp,
    container_id,
};
use pki::{BoardKey, Clock, Expected, Identity, Token, Trust};
use rpc::Pace;
use rpc::parts::PartialMessage;
use rpc::proto::membership_client::MembershipClient;
use rpc::proto::sessions_client::SessionsClient;
use rpc::proto::{self, FromLeader, FromNode, from_leader, from_node};
use rustls::ClientConfig;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::net::TcpSocket;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, MissedTickBehavior, sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;

/// As a real agent's.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(3));
/// A session that lasts this long resets the backoff, as a real agent's does.
const STABLE: Duration = Duration::from_secs(8);
/// For a connection and its handshake at the usual pace, as a real agent's.
const DIAL_TIMEOUT: Duration = Duration::from_secs(2);
const PORT: u16 = 2377;

/// What all agents share.
pub struct Shared {
    pub managers: Vec<SocketAddr>,
    pub token: Token,
    /// Limits the joins at the same time.
    pub joins: Semaphore,
    pub counts: Counts,
    /// The last reason for which a join or a session failed.
    pub last_error: parking_lot::Mutex<String>,
}

/// Sums over all agents.
#[derive(Default)]
pub struct Counts {
    /// Agents whose session has brought them all their tasks and a network map.
    pub served: AtomicUsize,
    /// Sessions that came so far, including those that have ended.
    pub sessions: AtomicUsize,
    /// Tasks that run now.
    pub running: AtomicUsize,
    /// Tasks that were ever started.
    pub started: AtomicUsize,
    /// Bytes of tasks and network maps that were received.
    pub bytes: AtomicUsize,
}

/// The part of a task that a simulated agent needs.
#[derive(Deserialize)]
struct Order {
    #[serde(rename = "ID")]
    id: TaskId,
    #[serde(rename = "DesiredState")]
    desired_state: TaskState,
}

struct Agent {
    shared: Arc<Shared>,
    address: Ipv4Addr,
    /// The manager to call next.
    manager: SocketAddr,
    /// The desired states of its tasks.
    tasks: BTreeMap<TaskId, TaskState>,
    /// Whether the session has brought all tasks, and whether it has brought a network map.
    has: (bool, bool),
    /// As the last leader asked for it.
    pace: Pace,
}

/// Runs the agent at `address` until it is dropped.
pub async fn run(shared: Arc<Shared>, address: Ipv4Addr) {
    let mut agent = Agent {
        manager: shared.managers[0],
        shared: shared.clone(),
        address,
        tasks: BTreeMap::new(),
        has: (false, false),
        pace: Pace::default(),
    };
    let mut backoff = BACKOFF;
    let turn = shared.joins.acquire().await;
    let (tls, description) = loop {
        let joined = Box::pin(agent.join()).await;
        match joined {
            Ok(joined) => break joined,
            Err(error) => agent.pause_after(&error, &mut backoff).await,
        }
    };
    drop(turn);
    backoff.reset();
    loop {
        let begun = Instant::now();
        let Err(error) = Box::pin(agent.session(&tls, &description)).await;
        if std::mem::take(&mut agent.has) == (true, true) {
            shared.counts.served.fetch_sub(1, Relaxed);
        }
        if begun.elapsed() > STABLE {
            backoff.reset();
        }
        agent.pause_after(&error, &mut backoff).await;
    }
}

impl Agent {
    /// Chooses the next manager: the leader if the last one named it, else another one after a backoff.
    async fn pause_after(&mut self, error: &anyhow::Error, backoff: &mut Backoff) {
        let status = error.downcast_ref::<tonic::Status>();
        let named = status.and_then(|status| status.metadata().get(rpc::LEADER_HEADER));
        if let Some(leader) = named.and_then(|leader| leader.to_str().ok()?.parse().ok()) {
            self.manager = leader;
            return sleep(BACKOFF.delay()).await;
        }
        *self.shared.last_error.lock() = format!("{error:#}");
        let managers = &self.shared.managers;
        self.manager = managers[rand::random_range(..managers.len())];
        let delay = backoff.advance().mul_f64(rand::random_range(0.5..1.0));
        sleep(delay + self.pace.spread().mul_f64(rand::random())).await;
    }

    /// Like a real agent, calls the other managers without a backoff if the chosen one refuses the connection.
    async fn dial(&self, tls: Arc<ClientConfig>) -> Result<rpc::Dialed> {
        let dialing = Box::pin(async {
            for manager in [&[self.manager], &self.shared.managers[..]].concat() {
                let socket = TcpSocket::new_v4()?;
                socket.bind((self.address, 0).into())?;
                if let Ok(stream) = socket.connect(manager).await {
                    return Ok(
                        rpc::handshake(stream, manager, tls, &Clock::system(), None, self.pace).await?,
                    );
                }
            }
            bail!("no manager accepts connections")
        });
        timeout(self.pace.scale(DIAL_TIMEOUT), dialing)
            .await
            .context("connecting")?
    }

    fn name(&self) -> String {
        format!("node-{}", self.address).replace('.', "-")
    }

    async fn join(&self) -> Result<(Arc<ClientConfig>, NodeDescription)> {
        let token = &self.shared.token;
        let tls = pki::tls::bootstrap_client_config(Some(token.digest()), &Clock::system(), &[rpc::ALPN])?;
        let dialed = self.dial(tls).await?;
        let ((key, csr), (board, _)) = (pki::new_key()?, BoardKey::generate()?);
        let call = proto::JoinCall {
            csr,
            board: self.name(),
            hostname: self.name(),
            listen: format!("{}:{PORT}", self.address),
            token: token.reveal(),
            board_public: board.public(),
            board_proof: board.prove(&dialed.exporter, &self.name()).into(),
            protocol: Protocol::CURRENT.0,
            ..Default::default()
        };
        let reply = MembershipClient::new(dialed.channel).join(call).await?;
        let identity = Identity::new(&reply.get_ref().certificate, &key, &reply.get_ref().ca)?;
        let tls = pki::tls::client_config(&identity, Expected::AnyManager, &Trust::default(), &[rpc::ALPN])?;
        let description = serde_json::from_value(serde_json::json!({
            "Hostname": self.name(),
            "Platform": { "Architecture": "aarch64", "OS": "linux" },
            "Resources": { "NanoCPUs": 4_000_000_000_u64, "MemoryBytes": 1 << 30 },
            "Engine": { "EngineVersion": env!("CARGO_PKG_VERSION") },
            "BrambleProtocol": Protocol::CURRENT,
        }))?;
        Ok((tls, description))
    }

    async fn session(
        &mut self,
        tls: &Arc<ClientConfig>,
        description: &NodeDescription,
    ) -> Result<std::convert::Infallible> {
        let dialed = self.dial(tls.clone()).await?;
        let (out, outgoing) = mpsc::channel(64);
        let send = |message| {
            out.send(FromNode {
                message: Some(message),
            })
        };
        let hello = proto::Hello {
            description: rpc::encode(description),
            board: self.name(),
            listen: format!("{}:{PORT}", self.address),
            known: rpc::encode(&self.tasks),
            takes_changes: true,
            is_slow: self.pace.is_slow,
            time_ms: Timestamp::now().as_millisecond(),
            ..Default::default()
        };
        send(from_node::Message::Hello(hello)).await?;
        let mut client = SessionsClient::new(dialed.channel).max_decoding_message_size(rpc::MAX_MESSAGE);
        let mut incoming = client.open(ReceiverStream::new(outgoing)).await?.into_inner();
        let mut heartbeats = tokio::time::interval(self.pace.heartbeat());
        heartbeats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut partial = PartialMessage::default();
        loop {
            let answer = tokio::select! {
                _ = heartbeats.tick() => Some(from_node::Message::Heartbeat(proto::Heartbeat {
                    time_ms: Timestamp::now().as_millisecond(),
                    ..Default::default()
                })),
                message = incoming.message() => match message? {
                    Some(message) => self.answer(message, &mut partial)?,
                    None => bail!("the leader ended the session"),
                },
            };
            if let Some(answer) = answer {
                send(answer).await?;
            }
        }
    }

    fn answer(
        &mut self,
        message: FromLeader,
        partial: &mut PartialMessage,
    ) -> Result<Option<from_node::Message>> {
        let had = self.has;
        let answer = match message.message {
            Some(from_leader::Message::Part(part)) => {
                return partial
                    .push(&part)?
                    .map_or(Ok(None), |whole| self.answer(whole, partial));
            }
            Some(from_leader::Message::Welcome(proto::Welcome { is_slow, .. }))
                if is_slow != self.pace.is_slow =>
            {
                self.pace = Pace { is_slow };
                bail!("reconnecting at another pace")
            }
            Some(from_leader::Message::Assign(assign)) => {
                self.has.0 |= assign.complete;
                from_node::Message::Statuses(self.assign(assign)?)
            }
            Some(from_leader::Message::NetworkUpdate(update)) => {
                self.has.1 = true;
                let bytes = update.network_map.len() + update.change.len();
                self.shared.counts.bytes.fetch_add(bytes, Relaxed);
                let number = update.number;
                from_node::Message::NetworkApplied(proto::NetworkApplied { number })
            }
            _ => return Ok(None),
        };
        if had != self.has && self.has == (true, true) {
            self.shared.counts.served.fetch_add(1, Relaxed);
            self.shared.counts.sessions.fetch_add(1, Relaxed);
        }
        Ok(Some(answer))
    }

    /// Starts and ends tasks, and returns their statuses. A session begins with all tasks, so a new leader gets all statuses.
    fn assign(&mut self, assign: proto::Assign) -> Result<proto::Statuses> {
        let runs = |desired: &TaskState| *desired == TaskState::Running;
        let running = |tasks: &BTreeMap<TaskId, TaskState>| tasks.values().filter(|one| runs(one)).count();
        let (counts, before) = (&self.shared.counts, running(&self.tasks));
        let mut statuses = Vec::new();
        for task in &assign.tasks {
            counts.bytes.fetch_add(task.len(), Relaxed);
            let Order { id, desired_state } = serde_json::from_slice(task)?;
            let known = self.tasks.insert(id.clone(), desired_state);
            let starts = runs(&desired_state) && known != Some(desired_state);
            counts.started.fetch_add(usize::from(starts), Relaxed);
            let state = desired_state.min(TaskState::Shutdown);
            let status = TaskStatus {
                timestamp: Timestamp::now(),
                state,
                message: state.to_string(),
                container_status: Some(ContainerStatus {
                    container_id: Some(container_id(&id)),
                    pid: runs(&state).into(),
                    exit_code: 0,
                }),
                ..TaskStatus::default()
            };
            statuses.push(proto::Status {
                task: id.to_string(),
                status: rpc::encode(&status),
            });
        }
        for id in &assign.gone {
            self.tasks.remove(id.as_str());
        }
        counts.running.fetch_add(running(&self.tasks), Relaxed);
        counts.running.fetch_sub(before, Relaxed);
        Ok(proto::Statuses { statuses })
    }
}

//! The node's life cycle: a state machine that owns all of the node's mutable state.
//!
//! ```text
//!            docker swarm init, join,
//!            or the card's cluster               restart with autolock
//!  outside ───────────────────────────→ member ────────────────────────→ locked
//!   ↑ │ ←── docker swarm leave, removed ─ │ ↑ ←── docker swarm unlock ──────┘
//!   │ │                                   │ │
//!   │ │  docker run   leave, as the only node, with containers
//!   │ └───────────→ standalone ←──────────┘ │
//!   └── all is removed ── │ └───────────────┘
//!                           docker swarm init, join: with all that it has
//! ```
//! `outside` and `formation` are the states without a membership; `member` is the life with one, of which `standalone` and `locked` are
//! special cases; `transition` and `moving` go from one state to another.
//!
//! A board that discovers its card is a clone sets its membership aside, and the daemon restarts with a new board key.

mod formation;
mod locked;
mod member;
mod merging;
mod moving;
mod outside;
mod saved;
mod standalone;
mod switching_off;
mod transition;
mod unlisted;

use crate::addresses::LocalAddresses;
use crate::cluster_settings;
use crate::command::Command;
use crate::config::Config;
use crate::connections::Connections;
use crate::credentials::Credentials;
use crate::floating::Floating;
use crate::join_key::JoinKeys;
use crate::listening::SecondListener;
use crate::node::Node;
use crate::quorum::Quorum;
use crate::renewal::Renewal;
use crate::session::Session;
use crate::standing::{self, Standing};
use crate::statedir::BoardIdentity;
use crate::statedir::membership::Membership;
use crate::statedir::set_aside::Reason;
use crate::status::{LocalNodeState, Status};
use crate::survey::Survey;
use crate::trust::{LastExpired, trust};
use crate::uplink::Uplink;
use anyhow::Context as _;
use appliance::conditions::{BoardConditions, Source};
use appliance::sensors::Hardware;
use exec::Engine;
use member::End;
use model::{Condition, ConditionKind};
use pki::Clock;
use saved::Saved;
use std::sync::Arc;
use tokio::sync::{Mutex, mpsc, watch};
use tokio_util::sync::CancellationToken;

/// What the daemon does after the life cycle ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Nothing: the daemon ends.
    Stop,
    /// The daemon restarts, as the state folder now has a different board identity.
    StartAnew,
}

/// The parts that the board provides to its node.
pub struct Inputs {
    /// Runs the node's tasks, and connects them.
    pub engine: Engine,
    /// The search for other boards.
    pub survey: Survey,
    /// The board's facts and readings.
    pub hardware: watch::Receiver<Arc<Hardware>>,
    /// The board's own conditions.
    pub conditions: BoardConditions,
    /// Installs images on the board.
    pub installer: appliance::slots::Installer,
}

/// The life of this board's node.
pub struct Life {
    parts: Parts,
    commands: mpsc::Receiver<Command>,
}

/// The owners of the node's mutable state. Each value has exactly one writer.
struct Parts {
    node: Arc<Node>,
    engine: Engine,
    status: Status,
    membership: Arc<Membership>,
    credentials: Arc<Credentials>,
    join_keys: JoinKeys,
    standing: watch::Sender<Standing>,
    session: Arc<Session>,
    uplink: Arc<Uplink>,
    renewal: Arc<Renewal>,
    quorum: Quorum,
    also: SecondListener,
    tasks: watch::Sender<Option<agent::Worker>>,
    is_original: watch::Sender<bool>,
}

impl Life {
    /// Loads the board's previous state from disk; nothing runs yet.
    ///
    /// # Errors
    /// If the state folder can't be used.
    pub fn open(
        config: Config,
        own: LocalAddresses,
        board: BoardIdentity,
        inputs: Inputs,
    ) -> anyhow::Result<Self> {
        let clock = Clock::system();
        let Saved {
            membership: saved,
            identity,
            is_locked,
        } = Saved::read(&board, &clock)?;
        let state = match is_locked {
            true => LocalNodeState::Locked,
            false => LocalNodeState::at_start(&saved, config.forms()),
        };
        let standing = watch::Sender::new(Standing::of(None, &agent::SessionState::default(), &saved));
        let (join_keys, expired) = (JoinKeys::open(&config)?, LastExpired::default());
        let identity = watch::Sender::new(Arc::new(identity));
        let trust = trust(standing.subscribe(), &expired, identity.subscribe(), &clock);
        let connections = Connections::new(
            identity.subscribe(),
            trust.clone(),
            clock.clone(),
            own.held.clone(),
        );
        let credentials = Credentials::new(board.state.clone(), identity, trust.clone(), connections)?;
        let conditions = inputs.conditions;
        conditions.set(Source::Startup, startup_conditions(&config, saved.member));
        let raft_numbers = watch::Sender::new(agent::RaftNumbers {
            open: None,
            lost: saved.lost,
        });
        let status = Status::new(state, conditions.clone());
        let (session, also) = (Session::default(), SecondListener::default());
        let membership = Membership::new(board.state.clone(), saved);
        let (manager, tasks) = (watch::Sender::default(), watch::Sender::default());
        let (is_original, unreached) = (watch::Sender::default(), watch::Sender::default());
        let (standby, removed_manager) = (watch::Sender::default(), watch::Sender::default());
        let (sender, commands) = mpsc::channel(4);
        let node = Arc::new(Node {
            join_key: join_keys.stretched(),
            join_key_text: join_keys.text(),
            kept_join_key: join_keys.kept(),
            board,
            clock,
            clock_sync: agent::ClockSync::default(),
            commands: sender,
            state: status.state(),
            conditions,
            membership: membership.subscribe(),
            is_original: is_original.subscribe(),
            identity: credentials.subscribe(),
            tls_info: credentials.tls_info(),
            tls: credentials.tls(),
            trust,
            expired,
            manager: manager.subscribe(),
            standby: standby.subscribe(),
            removed_manager: removed_manager.subscribe(),
            session_state: session.subscribe(),
            tasks: tasks.subscribe(),
            turns: Arc::default(),
            own,
            floating: Floating::default(),
            also: also.subscribe(),
            callers: Arc::new(credentials.connections().callers()),
            connections: credentials.connections().clone(),
            unreached: unreached.subscribe(),
            founding_promise: Arc::default(),
            probe_listener: Default::default(),
            peers: inputs.survey.peers.subscribe(),
            duplicates: inputs.survey.duplicates.subscribe(),
            survey: inputs.survey,
            hardware: inputs.hardware,
            settings_report: watch::Sender::new(appliance::from_cluster::report(&config.board_root)),
            installer: inputs.installer,
            config,
        });
        let (membership, credentials) = (Arc::new(membership), Arc::new(credentials));
        let (session, uplink) = (Arc::new(session), Arc::new(Uplink::new(node.clone(), unreached)));
        let renewal = Arc::new(Renewal {
            node: node.clone(),
            credentials: credentials.clone(),
            uplink: uplink.clone(),
        });
        let quorum = Quorum {
            node: node.clone(),
            membership: membership.clone(),
            credentials: credentials.clone(),
            session: session.clone(),
            renewal: renewal.clone(),
            manager,
            standby,
            raft_numbers,
            generation: watch::Sender::default(),
            removed_manager,
            turn: Mutex::default(),
        };
        let parts = Parts {
            node,
            engine: inputs.engine,
            status,
            membership,
            credentials,
            join_keys,
            standing,
            session,
            uplink,
            renewal,
            quorum,
            also,
            tasks,
            is_original,
        };
        Ok(Self { parts, commands })
    }

    /// The node, for the daemon's other parts.
    pub fn node(&self) -> &Arc<Node> {
        &self.parts.node
    }

    /// Runs until shutdown, or until the board's identity changes.
    ///
    /// # Errors
    /// If the disk can't be written during a transition. The next start resumes from there.
    pub async fn run(self, shutdown: CancellationToken) -> anyhow::Result<Next> {
        let Self { parts, mut commands } = self;
        // A command that ended the last membership, and is for the state after it.
        let mut next = None;
        loop {
            if !parts.membership.get().member {
                let entered = parts.run_outside(&mut commands, next.take(), &shutdown).await;
                if entered.is_none() {
                    return Ok(Next::Stop);
                }
            }
            // A locked one stays so until it is unlocked.
            if *parts.node.state.borrow() != LocalNodeState::Locked {
                let state = LocalNodeState::at_start(&parts.membership.get(), false);
                parts.status.enter(state);
            }
            parts.status.explain(None);
            let end = tokio::select! {
                end = Box::pin(parts.run_as_member(&mut commands, &shutdown)) => end,
                never = parts.also.resume(&parts.membership) => match never {},
                // Also while the board is locked or can't run tasks: it answers other boards and shows its page then, too.
                never = Box::pin(standing::follow(&parts.node, &parts.membership, &parts.standing)) => match never {},
                never = Box::pin(cluster_settings::remember(&parts.node, &parts.membership)) => match never {},
                never = Box::pin(parts.join_keys.keep(&parts.node)) => match never {},
            };
            match end {
                End::Shutdown => return Ok(Next::Stop),
                End::Left(answer) => {
                    parts.leave(parts.stays_out()).await?;
                    // Reply only now: the client may found or join another cluster immediately.
                    let _ = answer.send(Ok(()));
                }
                End::Replaced(command) => {
                    parts.leave(parts.membership.get().left).await?;
                    next = Some(*command);
                }
                End::CardNamesCluster => parts.leave(false).await?,
                End::GaveWay => {
                    parts.set_aside(Reason::Merged, false)?;
                    parts.leave(false).await?;
                }
                End::Moved(moved) => parts.take_on(moved).await.context("joining a cluster")?,
                End::Removed => {
                    let stays_out = parts.stays_out();
                    parts.set_aside(Reason::Removed, stays_out)?;
                    parts.leave(stays_out).await?;
                }
                End::Copied => {
                    parts.set_aside(Reason::Copy, false)?;
                    return Ok(Next::StartAnew);
                }
            }
        }
    }
}

/// Mistakes on this board's card.
fn startup_conditions(config: &Config, member: bool) -> Vec<Condition> {
    let mut mistakes = config.problems.clone();
    if let (Some(cluster), None, false) = (&config.cluster, &config.join_key, member) {
        let text = format!(
            "cluster = \"{cluster}\" also needs a join-key, the same on all cards; without one the board waits for docker swarm \
             init or join"
        );
        tracing::warn!(problem = %text, "problem with the card's settings");
        mistakes.push(text);
    }
    let mistakes = mistakes.into_iter().map(|mistake| {
        Condition::new(ConditionKind::Settings, mistake)
            .advise("correct the board's settings, then restart the board")
    });
    mistakes.collect()
}

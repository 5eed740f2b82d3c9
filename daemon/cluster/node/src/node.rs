//! The node as the daemon's other parts see it: values to read and follow, and the way to give it commands.
//!
//! Nothing here can be written. Each value has one writer, which belongs to the node's life ([`crate::life::Life`]) or is named below.

use crate::addresses::{LocalAddresses, Others};
use crate::command::Command;
use crate::config::Config;
use crate::connections::Connections;
use crate::floating::Floating;
use crate::promise::FoundingPromise;
use crate::statedir::{BoardIdentity, SavedMembership};
use crate::status::LocalNodeState;
use crate::survey::Survey;
use crate::trust::LastExpired;
use agent::{LoopCounter, SessionState};
use appliance::conditions::{BoardConditions, Source};
use appliance::sensors::Hardware;
use appliance::watchdog::{self, Liveness};
use discovery::{DuplicateAddresses, Peer};
use manager::{Callers, Manager};
use model::{Condition, Hidden, TlsInfo};
use pki::{Clock, Identity, JoinKey, Trust};
use rpc::proto::CardHistory;
use rustls::ServerConfig;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use store::{Member, Store};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};

/// The node of this board.
pub struct Node {
    /// The settings.
    pub config: Config,
    /// The board that it runs on.
    pub board: BoardIdentity,
    /// Tells the time.
    pub clock: Clock,
    /// What has set the system's clock, and the time that the leader advises. Its fields name their writers.
    pub clock_sync: agent::ClockSync,
    /// The join key in use, stretched: that of the settings, until the cluster replaces it.
    pub join_key: watch::Receiver<Option<JoinKey>>,
    /// Its text; goes with `join_key`.
    pub join_key_text: watch::Receiver<Option<Hidden<String>>>,
    /// The join key of the cluster that this board has joined, whatever its card names now.
    pub kept_join_key: watch::Receiver<Option<crate::statedir::join_key::KeptJoinKey>>,
    /// Takes what users want of it.
    pub commands: mpsc::Sender<Command>,

    /// Its state.
    pub state: watch::Receiver<LocalNodeState>,
    /// The board's own conditions; each [`Source`] has one writer.
    pub conditions: BoardConditions,
    /// The membership on its disk.
    pub membership: watch::Receiver<SavedMembership>,
    /// True once no other machine is known to be this node.
    pub is_original: watch::Receiver<bool>,

    /// Its certificate; provisional while it is in no cluster.
    pub identity: watch::Receiver<Arc<Identity>>,
    /// The root that it trusts, and the one that has signed its certificate; goes with `identity`.
    pub tls_info: watch::Receiver<TlsInfo>,
    /// Settings of the listener for other boards; goes with `identity`.
    pub tls: watch::Receiver<Arc<ServerConfig>>,
    /// The rules that certificates are judged by.
    pub trust: Trust,
    /// The reason why a member's certificate last counted as expired.
    pub expired: LastExpired,

    /// The manager here, if there is one.
    pub manager: watch::Receiver<Option<Manager>>,
    /// The copy of the store, while this worker is the standby.
    pub standby: watch::Receiver<Option<Store>>,
    /// The last manager here of which another one said that its node was removed.
    pub removed_manager: watch::Receiver<Option<Member>>,
    /// Orders of the managers.
    pub session_state: watch::Receiver<SessionState>,
    /// The tasks of this board while it is a member.
    pub tasks: watch::Receiver<Option<agent::Worker>>,
    /// Turns of the agent's loop, which show that it does not hang.
    pub turns: Arc<LoopCounter>,

    /// The board's own addresses; written by [`crate::addresses::Watcher`].
    pub own: LocalAddresses,
    /// The floating address; written by [`crate::floating::follow`].
    pub floating: Floating,
    /// The second listener for other boards.
    pub also: watch::Receiver<Option<Arc<TcpListener>>>,
    /// Addresses of members' last calls; written by the services between boards.
    pub callers: Arc<Callers>,
    /// Connections to other members.
    pub connections: Connections,
    /// Addresses of managers, while none of them answered.
    pub unreached: watch::Receiver<BTreeSet<Ipv4Addr>>,

    /// The board that this one has promised to let found a cluster.
    pub founding_promise: Arc<FoundingPromise>,
    /// Receives the probes of paths. A board can have only one listener, so checks take turns.
    pub(crate) probe_listener: tokio::sync::Mutex<Option<dataplane::probes::Listener>>,
    /// The search for other boards.
    pub(crate) survey: Survey,
    /// Boards that mDNS or a discovery source has found; written by [`crate::survey`], as the next.
    pub peers: watch::Receiver<Arc<Vec<Peer>>>,
    /// Addresses of boards with this board's own key.
    pub duplicates: watch::Receiver<DuplicateAddresses>,
    /// The board's facts and readings; written by its sensors.
    pub hardware: watch::Receiver<Arc<Hardware>>,
    /// The board's settings in effect, if it runs the image; written by the controllers that change them.
    pub settings_report: watch::Sender<Option<model::board_settings::SettingsReport>>,
    /// Installs images on this board.
    pub installer: appliance::slots::Installer,
}

impl Node {
    /// The machines that this board's card is and was in, without its earlier starts.
    pub(crate) fn card_history(&self) -> CardHistory {
        CardHistory {
            boot: self.board.boot.clone(),
            machine: self.board.machine.clone(),
            before: self.board.machines_before.clone(),
            starts: Vec::new(),
        }
    }

    /// The reason why there is no session with a manager; none if there is one. A wrong clock explains more than what the last manager
    /// that was tried said.
    pub fn session_error(&self) -> Option<String> {
        let session_state = self.session_state.borrow();
        if session_state.connected {
            return None;
        }
        let trouble = session_state.trouble.clone()?;
        Some(self.expired.get().unwrap_or(trouble))
    }

    /// The store here, if this node is a manager.
    pub fn store(&self) -> Option<Store> {
        self.manager
            .borrow()
            .as_ref()
            .map(|manager| manager.store().clone())
    }

    /// This node's id; that of its board while it is in no cluster.
    pub fn id(&self) -> String {
        self.identity.borrow().node_id().to_owned()
    }

    /// The address that others reach this board at, as well as it knows.
    pub fn address(&self) -> SocketAddr {
        *self.own.address.borrow()
    }

    /// The address at which others are to call this board; an unspecified one stands for that which it calls from.
    pub fn listen(&self) -> SocketAddr {
        *self.own.listen.borrow()
    }

    /// What keeps the node from the state that it should have.
    pub fn obstacle(&self) -> Option<String> {
        self.conditions
            .first_of(Source::Life)
            .as_ref()
            .map(Condition::text)
    }

    /// The other nodes, on which the choice of this board's address depends.
    pub fn others(&self) -> Others {
        Others {
            membership: self.membership.clone(),
            identity: self.identity.clone(),
            callers: self.callers.clone(),
        }
    }

    /// Gathers the signs of life by which the hardware watchdog is fed.
    pub async fn liveness(&self) -> Liveness {
        let store = match self.store() {
            Some(store) => {
                let answered = tokio::time::timeout(watchdog::ANSWER_TIMEOUT, store.ping()).await;
                Some(answered.is_ok())
            }
            None => None,
        };
        let has_agent = self.state.borrow().has_tasks();
        Liveness {
            turns: has_agent.then(|| self.turns.count()),
            store,
        }
    }
}

/// Sets a value, and wakes its readers only if it has changed; true if it has.
pub(crate) fn set<T: PartialEq>(sender: &watch::Sender<T>, value: T) -> bool {
    sender.send_if_modified(|known| std::mem::replace(known, value) != *known)
}

/// Waits until a value changes. One whose writer is gone never does: the daemon ends then.
pub(crate) async fn changed<T>(value: &mut watch::Receiver<T>) {
    if value.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Follows a value from now on: a mere clone would count the changes of the past as news.
pub(crate) fn subscribe<T>(value: &watch::Receiver<T>) -> watch::Receiver<T> {
    let mut value = value.clone();
    value.mark_unchanged();
    value
}

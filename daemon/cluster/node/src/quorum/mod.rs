//! This node's part in the quorum of managers: its store, open while it is a manager.
//!
//! ```text
//!  worker ── promoted ──→ an empty store, filled by the others ──→ manager
//!     ↑ ←──────────── demoted: the store is removed ───────────────── │
//!                     damaged, set back or superseded: set aside, and filled anew under another number
//!  worker ── chosen ────→ an empty copy, filled by the manager ──→ standby ── takes over ──→ manager
//! ```
//! `steps` decides, `follow` carries it out. [`Quorum`] is the only writer of the manager here.

mod files;
mod follow;
mod force_new_cluster;
mod generation;
mod standby;
mod steps;

use crate::credentials::Credentials;
use crate::node::Node;
use crate::renewal::Renewal;
use crate::session::Session;
use crate::statedir::copies;
use crate::statedir::formats;
use crate::statedir::membership::Membership;
use crate::uplink::Uplink;
use crate::{candidates, joining, lock};
use agent::RaftNumbers;
use anyhow::Context as _;
use generation::ReportedGeneration;
use manager::Manager;
use model::NodeId;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use store::{Member, Store};
use tokio::sync::{Mutex, MutexGuard, watch};
use tokio::task::block_in_place;

/// The timeout for a store to close, or to elect itself as the only voter.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay before retrying a request to leave the quorum.
const ASK_OUT_INTERVAL: Duration = Duration::from_secs(1);

/// This node's part in the quorum.
pub(crate) struct Quorum {
    pub node: Arc<Node>,
    pub membership: Arc<Membership>,
    pub credentials: Arc<Credentials>,
    pub session: Arc<Session>,
    pub renewal: Arc<Renewal>,
    /// The manager here.
    pub manager: watch::Sender<Option<Manager>>,
    /// The standby's copy of the store. It is in the folder of a manager's store, so at most one of them exists.
    pub standby: watch::Sender<Option<Store>>,
    /// The part of the cluster's store that this board has, as it is reported to the managers.
    pub raft_numbers: watch::Sender<RaftNumbers>,
    /// The highest generation of the quorum that another manager reported; written by the store's transport.
    pub generation: watch::Sender<ReportedGeneration>,
    /// The manager here whose node is removed, by the word of another; written by the store's transport.
    pub removed_manager: watch::Sender<Option<Member>>,
    /// Held while opening or closing the store.
    pub turn: Mutex<()>,
}

impl Quorum {
    /// Acquires the exclusive right to open or close the store.
    pub async fn turn(&self) -> MutexGuard<'_, ()> {
        self.turn.lock().await
    }

    /// Opens the store in the state folder, sealed with this board's own key.
    ///
    /// # Errors
    /// If the disk can't be read or the store on it can't be opened.
    pub async fn open(&self, raft_id: u64, address: SocketAddr) -> anyhow::Result<Store> {
        let state = &self.node.board.state;
        let error = match self.open_with(self.seal()?, raft_id, address).await {
            Ok(store) => {
                block_in_place(|| copies::try_renew(state, copies::SEAL_KEY));
                return Ok(store);
            }
            Err(error) if matches!(error.downcast_ref(), Some(store::OpenError::Corrupt(_))) => error,
            Err(error) => return Err(error),
        };

        // Any 32 bytes pass as a key without a checksum, so the key may be what is damaged.
        let Some(other) = block_in_place(|| lock::other_sealer(state, self.credentials.lock().as_ref()))
        else {
            return Err(error);
        };
        let store = self.open_with(Arc::new(Seal(other)), raft_id, address).await?;
        if let Err(error) = block_in_place(|| copies::restore(state, copies::SEAL_KEY)) {
            store.close().await;
            return Err(error);
        }
        Ok(store)
    }

    async fn open_with(
        &self,
        seal: Arc<dyn store::Seal>,
        raft_id: u64,
        address: SocketAddr,
    ) -> anyhow::Result<Store> {
        let me = Member {
            id: raft_id,
            node: self.me(),
            address: address.to_string(),
        };
        let transport = Arc::new(manager::RaftTransport::new(
            self.node.connections.store.clone(),
            self.addresses(),
            self.superseded(me.clone()),
            self.note_removal(me.clone()),
        ));
        let mut options = store::Options::new(files::dir(&self.node.board.state), seal, me, transport);
        let (state, root) = (self.node.board.state.clone(), self.node.config.board_root.clone());
        options.newest_format = Arc::new(move |format| formats::store_may_have(&state, &root, format));
        Store::open_once_closed(options, CLOSE_TIMEOUT)
            .await
            .context("opening the store")
    }

    /// Lets this board be a manager over an open store.
    pub fn start(&self, store: Store, raft_id: u64) {
        let address = self.node.own.address.clone();
        let manager = Manager::start(store, self.me(), address, self.node.clock.clone());
        self.manager.send_replace(Some(manager));
        self.report_raft_number(Some(raft_id));
        tracing::info!(raft_id, "opened the manager's store");
    }

    /// Closes the store, if it is open.
    pub async fn close(&self) {
        self.report_raft_number(None);
        if let Some(manager) = self.manager.send_replace(None) {
            manager.close().await;
        }
        if let Some(copy) = self.standby.send_replace(None) {
            copy.close().await;
        }
    }

    /// The open store of this manager or standby.
    fn store(&self) -> Option<Store> {
        self.node.store().or_else(|| self.standby.borrow().clone())
    }

    /// Closes the store, and has it opened again as the managers want it.
    pub async fn open_again(&self) {
        self.close().await;
        // Wake the task that follows the managers' orders.
        self.generation.send_modify(|_| {});
    }

    /// Hides the manager from the Engine API and other boards until the guard is dropped, so that its store can't change.
    pub fn withhold(&self) -> Option<HiddenManager<'_>> {
        let manager = self.manager.send_replace(None)?;
        Some(HiddenManager {
            quorum: self,
            manager: Some(manager),
        })
    }

    /// Asks the leader, which may be this node, to remove this node from the quorum, and waits until it has.
    pub async fn ask_out(&self, uplink: &Uplink) {
        let me = self.me();
        let Some(manager) = self.manager.borrow().clone() else {
            return;
        };
        let mut status = manager.store().status();
        while let Err(error) = joining::step_out(uplink).await {
            let error = format!("{error:#}");
            tracing::warn!(error, "leaving the quorum failed, retrying");
            tokio::time::sleep(ASK_OUT_INTERVAL).await;
        }
        let _ = status
            .wait_for(|status| status.members.iter().all(|member| member.node != me))
            .await;
    }

    fn me(&self) -> NodeId {
        NodeId::from(self.credentials.identity().node_id())
    }

    /// Reports to the managers which store this board has.
    fn report_raft_number(&self, open: Option<u64>) {
        let lost = self.membership.get().lost;
        self.raft_numbers.send_replace(RaftNumbers { open, lost });
    }

    /// Sealing with this board's own key, which autolock may protect.
    fn seal(&self) -> anyhow::Result<Arc<dyn store::Seal>> {
        let (state, lock) = (&self.node.board.state, self.credentials.lock());
        let sealer = block_in_place(|| match lock::sealer(state, lock.as_ref()) {
            Err(error) if error.downcast_ref().is_some_and(pki::Error::is_damage) => {
                // The key and its copy are lost, and the store with them. Only a new store may get a new key.
                if store::exists(&files::dir(state))? {
                    return Err(store::OpenError::Corrupt(format!("{error:#}")).into());
                }
                atomicfile::remove(&lock::seal_file(state))?;
                lock::sealer(state, lock.as_ref())
            }
            sealer => sealer,
        });
        let sealer = sealer.context("loading the sealing key")?;
        Ok(Arc::new(Seal(sealer)))
    }

    /// Finds a node's addresses, which may have changed. The store's transport must not keep the node, which holds the store.
    fn addresses(&self) -> manager::Addresses {
        let node = Arc::downgrade(&self.node);
        Arc::new(move |wanted| {
            let node = node.upgrade();
            node.map_or_else(Vec::new, |node| candidates::of_node(&node, wanted.as_str()))
        })
    }

    /// Keeps the highest generation that another manager reports to `me`.
    fn superseded(&self, me: Member) -> manager::Superseded {
        let generation = self.generation.clone();
        Arc::new(move |reported| {
            generation.send_if_modified(|known| known.note(&me, reported));
        })
    }

    /// Records that another manager reports `me` as removed.
    fn note_removal(&self, me: Member) -> manager::Removed {
        let removed_manager = self.removed_manager.clone();
        Arc::new(move || {
            removed_manager.send_if_modified(|known| {
                let is_news = known.as_ref() != Some(&me);
                *known = Some(me.clone());
                is_news
            });
        })
    }
}

/// A manager that is hidden for a while.
pub(crate) struct HiddenManager<'a> {
    quorum: &'a Quorum,
    manager: Option<Manager>,
}

impl HiddenManager<'_> {
    /// The manager.
    pub fn manager(&self) -> Option<&Manager> {
        self.manager.as_ref()
    }

    /// Closes the manager for good.
    pub async fn close(mut self) {
        if let Some(manager) = self.manager.take() {
            manager.close().await;
        }
    }
}

impl Drop for HiddenManager<'_> {
    fn drop(&mut self) {
        if let Some(manager) = self.manager.take() {
            self.quorum.manager.send_replace(Some(manager));
        }
    }
}

pub(crate) struct Seal(pub pki::Sealer);

impl store::Seal for Seal {
    fn seal(&self, aad: &[u8], plain: &[u8]) -> Option<Vec<u8>> {
        self.0.seal(aad, plain).ok()
    }

    fn open(&self, aad: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        self.0.open(aad, sealed).ok()
    }
}

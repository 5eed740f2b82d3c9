//! Opening a store: its disk, openraft above it, and the tasks beside that.

use crate::disk::{Disk, DiskThread};
use crate::elections;
use crate::error::OpenError;
use crate::failure;
use crate::heartbeats;
use crate::leader_contact::LeaderContact;
use crate::link::LastContacts;
use crate::log::Log;
use crate::metrics;
use crate::network::Network;
use crate::options::{Options, raft_config};
use crate::removed::Removed;
use crate::runtime;
use crate::snapshot::{self, Receiver};
use crate::standby::STANDBY_IDS;
use crate::state_machine::{AppliedState, StateMachine};
use crate::status::{self, RaftStatus};
use crate::store::Store;
use crate::types::Raft;
use state::View;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// Between two looks whether a store is closed.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// The state up to the last committed entry. All that openraft reads later is read here too: what can't be opened is found now, not in the middle of an election.
///
/// The disk learns of a commit only with a later entry, and a standby may never hear a leader again. It applies its whole log: the only voter
/// takes no entry back.
fn read_state(disk: &Disk, is_standby: bool) -> failure::Result<AppliedState> {
    disk.vote()?;
    disk.purged()?;
    let (mut state, committed) = (AppliedState::of(disk.snapshot()?)?, disk.committed()?);
    // openraft would read them all again to apply them, while a board that starts has much else to do.
    disk.read_entries(|entry| {
        let committed = if is_standby { Some(entry.log_id) } else { committed };
        state.replay(entry, committed);
    })?;
    Ok(state)
}

impl Store {
    /// Opens the store on disk, or an empty one that waits to be founded or to be let in by a leader.
    ///
    /// # Errors
    /// [`OpenError`]
    pub async fn open(options: Options) -> Result<Self, OpenError> {
        let Options {
            dir,
            seal,
            me,
            transport,
            timing,
            newest_format,
        } = options;
        let (shown, views) = watch::channel(View::default());
        let removed = Removed::default();
        let (noted, is_standby) = (removed.clone(), STANDBY_IDS.contains(&me.id));
        let opening = tokio::task::spawn_blocking(move || {
            let disk = Disk::open(&dir, seal, newest_format)?;
            let (state, sizes) = (
                read_state(&disk, is_standby)?,
                (disk.log_bytes(), disk.snapshot_bytes()),
            );
            let disk = DiskThread::start(disk).map_err(|error| OpenError::Raft(error.to_string()))?;
            let state_machine = StateMachine::new(disk.clone(), state, noted, shown);
            Ok::<_, OpenError>((disk, state_machine, sizes))
        });
        let (disk, state_machine, (log_bytes, snapshot_bytes)) =
            opening.await.map_err(|error| match error.is_panic() {
                // redb may panic over a file that makes no sense.
                true => OpenError::Corrupt(error.to_string()),
                false => OpenError::Raft(error.to_string()),
            })??;
        let (failure, hang) = (disk.failure(), disk.hang());
        let snapshots = Receiver::new(disk.files().clone());
        let log = Log::new(disk, me.id);
        let (last_contacts, leader_contact) = (LastContacts::default(), LeaderContact::new());
        let transferring = Arc::new(watch::channel(false).0);
        let network = Network {
            me: me.id,
            transport: transport.clone(),
            last_contacts: last_contacts.clone(),
            transferring: transferring.subscribe(),
        };
        let config = raft_config(&timing).map_err(OpenError::Settings)?;
        let raft = Raft::new(me.id, Arc::new(config), network, log, state_machine)
            .await
            .map_err(|error| OpenError::Raft(error.to_string()))?;

        let metrics = metrics::without_ticks(&raft);
        tokio::spawn(elections::stand_when_due(
            raft.clone(),
            metrics.clone(),
            transport.clone(),
            leader_contact.clone(),
            timing,
        ));
        tokio::spawn(elections::replace_closed_leaders(
            raft.clone(),
            metrics.clone(),
            transport.clone(),
            leader_contact.clone(),
        ));
        let replaced = Arc::new(AtomicBool::new(false));
        runtime::spawn(heartbeats::bridge_pauses(
            raft.clone(),
            metrics.clone(),
            transport,
            transferring.subscribe(),
            replaced.clone(),
            timing.heartbeat,
        ));
        let (sender, status) = watch::channel(RaftStatus::default());
        runtime::spawn(status::follow(
            raft.clone(),
            last_contacts,
            leader_contact.clone(),
            replaced,
            sender,
        ));
        tokio::spawn(snapshot::take_when_due(
            raft.clone(),
            metrics.clone(),
            views.clone(),
            timing.snapshot_every,
        ));
        tokio::spawn(snapshot::limit_log(
            raft.clone(),
            metrics.clone(),
            log_bytes,
            snapshot_bytes,
            timing.log_bytes,
        ));
        Ok(Self {
            raft,
            metrics,
            me,
            timing,
            views,
            removed,
            status,
            failure,
            hang,
            snapshots,
            leader_contact,
            transferring,
            turns: Arc::default(),
            unanswered_commits: Arc::default(),
            missed_by_standby: Arc::default(),
        })
    }

    /// Opens the store like [`Store::open`], and waits up to `patience` for one that was closed a moment ago and still has work under way.
    /// An opening that has begun takes as long as it takes: a large store on a slow card would never be opened otherwise.
    ///
    /// # Errors
    /// [`OpenError`]
    pub async fn open_once_closed(options: Options, patience: Duration) -> Result<Self, OpenError> {
        let until = Instant::now() + patience;
        loop {
            match Self::open(options.clone()).await {
                Err(OpenError::Busy) if Instant::now() < until => tokio::time::sleep(RETRY_INTERVAL).await,
                opened => return opened,
            }
        }
    }
}

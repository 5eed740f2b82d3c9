//! The cluster's shares on this board.
//!
//! The leader sends all shares, and the board keeps them in memory. A share gets a volume's folder at its first use here. That folder is the
//! mount point, and its `volume.json` has the options without the password, so a share without one is mounted after a boot without a leader.
//!
//! ```text
//!  copies   the folders, and what the board lists and reports
//!  mount    mounting and remounting; containers that wait
//!  watch    mounted shares: a server that is away, a stale mount
//!  cut_off  a killed program that the kernel holds for a server; `smb_refusal` is its part for SMB
//!  server   reaching a server, and the meaning of its refusals
//!  trial    mounting a source for a moment
//! ```

mod copies;
mod cut_off;
mod mount;
mod server;
mod smb_refusal;
#[cfg(test)]
mod tests;
mod trial;
mod watch;

pub(crate) use copies::ShareCopy;
pub use mount::OpenShare;

use crate::Volumes;
use model::{ContainerSpec, Share, ShareFault};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::time::Instant;

/// What the board knows of shares.
#[derive(Default)]
pub(crate) struct Shares {
    /// None until a leader has sent them.
    known: Mutex<Option<Arc<BTreeMap<String, Share>>>>,
    /// The shares that are mounted or have a fault.
    states: Mutex<BTreeMap<String, State>>,
    /// The SMB servers that are being cut off.
    refused: Mutex<BTreeSet<SocketAddr>>,
    /// Notified when the list changes, or a share needs watching.
    changed: tokio::sync::watch::Sender<()>,
}

/// The state of a share that is in use.
#[derive(Default)]
struct State {
    fault: Option<Fault>,
    /// The number of [`OpenShare`]s.
    handles: usize,
    /// True if the mount is of no use any more, even with its server back.
    is_broken: bool,
}

/// A fault with its times.
struct Fault {
    fault: ShareFault,
    /// The revision of the share that had it.
    revision: u64,
    since: Instant,
    /// The last attempt that asked the server.
    tried: Instant,
    /// The last time that anybody needed the share.
    needed: Instant,
}

impl Volumes {
    /// Takes the leader's list of shares. Does not block: [`Self::update_share_copies`] does the work on the card.
    pub fn set_shares(&self, shares: Vec<Share>) {
        let valid = shares
            .into_iter()
            .filter(|share| model::check_volume_name(&share.name).is_ok());
        let shares = Arc::new(
            valid
                .map(|share| (share.name.clone(), share))
                .collect::<BTreeMap<_, _>>(),
        );

        let before = self.shared.shares.known.lock().replace(shares.clone());
        if before.as_ref() != Some(&shares) {
            self.shared.shares.changed.send_replace(());
        }
        if before.unwrap_or_default() != shares {
            self.shared.changed.notify_one();
        }
    }

    /// Changes with the list of shares, and when a share needs watching.
    pub fn share_changes(&self) -> tokio::sync::watch::Receiver<()> {
        self.shared.shares.changed.subscribe()
    }

    /// The cluster's share of this name, with its password.
    pub fn share(&self, name: &str) -> Option<Share> {
        self.known_shares()?.get(name).cloned()
    }

    fn known_shares(&self) -> Option<Arc<BTreeMap<String, Share>>> {
        self.shared.shares.known.lock().clone()
    }

    /// The reason why a container waits for one of its shares.
    pub fn share_wait(&self, container: &ContainerSpec) -> Option<String> {
        let mut names = container
            .mounts
            .iter()
            .flatten()
            .filter_map(|mount| mount.source.as_deref());
        names.find_map(|name| Some(wait_text(name, &self.share_fault(name)?)))
    }

    /// The reason why a share that is in use does not work.
    pub fn share_fault(&self, name: &str) -> Option<ShareFault> {
        Some(
            self.shared
                .shares
                .states
                .lock()
                .get(name)?
                .fault
                .as_ref()?
                .fault
                .clone(),
        )
    }

    pub(crate) fn share_faults(&self) -> BTreeMap<String, ShareFault> {
        let states = self.shared.shares.states.lock();
        let faults = states
            .iter()
            .filter_map(|(name, state)| Some((name.clone(), state.fault.as_ref()?.fault.clone())));
        faults.collect()
    }

    /// Changes a share's state, and has the share watched from now on.
    fn edit_share_state<T>(&self, name: &str, change: impl FnOnce(&mut State) -> T) -> T {
        let mut states = self.shared.shares.states.lock();
        if !states.contains_key(name) {
            self.shared.shares.changed.send_replace(());
        }
        change(states.entry(name.to_owned()).or_default())
    }

    /// Notes the outcome of asking a share's server.
    fn note_share_outcome(&self, name: &str, revision: u64, fault: Option<&ShareFault>) {
        let now = Instant::now();
        let before = self.edit_share_state(name, |state| {
            let before = state.fault.take();
            let since = before.as_ref().map_or(now, |before| before.since);
            state.fault = fault.map(|fault| Fault {
                fault: fault.clone(),
                revision,
                since,
                tried: now,
                needed: now,
            });
            before.map(|before| before.fault)
        });

        if before.as_ref() != fault {
            match fault {
                Some(fault) => tracing::warn!(share = name, error = fault.text, "a share is unavailable"),
                None => tracing::info!(share = name, "a share is available again"),
            }
            self.shared.changed.notify_one();
        }
    }
}

fn wait_text(name: &str, fault: &ShareFault) -> String {
    format!("share {name}: {}", fault.text)
}

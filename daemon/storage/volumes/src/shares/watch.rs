//! Watching the shares that are in use.

use super::cut_off::shut_down;
use super::mount::STALE_FILE;
use super::server;
use crate::{Volumes, device};
use fsutil::mounts::Mounts;
use fsutil::threads::run_blocking;
use model::{Share, ShareFault, ShareFaultKind};
use nix::errno::Errno;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

/// The time after which the fault of a share that nobody needs any more is forgotten.
const FAULT_LIFE: Duration = Duration::from_secs(30);
/// The timeout for a look at a mount, and for an unmount.
const TIMEOUT: Duration = Duration::from_secs(10);

impl Volumes {
    /// The shares that are mounted or have a fault.
    pub fn watched_shares(&self) -> Vec<String> {
        self.shared.shares.states.lock().keys().cloned().collect()
    }

    /// Checks a watched share: notes its server's absence or return, replaces a mount that is outdated or broken, and unmounts a share
    /// that nobody needs. Returns the containers that have to restart, as they have a mount that was replaced.
    pub async fn check_share(&self, name: &str, has_ended: fn(&Path) -> bool) -> Vec<String> {
        let (this, volume) = (self.clone(), name.to_owned());
        let is_needed = run_blocking(move || this.is_needed(&volume, "", has_ended))
            .await
            .unwrap_or(true);
        let found = self.look_at_share(name).await;
        let is_broken = self.edit_share_state(name, |state| state.is_broken);
        if !found
            .as_ref()
            .is_ok_and(|found| found.is_mounted || is_broken && is_needed)
        {
            self.forget_unneeded(name);
            return Vec::new();
        }
        if !is_needed {
            self.unmount_share(name, "", has_ended).await;
            return Vec::new();
        }

        if self.mount_share(name).await.is_err() {
            return Vec::new();
        }
        if self.has_failed(name).await {
            self.edit_share_state(name, |state| state.is_broken = true);
        }

        let (this, name) = (self.clone(), name.to_owned());
        let stale = run_blocking(move || {
            let mut users = this.users(&name).unwrap_or_default();
            users.retain(|id| this.shared.containers.join(id).join(STALE_FILE).exists());
            users
        });
        stale.await.unwrap_or_default()
    }

    fn forget_unneeded(&self, name: &str) {
        let mut states = self.shared.shares.states.lock();
        let is_needed = states.get(name).is_some_and(|state| {
            state.handles > 0
                || state
                    .fault
                    .as_ref()
                    .is_some_and(|fault| fault.needed.elapsed() < FAULT_LIFE)
        });
        // A mount that is under way has found the state, and would not have it watched again.
        let is_mounting = self.mount_lock(name).try_lock().is_err();
        if !is_needed && !is_mounting && states.remove(name).is_some_and(|state| state.fault.is_some()) {
            self.shared.changed.notify_one();
        }
    }

    /// True if the server answers at the address of the mount; false if it has another address now.
    ///
    /// # Errors
    /// If it answers nowhere.
    pub(super) async fn reaches_mounted(&self, share: &Share) -> Result<bool, ShareFault> {
        let Some(address) = self.mounted_address(&share.name).await else {
            return Ok(true);
        };
        let Err(silence) = server::connect(&share.source, address).await else {
            return Ok(true);
        };
        let found = server::locate(&share.source).await.map_err(|_| silence)?;
        Ok(found.is_none_or(|found| found == address))
    }

    pub(super) async fn mounted_address(&self, name: &str) -> Option<IpAddr> {
        let (this, name) = (self.clone(), name.to_owned());
        let address = run_blocking(move || {
            Mounts::read()
                .ok()?
                .option_at(&this.data(&name), "addr")?
                .parse()
                .ok()
        });
        address.await.ok()?
    }

    /// True if the server rejects the mount, as after it has got another disk or another password.
    async fn has_failed(&self, name: &str) -> bool {
        let (this, name) = (self.clone(), name.to_owned());
        // SMB fails a request that a reconnection has interrupted.
        let is_lasting = |error| {
            !matches!(
                error,
                Errno::EAGAIN | Errno::EINTR | Errno::ECONNABORTED | Errno::EHOSTDOWN
            )
        };
        let look = move || {
            // An SMB mount that was shut down still answers the first.
            let data = this.data(&name);
            let looked = nix::sys::statfs::statfs(&data).and_then(|_| nix::sys::stat::stat(&data));
            looked.is_err_and(is_lasting)
        };
        let looked = async { self.shared.remote_threads.acquire(TIMEOUT).await?.run(look).await };
        matches!(tokio::time::timeout(TIMEOUT, looked).await, Ok(Ok(true)))
    }

    /// Unmounts a share, unless another container than `ended` needs it. Never waits long for the server.
    pub(crate) async fn unmount_share(&self, name: &str, ended: &str, has_ended: fn(&Path) -> bool) {
        let is_away = self
            .share_fault(name)
            .is_some_and(|fault| fault.kind == ShareFaultKind::Away);
        let (this, volume, ended) = (self.clone(), name.to_owned(), ended.to_owned());
        let unmounted = async {
            let lock = self.mount_lock(name).lock_owned().await;
            let work = move || {
                let (_lock, data) = (lock, this.data(&volume));
                if this.is_needed(&volume, &ended, has_ended) {
                    return Ok(());
                }
                if is_away {
                    shut_down(&data);
                }
                this.edit_share_state(&volume, |state| state.is_broken = false);
                device::unmount(&data)
            };
            self.shared.remote_threads.acquire(TIMEOUT).await?.run(work).await
        };

        // The watch retries.
        if let Ok(Ok(Err(error))) = tokio::time::timeout(TIMEOUT, unmounted).await {
            tracing::warn!(share = name, %error, "unmounting a share failed");
        }
    }
}

//! Mounting a share, for containers and for the daemon's own work.

use super::server::{self, fault};
use super::wait_text;
use crate::device::{self, Device};
use crate::uses::known_uses;
use crate::{NewVolume, Volumes};
use exec::Error;
use fsutil::threads::run_blocking;
use model::errdefs::Reason;
use model::{Share, ShareFault, ShareFaultKind, ShareSource};
use nix::errno::Errno;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::Instant;

/// The timeout for a mount whose server has taken a connection. A NAS may have to spin its disks up.
const MOUNT_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause between the attempts of a container that waits.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after a refused password. A NAS blocks addresses that keep guessing.
const PASSWORD_PAUSE: Duration = Duration::from_secs(5 * 60);
/// The absence of a server after which the daemon's own work gives up.
const PATIENCE: Duration = Duration::from_secs(2 * 60);
/// In a container's folder: its process has a mount that was replaced.
pub(super) const STALE_FILE: &str = "stale-share";
/// In a share's folder: the mount that is about to replace the one at `_data`.
const NEXT: &str = "_next";

/// What the card and the table of mounts say of a share.
pub(super) struct Found {
    /// The leader's share, or else the copy on the card.
    pub share: Share,
    pub lacks_password: bool,
    pub is_mounted: bool,
    /// True if it is mounted with other options than the share's.
    pub is_outdated: bool,
}

/// A share that stays mounted while this value lives.
pub struct OpenShare {
    volumes: Volumes,
    name: String,
    path: PathBuf,
}

impl OpenShare {
    /// The share's top folder.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns once the server has been away for two minutes. System calls that were waiting for the server have failed by then.
    pub async fn lost(&self) -> ShareFault {
        loop {
            tokio::time::sleep(RETRY_INTERVAL).await;
            let lasting = self.volumes.edit_share_state(&self.name, |state| {
                let fault = state
                    .fault
                    .as_ref()
                    .filter(|fault| fault.since.elapsed() >= PATIENCE)?;
                Some(fault.fault.clone())
            });
            if let Some(fault) = lasting {
                self.volumes.cut_off(&self.name).await;
                return fault;
            }
        }
    }
}

impl Drop for OpenShare {
    fn drop(&mut self) {
        // The watch unmounts it, so that requests in a row share one mount.
        self.volumes.edit_share_state(&self.name, |state| {
            state.handles = state.handles.saturating_sub(1)
        });
    }
}

impl Volumes {
    /// Mounts a share for the daemon's own work.
    ///
    /// # Errors
    /// [`Error::Temporary`] with the reason, without a long wait if the server is away.
    pub async fn open_share(&self, name: &str) -> Result<OpenShare, Error> {
        let (this, new) = (
            self.clone(),
            NewVolume {
                name: name.to_owned(),
                ..NewVolume::default()
            },
        );
        let path = run_blocking(move || {
            let _lock = this.shared.lock.lock();
            if this.share(&new.name).is_none() && this.known_metadata(&new.name).share.is_none() {
                return Err(Error::Temporary(format!(
                    "this board knows no share {}: see bramble share ls",
                    new.name
                )));
            }
            let volume = this.create_locked(new)?;
            Ok(this.data(&volume.name))
        });
        let path = path.await??;

        self.edit_share_state(name, |state| state.handles += 1);
        let open = OpenShare {
            volumes: self.clone(),
            name: name.to_owned(),
            path,
        };
        let mounted = self.mount_share(name).await;
        mounted.map_err(|fault| Error::Temporary(wait_text(name, &fault)))?;
        Ok(open)
    }

    /// True if the daemon's own work has the share open.
    pub(crate) fn is_share_open(&self, name: &str) -> bool {
        self.shared
            .shares
            .states
            .lock()
            .get(name)
            .is_some_and(|state| state.handles > 0)
    }

    /// Mounts the shares among a container's volumes.
    ///
    /// # Errors
    /// [`Reason::WaitsForShare`] with the fault.
    pub(crate) async fn mount_shares(&self, container: &str, names: &[String]) -> Result<(), Error> {
        for name in names {
            let mounted = Box::pin(self.mount_share(name)).await;
            mounted.map_err(|fault| Error::Because(Reason::WaitsForShare, wait_text(name, &fault)))?;
        }
        if !names.is_empty() {
            let marker = self.shared.containers.join(container).join(STALE_FILE);
            let _ = tokio::fs::remove_file(marker).await;
        }
        Ok(())
    }

    /// Retries until all shares of a container are mounted. Unlike [`Self::acquire`], it writes nothing to the card meanwhile.
    pub async fn wait_for_shares(&self, container: &str) {
        loop {
            tokio::time::sleep(RETRY_INTERVAL).await;
            if self
                .mount_shares(container, &self.shares_of(container).await)
                .await
                .is_ok()
            {
                return;
            }
        }
    }

    /// The names of the shares that a container uses.
    pub(super) async fn shares_of(&self, container: &str) -> Vec<String> {
        let (this, folder) = (self.clone(), self.shared.containers.join(container));
        let names = run_blocking(move || {
            let names = known_uses(&folder).into_iter().map(|used| used.name);
            names.filter(|name| this.is_share_copy(name)).collect()
        });
        names.await.unwrap_or_default()
    }

    /// True if a volume's folder is a share's. Blocks.
    pub(crate) fn is_share_copy(&self, name: &str) -> bool {
        !self.is_replicated(name) && self.known_metadata(name).share.is_some()
    }

    pub(super) async fn look_at_share(&self, name: &str) -> Result<Found, ShareFault> {
        let (this, name) = (self.clone(), name.to_owned());
        let found = run_blocking(move || {
            let metadata = this.metadata(&name).map_err(|error| error.to_string())?;
            let (copy, known) = (metadata.share.unwrap_or_default(), this.share(&name));
            let saved = metadata
                .options
                .as_ref()
                .and_then(ShareSource::of_options)
                .ok_or("the board has no folder for it")?;
            let is_mounted = device::is_mounted(&this.data(&name)).map_err(|error| error.to_string())?;

            let lacks_password = known.is_none() && copy.needs_password;
            let labels = metadata.labels.unwrap_or_default();
            let share = known.unwrap_or(Share {
                name,
                source: saved,
                labels,
                revision: copy.revision,
                ..Share::default()
            });
            Ok(Found {
                is_outdated: is_mounted && share.revision != copy.revision,
                share,
                lacks_password,
                is_mounted,
            })
        });
        let found: Result<Found, String> = found.await.map_err(|error| error.to_string()).flatten();
        found.map_err(|text| fault(ShareFaultKind::Other, text))
    }

    /// Makes sure that a share is mounted with its current options, and that its server answers.
    pub(super) async fn mount_share(&self, name: &str) -> Result<(), ShareFault> {
        let found = self.look_at_share(name).await?;
        if let Some(refusal) = self.recent_refusal(&found.share) {
            return Err(refusal);
        }

        let mounted = tokio::time::timeout(MOUNT_TIMEOUT, self.mount_in_turn(name)).await;
        let outcome = mounted.unwrap_or_else(|_| Err(server::silence(&found.share.source)));
        self.note_share_outcome(name, found.share.revision, outcome.as_ref().err());
        outcome
    }

    /// The last refusal of the share's password, until the server may be asked again.
    fn recent_refusal(&self, share: &Share) -> Option<ShareFault> {
        let mut states = self.shared.shares.states.lock();
        let last = states.get_mut(&share.name)?.fault.as_mut()?;
        last.needed = Instant::now();

        let is_guess = last.fault.kind == ShareFaultKind::Access && share.source.password.is_some();
        (is_guess && last.revision == share.revision && last.tried.elapsed() < PASSWORD_PAUSE)
            .then(|| last.fault.clone())
    }

    async fn mount_in_turn(&self, name: &str) -> Result<(), ShareFault> {
        let lock = self.mount_lock(name).lock_owned().await;
        let found = self.look_at_share(name).await?;
        let is_broken = self.edit_share_state(name, |state| state.is_broken);
        if found.is_mounted && !found.is_outdated && !is_broken && self.reaches_mounted(&found.share).await? {
            return Ok(());
        }
        if found.lacks_password {
            return Err(fault(
                ShareFaultKind::Other,
                "its password comes from the leader, which has not sent it yet",
            ));
        }

        let device = self.share_device(&found.share.source).await?;
        let this = self.clone();
        let work = move || {
            let _lock = lock;
            let mounted = this.replace_mount(&found.share, &device, found.is_mounted || is_broken);
            mounted.map_err(|error| server::refusal(&found.share.source, error))
        };
        let done = async {
            self.shared
                .remote_threads
                .acquire(MOUNT_TIMEOUT)
                .await?
                .run(work)
                .await
        };
        done.await
            .map_err(|error| fault(ShareFaultKind::Other, error.to_string()))?
    }

    /// Mounts a share. An earlier mount stays until the new one has worked, or a container that is about to start would get the card's folder.
    fn replace_mount(&self, share: &Share, device: &Device, had_mount: bool) -> Result<(), Errno> {
        let (name, errno) = (&share.name, |error: std::io::Error| {
            Errno::try_from(error).unwrap_or(Errno::EIO)
        });
        let (data, next) = (self.data(name), self.folder(name).join(NEXT));
        if had_mount {
            device::unmount(&next)
                .and_then(|()| std::fs::create_dir_all(&next))
                .map_err(errno)?;
            device.mount_new(&next)?;

            self.note_stale_users(name);
            let moved = device::move_mount(&next, &data);
            let _ = std::fs::remove_dir(&next);
            moved.map_err(errno)?;
        } else {
            device.mount_new(&data)?;
        }

        self.edit_share_state(name, |state| state.is_broken = false);
        self.write_share_copy(name, share).map_err(errno)
    }

    /// Marks the containers of a volume for a restart, as the files at the volume's place are about to be others. Blocks.
    pub(super) fn note_stale_users(&self, name: &str) {
        for id in self.users(name).unwrap_or_default() {
            if let Err(error) = std::fs::write(self.shared.containers.join(&id).join(STALE_FILE), "") {
                tracing::warn!(container = id, %error, "marking a container for a restart failed");
            }
        }
    }
}

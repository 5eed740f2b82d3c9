//! The folders of shares on this board, and shares among the board's volumes.

use crate::metadata::{self, Metadata};
use crate::remove::{discard, failed};
use crate::{VolumeError, Volumes, device, folder_names, is_empty};
use model::{Contents, InventoryEntry, Share, ShareSource, Volume, VolumeInventory, VolumeStatus};
use serde::{Deserialize, Serialize};

/// The part of a volume's metadata that makes the volume a share's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ShareCopy {
    /// The revision that the options are of. While the share is mounted, that of the mount.
    pub revision: u64,
    /// True if the options lack a password.
    pub needs_password: bool,
}

impl Metadata {
    /// The same metadata with a share's options.
    pub(crate) fn of_share(self, share: &Share) -> Self {
        Self {
            labels: Some(share.labels.clone()).filter(|labels| !labels.is_empty()),
            options: Some(share.source.public_options()),
            share: Some(ShareCopy {
                revision: share.revision,
                needs_password: share.source.password.is_some(),
            }),
            ..self
        }
    }

    fn server_source(&self) -> Option<ShareSource> {
        ShareSource::of_options(self.options.as_ref()?)
    }
}

impl Volumes {
    /// The share that a name means on this board. None also if the board has a volume of that name with files of its own. Blocks.
    pub(crate) fn share_here(&self, name: &str) -> Option<Share> {
        let share = self.share(name)?;
        let has_own_files = self.find(name).is_some() && {
            let metadata = self.known_metadata(name);
            match metadata.options {
                Some(_) => metadata.server_source().is_none(),
                None => self.check_not_held(name).is_err() || !is_empty(&self.data(name)),
            }
        };
        (!has_own_files && !self.is_replicated(name)).then_some(share)
    }

    /// Makes room for a share's folder, for a caller that has the lock. Returns the share, if the name is a share's.
    ///
    /// # Errors
    /// If the board has other files under the share's name: a program would take them for the share's.
    pub(crate) fn clear_for_share(&self, name: &str) -> Result<Option<Share>, VolumeError> {
        if self.share(name).is_none() {
            return Ok(None);
        }
        let share = self.share_here(name).ok_or_else(|| {
            VolumeError::Invalid(format!(
                "{name} is a share, but this board has other files under that name: copy what you need of them, then remove them \
                 (docker volume rm BOARD/{name})"
            ))
        })?;

        if self.find(name).is_some()
            && self
                .metadata(name)
                .is_ok_and(|metadata| metadata.options.is_none())
        {
            self.note_stale_users(name);
            if let Some(empty) = self.put_aside(name)? {
                failed(name, discard(&empty))?;
            }
        }
        Ok(Some(share))
    }

    /// Brings the folders of shares up to date with the leader's list, and has the mounted ones watched. True if the folder of a removed
    /// share is still in use, and needs another call. Blocks.
    pub fn update_share_copies(&self) -> bool {
        let mut has_leftover = false;
        for name in folder_names(&self.shared.volumes).filter(|name| self.find(name).is_some()) {
            match self.update_share_copy(&name) {
                Ok(()) => {}
                Err(VolumeError::InUse { .. }) => has_leftover = true,
                Err(error) => tracing::warn!(volume = name, %error, "updating the folder of a share failed"),
            }
        }
        has_leftover
    }

    fn update_share_copy(&self, name: &str) -> Result<(), VolumeError> {
        let metadata = self.known_metadata(name);
        let is_removed = self.known_shares().is_some() && self.share(name).is_none();
        if metadata.share.is_some() && is_removed {
            return self.remove(name, true);
        }
        let share = self.share_here(name);
        if metadata.share.is_none() && share.is_none() {
            return Ok(());
        }

        let is_mounted = device::is_mounted(&self.data(name)).unwrap_or(true);
        if is_mounted {
            self.edit_share_state(name, |_| ());
        }
        // A mount that is under way writes the metadata itself.
        let (Some(share), Ok(_mounting)) = (share, self.mount_lock(name).try_lock_owned()) else {
            return Ok(());
        };

        let _lock = self.shared.lock.lock();
        if metadata.options.is_none() {
            // A program that uses the empty volume may be about to write. The next container on the share replaces the volume.
            return if self.users(name)?.is_empty() {
                self.clear_for_share(name).map(drop)
            } else {
                Ok(())
            };
        }
        if is_mounted && metadata.share.is_some() {
            return Ok(());
        }

        let is_other_mount = is_mounted && metadata.server_source().as_ref() != Some(&share.source);
        let revision = if is_other_mount { 0 } else { share.revision };
        let written = self.write_share_copy(name, &Share { revision, ..share });
        written.map_err(|error| VolumeError::Failed(error.to_string()))
    }

    /// Saves a share's options in its folder, unless they are there.
    pub(super) fn write_share_copy(&self, name: &str, share: &Share) -> std::io::Result<()> {
        let old = self.known_metadata(name);
        let new = old.clone().of_share(share);
        if new == old {
            return Ok(());
        }
        atomicfile::write_json(&self.folder(name).join(metadata::FILE), &new)
    }

    /// The shares that their names mean on this board.
    fn shares_here(&self) -> Vec<Share> {
        let known = self.known_shares().unwrap_or_default();
        known.keys().filter_map(|name| self.share_here(name)).collect()
    }

    /// Adds the shares to a list of the board's volumes, in place of their folders.
    pub(crate) fn list_shares(&self, all: &mut Vec<Volume>) {
        for share in self.shares_here() {
            let folder = all
                .iter()
                .position(|volume| volume.name == share.name)
                .map(|at| all.remove(at));
            let in_use = folder
                .and_then(|folder| folder.status)
                .is_some_and(|status| status.in_use);
            all.push(Volume {
                created_at: share.meta.created_at,
                labels: Some(share.labels).filter(|labels| !labels.is_empty()),
                options: Some(share.source.public_options()),
                status: Some(VolumeStatus {
                    is_share: true,
                    in_use,
                    ..VolumeStatus::default()
                }),
                ..self.describe(&share.name)
            });
        }
        all.sort_by(|a, b| a.name.cmp(&b.name));
    }

    /// Adds the shares and their faults to an inventory, and the volumes on servers that are yet to become shares.
    pub(crate) fn report_shares(&self, inventory: &mut VolumeInventory) {
        for share in self.shares_here() {
            let entry = InventoryEntry {
                contents: Contents::Remote,
                created_at: Some(share.meta.created_at),
                ..InventoryEntry::default()
            };
            inventory.volumes.insert(share.name, entry);
        }
        inventory.share_faults = self.share_faults();

        let on_servers = inventory.volumes.iter().filter(|(name, entry)| {
            entry.contents == Contents::Remote && !entry.is_anonymous && self.share(name).is_none()
        });
        let unshared = on_servers.filter_map(|(name, _)| {
            let metadata = Some(self.known_metadata(name)).filter(|metadata| metadata.share.is_none())?;
            Some((
                name.clone(),
                (metadata.server_source()?, metadata.labels.unwrap_or_default()),
            ))
        });
        inventory.unshared = unshared.take(model::MAX_SHARES).collect();
    }
}

//! Hands a disk over to the board's system, which erases it.

use crate::device::Device;
use crate::{Disks, blocking, content, format, rules};
use model::DiskAction;
use model::errdefs::Error;

impl Disks {
    /// Checks that a disk is still what its owner has agreed to erase, and that it has the size that it claims. The second check overwrites
    /// parts of the disk. The board then forgets the disk, if it was a data disk.
    ///
    /// # Errors
    /// If there is no such disk, it may not be erased, or it fails.
    pub async fn give_up(&self, device: &str, consent: &str) -> Result<(), Error> {
        let gone = || Error::NotFound(format!("{device} is not plugged in"));
        let failed = |error: String| Error::Conflict(format!("{device}: {error}"));
        let disk = self.list().await.into_iter().find(|disk| disk.is_called(device));
        let mut disk = disk.ok_or_else(gone)?;
        let root = self.0.config.board_root.clone();
        let all = blocking(move || Ok(Device::all(&root))).await.map_err(failed)?;
        let found = all.into_iter().find(|one| one.name == device).ok_or_else(gone)?;

        // The list does not wait for a slow disk, so its digest may be old.
        let _lock = format::lock(&found).await.map_err(failed)?;
        let digest = content::read(&found).await.map_err(failed)?.digest;
        disk.consent = disk.consent.map(|_| digest);
        rules::check(&disk, &DiskAction::Erase(consent.to_owned())).map_err(Error::Conflict)?;

        tracing::info!(device, contents = ?disk.contents, "erasing a disk for the system, as a user has asked");
        let checked = blocking(move || format::check_capacity(&found.open_exclusively(true)?, found.size));
        checked.await.map_err(failed)?;
        match &disk.name {
            Some(name) => self.0.forget(name).await.map_err(failed),
            None => Ok(()),
        }
    }
}

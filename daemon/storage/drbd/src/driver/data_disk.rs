//! A copy on a data disk, which may be unplugged at any time. While its disk is missing, a copy is treated like one on a failed card, but its files
//! don't count as lost.

use super::Driver;
use crate::copy::CopyFiles;
use crate::device::Disk;
use crate::place::{self, Place};
use crate::step::Seen;
use exec::Error;
use fsutil::threads::run_blocking;
use model::VolumeAssignment;

impl Driver {
    /// Finds out where the copy's files are now.
    pub(super) async fn locate(&mut self) -> Result<(), Error> {
        let (state, id) = (self.shared.state.clone(), self.id.clone());
        let found = run_blocking(move || Place::of(&state, id.as_str())).await?;
        if found.copies != self.files.copies {
            self.copy = CopyFiles::new(&found.copies, self.id.as_str());
        }
        if found != self.files {
            (self.files, self.assigned) = (found, None);
        }
        Ok(())
    }

    /// Chooses the place for new files.
    pub(super) async fn choose_place(&mut self, want: &VolumeAssignment) -> Result<(), Error> {
        let (state, want) = (self.shared.state.clone(), want.clone());
        let chosen = run_blocking(move || place::choose(&state, &want)).await?;
        chosen.map_err(|error| Error::Temporary(format!("recording the disk of a copy: {error}")))?;
        self.locate().await
    }

    /// Forgets the place of a copy that is gone.
    pub(super) async fn forget_place(&self) -> Result<(), Error> {
        let (state, id) = (self.shared.state.clone(), self.id.clone());
        let forgotten = run_blocking(move || place::forget(&state, id.as_str())).await?;
        forgotten.map_err(|error| Error::Temporary(format!("forgetting the disk of a copy: {error}")))
    }

    /// Takes the files of a missing disk from the kernel, so that the disk can be unmounted. A writer goes on with the other copy if it can.
    pub(super) async fn release_disk(&mut self, seen: &Seen) -> Result<(), Error> {
        match seen.device {
            Some(device) if !device.primary => {
                (self.address, self.peer) = (None, None);
                self.drbd.down().await;
            }
            Some(device) if device.disk == Disk::Diskless => {}
            Some(device) if device.is_connected() && device.peer_disk == Disk::UpToDate => {
                self.drbd.detach().await?
            }
            Some(_) => self.give_up("its disk is missing").await?,
            None => {}
        }
        self.copy.detach().await
    }
}

//! A copy's files, on the board's data partition or on a data disk.
//!
//! ```text
//!  STATE/replicated/ID/data       what the volume's device has, of the volume's whole size from the beginning
//!                      metadata   DRBD's, apart: so the file can grow at any moment
//!                      behind     while the other copy has more than this one, because this card failed
//!                      incomplete  until these files have had everything for the first time
//!                      incarnation   the number of these files ([`model::VolumeCopy::incarnation`])
//!                      assigned   the last assignment's generation, and whether the copy had everything
//!             kept-ID/            the same of a copy that the managers don't know ([`kept`])
//! ```

use crate::bypass::Bypass;
use crate::device::{Device, Disk};
use crate::drbd::{Drbd, load};
use crate::loop_device::LoopDevice;
use crate::{kept, removed};
use exec::Error;
use fsutil::threads::run_blocking;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::statvfs::statvfs;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// DRBD's metadata have a bit for each 4 KiB. The file has room for those of 1 TiB, of which the card has only what is needed.
const METADATA: u64 = 33 << 20;
/// The name of the file with the volume's blocks.
const DATA: &str = "data";
/// The marker file that exists while the other copy is ahead.
const BEHIND: &str = "behind";
/// The marker file that exists until these files have been fully synced for the first time.
const INCOMPLETE: &str = "incomplete";
/// The name of the file with the number of these files.
const INCARNATION: &str = "incarnation";
/// The name of the file with the facts of the last assignment.
const ASSIGNED: &str = "assigned";
/// The facts of the last assignment of files that have nothing.
pub(crate) const EMPTY: (u64, bool) = (0, false);
/// The byte offset of the ext4 magic number in the data.
const MAGIC: u64 = 1080;
/// The prefix of a folder that is being created. No volume ID starts with it.
const UNFINISHED: &str = ".half-";

/// The files of a copy.
#[derive(Clone, Debug)]
pub(crate) struct CopyFiles {
    folder: PathBuf,
    /// Locked while devices of the data are made or removed.
    bypass: Arc<Mutex<Bypass>>,
}

impl CopyFiles {
    pub fn new(all: &Path, id: &str) -> Self {
        Self::at(all.join(id))
    }

    fn at(folder: PathBuf) -> Self {
        let bypass = Arc::new(Mutex::new(Bypass::new(folder.join(DATA))));
        Self { folder, bypass }
    }

    fn data(&self) -> PathBuf {
        self.folder.join(DATA)
    }

    fn metadata(&self) -> PathBuf {
        self.folder.join("metadata")
    }

    /// The size of its file; none if there is none.
    pub fn size(&self) -> Option<u64> {
        std::fs::metadata(self.data()).ok().map(|file| file.len())
    }

    /// The number of these files.
    pub fn incarnation(&self) -> u64 {
        let number = std::fs::read_to_string(self.folder.join(INCARNATION)).unwrap_or_default();
        number.trim().parse().unwrap_or_default()
    }

    /// The volume's generation in the last assignment, and whether this copy was up to date; `None` if unknown.
    pub fn last_assigned(&self) -> Option<(u64, bool)> {
        atomicfile::read_json(&self.folder.join(ASSIGNED)).ok().flatten()
    }

    /// Saves what [`Self::last_assigned`] returns.
    pub fn save_assigned(&self, assigned: (u64, bool)) -> io::Result<()> {
        let note = self.folder.join(ASSIGNED);
        atomicfile::write_json(&note, &assigned).inspect_err(|_| {
            // On a full card the old record would stay, and make the files appear older than they are.
            let _ = std::fs::remove_file(&note);
        })
    }

    /// Its files while they are being made.
    fn unfinished(&self) -> Self {
        let name = self.folder.file_name().unwrap_or_default().to_string_lossy();
        Self::at(self.folder.with_file_name(format!("{UNFINISHED}{name}")))
    }

    /// Makes the files of an empty copy, all or none.
    pub async fn make(&self, size: u64, incarnation: u64, drbd: &Drbd) -> Result<(), Error> {
        let unfinished = self.unfinished();
        unfinished.remove().await?;
        let new = unfinished.clone();
        let made = run_blocking(move || match new.make_empty(size, incarnation) {
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                let copies = new.folder.parent().unwrap_or(&new.folder);
                removed::discard(copies, Duration::ZERO)?;
                new.make_empty(size, incarnation)
                    .map_err(|error| match kept::list(copies).is_empty() {
                        true => error,
                        false => io::Error::new(
                            error.kind(),
                            "beside the files that it has kept: see docker info on that board",
                        ),
                    })
            }
            made => made,
        });
        made.await?.map_err(no_room)?;
        format(&unfinished.metadata(), drbd).await?;
        self.detach().await?;
        let (from, to) = (unfinished.folder, self.folder.clone());
        let renamed = run_blocking(move || -> io::Result<()> {
            File::open(from.join("metadata"))?.sync_all()?;
            // What is left of a copy whose data are gone would be in the way.
            if to.exists() {
                removed::set_aside(&to)?;
            }
            std::fs::rename(&from, &to)?;
            File::open(to.parent().unwrap_or(&to))?.sync_all()
        });
        renamed.await?.map_err(no_room)
    }

    /// Makes empty files, and takes their room.
    fn make_empty(&self, size: u64, incarnation: u64) -> io::Result<()> {
        std::fs::create_dir_all(&self.folder)?;
        File::create(self.data())?;
        File::create(self.folder.join(INCOMPLETE))?;
        File::create(self.metadata())?.set_len(METADATA)?;
        atomicfile::write(
            &self.folder.join(INCARNATION),
            incarnation.to_string().as_bytes(),
            atomicfile::PRIVATE,
        )?;
        self.save_assigned(EMPTY)?;
        self.grow(size)
    }

    /// Turns these files into a new copy, which needs a full sync from the other one. Until then they keep their data, which may be all
    /// that is left.
    pub async fn renew(&self, incarnation: u64, drbd: &Drbd) -> Result<(), Error> {
        self.detach().await?;
        let (this, new) = (self.clone(), self.folder.join("metadata.new"));
        let path = new.clone();
        let made = run_blocking(move || -> io::Result<()> {
            File::create(&path)?.set_len(METADATA)?;
            reserve(&path, metadata_size(this.size().unwrap_or_default()))
        });
        made.await?.map_err(no_room)?;
        format(&new, drbd).await?;
        let this = self.clone();
        let renewed = run_blocking(move || -> io::Result<()> {
            File::open(&new)?.sync_all()?;
            std::fs::rename(new, this.metadata())?;
            let number = incarnation.to_string();
            atomicfile::write(
                &this.folder.join(INCARNATION),
                number.as_bytes(),
                atomicfile::PRIVATE,
            )
        });
        renewed.await?.map_err(no_room)
    }

    /// Preallocates the space, so that writes to the volume never hit a full card.
    pub fn grow(&self, size: u64) -> io::Result<()> {
        // Round up to whole blocks, or the device would stay smaller than the target forever.
        let size = size.next_multiple_of(1 << 20);
        reserve(&self.metadata(), metadata_size(size))?;
        reserve(&self.data(), size)
    }

    /// The paths of the devices of its data and metadata.
    pub async fn attach(&self) -> Result<(String, String), Error> {
        let mut bypass = self.bypass.lock().await;
        let data = bypass.open(&LoopDevice::of(&self.data()).await?).await;
        Ok((data, LoopDevice::of(&self.metadata()).await?.path()))
    }

    /// Tells the kernel that its file has grown.
    pub async fn refresh(&self) -> Result<(), Error> {
        if let Some(device) = LoopDevice::find(&self.data()) {
            device.grow().await?;
        }
        self.bypass.lock().await.update().await
    }

    /// Extends the [`Bypass`] to the blocks that were written since. That waits for the card, so it happens in the background.
    pub fn update_bypass(&self) {
        if let Ok(mut bypass) = self.bypass.clone().try_lock_owned() {
            tokio::spawn(async move {
                if let Err(error) = bypass.update().await {
                    tracing::debug!(%error, "updating a copy's bypass failed, retrying");
                }
            });
        }
    }

    /// True if the other copy is ahead, because this board's card failed during writes. That is recorded for the next start. As the
    /// card may reject the record, `known` carries the result of the last check.
    pub fn is_behind(&self, device: Option<Device>, known: bool) -> bool {
        let note = self.folder.join(BEHIND);
        let is_noted = note.exists();
        let changed = match device {
            Some(device) if device.disk == Disk::UpToDate && device.peer_in_step() => match is_noted {
                true => std::fs::remove_file(&note),
                false => return false,
            },
            Some(device) if device.has_failed() && !known && !is_noted => File::create(&note).map(drop),
            _ => return known || is_noted,
        };
        if let Err(error) = changed {
            tracing::warn!(%error, file = %note.display(), "recording whether a copy is behind failed");
        }
        !is_noted
    }

    /// True if the files were recreated and have never been fully synced, so they contain nothing usable.
    pub fn is_incomplete(&self, device: Option<Device>) -> bool {
        let note = self.folder.join(INCOMPLETE);
        let Some(device) = device.filter(|_| note.exists()) else {
            return false;
        };
        // The kernel never calls them that again, unless they get what they have missed.
        if device.disk > Disk::Inconsistent
            && let Err(error) = std::fs::remove_file(&note)
        {
            tracing::debug!(%error, file = %note.display(), "noting that a copy is complete failed");
        }
        device.disk == Disk::Inconsistent
    }

    /// True if nothing has ever come to these files from another board, nor was written to them.
    pub fn is_empty(&self) -> bool {
        let mut magic = [0; 2];
        let read = File::open(self.data()).and_then(|data| data.read_exact_at(&mut magic, MAGIC));
        read.is_ok() && magic == [0; 2] && self.folder.join(INCOMPLETE).exists()
    }

    /// Clears the "behind" marker: a user has accepted this copy.
    pub fn accept(&self) -> Result<(), Error> {
        atomicfile::remove(&self.folder.join(BEHIND))
            .map_err(|error| Error::Temporary(format!("writing to this board's card failed: {error}")))
    }

    /// Sets its files aside, which the kernel must not have any more.
    pub async fn set_aside(&self) -> Result<(), Error> {
        if !self.release().await? {
            return Ok(());
        }
        let folder = self.folder.clone();
        let aside = run_blocking(move || removed::set_aside(&folder)).await?;
        aside.map_err(|error| Error::Temporary(format!("setting a copy's files aside: {error}")))
    }

    /// Preserves the detached files for the user. With `for_copy`, they are reused if a manager assigns the copy again.
    pub async fn keep(&self, volume: &str, for_copy: bool) -> Result<(), Error> {
        if !self.release().await? {
            return Ok(());
        }
        let (folder, volume) = (self.folder.clone(), volume.to_owned());
        let kept = run_blocking(move || kept::keep(&folder, &volume, for_copy)).await?;
        let text = kept.map_err(|error| Error::Temporary(format!("preserving a copy's files: {error}")))?;
        tracing::warn!("{text}");
        Ok(())
    }

    /// Detaches the files from the kernel; false if there are none. Files that a power cut left half-created would take up space forever.
    async fn release(&self) -> Result<bool, Error> {
        self.unfinished().remove().await?;
        self.detach().await?;
        Ok(self.size().is_some())
    }

    /// Takes back files that were kept.
    pub fn take_back(&self) {
        if let Err(error) = kept::take_back(&self.folder) {
            tracing::warn!(%error, folder = %self.folder.display(), "restoring a volume's kept files failed");
        }
    }

    /// Detaches the files from the kernel.
    pub async fn detach(&self) -> Result<(), Error> {
        let mut bypass = self.bypass.lock().await;
        if let Some(device) = LoopDevice::find(&self.data()) {
            bypass.close(&device).await?;
            device.detach().await?;
        }
        match LoopDevice::find(&self.metadata()) {
            Some(device) => device.detach().await,
            None => Ok(()),
        }
    }

    async fn remove(&self) -> Result<(), Error> {
        self.detach().await?;
        let folder = self.folder.clone();
        let removed = run_blocking(move || atomicfile::remove_folder(&folder)).await?;
        removed.map_err(|error| Error::Temporary(format!("removing a copy's files: {error}")))
    }
}

/// Preallocates a file, all or nothing: the kernel would fill the card before reporting that space has run out, and leave it full.
fn reserve(path: &Path, size: u64) -> io::Result<()> {
    let file = File::options().write(true).open(path)?;
    let missing = size.saturating_sub(file.metadata()?.blocks() * 512);
    let card = statvfs(path)?;
    if missing > card.blocks_free() * card.fragment_size() {
        return Err(io::ErrorKind::StorageFull.into());
    }
    let length = i64::try_from(size).map_err(io::Error::other)?;
    fallocate(&file, FallocateFlags::empty(), 0, length)?;
    file.sync_all()
}

/// The bytes of DRBD's metadata for a copy of this size: a bit for each 4 KiB, and what is before them.
fn metadata_size(size: u64) -> u64 {
    (size / 32_768 + (64 << 10)).min(METADATA)
}

/// Writes new metadata to a file.
async fn format(metadata: &Path, drbd: &Drbd) -> Result<(), Error> {
    // Without the module of loop devices, losetup finds none.
    load().await?;
    let device = LoopDevice::of(metadata).await?;
    let formatted = drbd.format(&device.path()).await;
    device.detach().await?;
    formatted
}

fn no_room(error: io::Error) -> Error {
    Error::Temporary(match error.kind() {
        io::ErrorKind::StorageFull => {
            let beside = error.get_ref().map(|beside| format!(" {beside}"));
            format!(
                "there is no room for the copy on this board's card{}",
                beside.unwrap_or_default()
            )
        }
        _ => format!("writing the copy to this board's card failed: {error}"),
    })
}

/// True if the kernel has the files of any copy.
pub(crate) fn any_attached(copies: &Path) -> bool {
    let folders = std::fs::read_dir(copies).into_iter().flatten().flatten();
    let mut files = folders.map(|folder| folder.path().join(DATA));
    files.any(|file| LoopDevice::find(&file).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn files_that_were_never_finished_go_with_their_copy() {
        let all = tempfile::tempdir().unwrap();
        let copy = CopyFiles::new(all.path(), "v");
        for is_dispensable in [true, false] {
            std::fs::create_dir(all.path().join(".half-v")).unwrap();
            std::fs::write(all.path().join(".half-v/data"), "room").unwrap();
            let gone = match is_dispensable {
                true => copy.set_aside().await,
                false => copy.keep("db", true).await,
            };
            gone.unwrap();
            assert_eq!(std::fs::read_dir(all.path()).unwrap().count(), 0);
        }
    }

    #[test]
    fn a_copy_that_is_too_large_leaves_the_card_as_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("data");
        File::create(&path).unwrap();
        let card = statvfs(&path).unwrap();
        let refused = reserve(&path, 2 * card.blocks() * card.fragment_size()).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::StorageFull);
        assert_eq!(std::fs::metadata(&path).unwrap().blocks(), 0);
        reserve(&path, 1 << 20).unwrap();
        assert_eq!(std::fs::metadata(&path).unwrap().len(), 1 << 20);
    }

    #[test]
    fn files_are_empty_until_they_get_a_file_system() {
        let all = tempfile::tempdir().unwrap();
        let copy = CopyFiles::new(all.path(), "v");
        std::fs::create_dir(&copy.folder).unwrap();
        assert!(!copy.is_empty(), "it is not known");
        let data = File::create(copy.data()).unwrap();
        data.set_len(4096).unwrap();
        assert!(!copy.is_empty(), "they had everything, and are damaged");
        File::create(copy.folder.join(INCOMPLETE)).unwrap();
        assert!(copy.is_empty());
        data.write_all_at(&[0x53, 0xef], MAGIC).unwrap();
        assert!(!copy.is_empty());
    }

    #[test]
    fn new_files_are_incomplete_until_they_have_had_everything() {
        let all = tempfile::tempdir().unwrap();
        let copy = CopyFiles::new(all.path(), "v");
        std::fs::create_dir(&copy.folder).unwrap();
        File::create(copy.folder.join(INCOMPLETE)).unwrap();
        let is_incomplete = |disk| copy.is_incomplete(Some(Device::alone(disk)));
        assert!(is_incomplete(Disk::Inconsistent));
        // Its disk is not known yet, or has failed.
        assert!(!copy.is_incomplete(None) && !is_incomplete(Disk::Diskless));
        assert!(is_incomplete(Disk::Inconsistent));
        assert!(!is_incomplete(Disk::Outdated));
        // From now on it gets only what it has missed.
        assert!(!is_incomplete(Disk::Inconsistent));
    }
}

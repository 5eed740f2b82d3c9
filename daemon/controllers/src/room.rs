//! The owner of the room on this board's disks: it knows what can be given up, and frees that on demand.
//!
//! | order | files | loss |
//! |---|---|---|
//! | 1 | the old files of moved volumes | none, as another board or disk has them |
//! | 2 | unused images | a download |
//! | 3 | files that are set aside, the oldest first | an undo |

use crate::access::references;
use crate::{ClusterAccess, VolumeAccess};
use exec::local::ContainerList as _;
use fsutil::space::Space;
use futures::FutureExt as _;
use images::{NeededImages, Surplus};
use model::{OperationId, Timestamp};
use runtime::Runtime;
use server::Error;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use volumes::{VolumeError, Volumes};

/// The room that somebody needs on a disk.
#[derive(Clone, Debug)]
pub enum Need {
    /// Work is about to write so many bytes. No undo is given up unless that makes the work possible.
    Bytes(u64),
    /// The same for the undo of this action, whose own files stay.
    BytesForUndo(u64, OperationId),
    /// Running programs need the disk's headroom. Undos go only once they need its reserve too: a restore may use
    /// all but the reserve, and has promised an undo.
    Headroom,
}

/// The images on the card.
#[derive(Clone)]
pub(crate) struct CardImages {
    pub cluster: ClusterAccess,
    pub runtime: Runtime,
}

impl CardImages {
    async fn needed(&self, surplus: Surplus) -> Result<NeededImages, Error> {
        let references = references::of_services(&self.cluster).await?;
        let mut names = references.images;
        if surplus == Surplus::Expired {
            let unknown =
                || Error::Unavailable("the leader does not name the images of kept versions".to_owned());
            names.extend(references.kept_images.ok_or_else(unknown)?);
        }

        let containers = self.runtime.local().containers().await?;
        Ok(NeededImages {
            ids: containers
                .into_iter()
                .map(|container| container.image_id)
                .collect(),
            names: names.into_iter().collect(),
        })
    }

    async fn remove(&self, surplus: Surplus) -> Result<(), Error> {
        let needed = self.needed(surplus).await?;
        Ok(self
            .runtime
            .images()
            .make_room(surplus, &needed, Timestamp::now())
            .await?)
    }

    async fn unused_bytes(&self) -> Result<u64, Error> {
        let needed = self.needed(Surplus::Bytes(u64::MAX)).await?;
        Ok(self
            .runtime
            .images()
            .unused_bytes(&needed, Timestamp::now())
            .await?)
    }
}

/// A file system, as one look has found it.
struct Disk {
    folder: PathBuf,
    space: Space,
    is_card: bool,
}

impl Disk {
    /// The bytes that must be free.
    fn wanted(&self, need: &Need) -> u64 {
        match need {
            Need::Bytes(bytes) | Need::BytesForUndo(bytes, _) => bytes.saturating_add(self.space.reserve()),
            Need::Headroom => self.space.headroom(),
        }
    }

    fn lack(&self, need: &Need) -> u64 {
        self.wanted(need).saturating_sub(self.space.free)
    }

    /// True if undos of so many bytes stay although room is lacking.
    fn keeps_undos(&self, need: &Need, set_aside: u64) -> bool {
        match need {
            Need::Headroom => self.space.free >= self.space.reserve(),
            // Giving them up would be in vain.
            Need::Bytes(_) | Need::BytesForUndo(..) => set_aside < self.lack(need),
        }
    }
}

/// Frees room on this board. Cheap to clone.
#[derive(Clone)]
pub struct Room {
    volumes: VolumeAccess,
    card: PathBuf,
    /// None if the settings keep all images.
    images: Option<CardImages>,
}

impl Room {
    pub(crate) fn new(volumes: VolumeAccess, card: PathBuf, images: Option<CardImages>) -> Self {
        Self {
            volumes,
            card,
            images,
        }
    }

    /// Gives up files on a folder's file system until the need is met, or nothing is left. The folder need not
    /// exist. The caller checks the room afterwards, and explains a shortage in its own words.
    pub async fn make(&self, folder: &Path, need: Need) {
        if let Err(error) = Box::pin(self.free(folder, need)).await {
            tracing::warn!(%error, folder = %folder.display(), "freeing space failed");
        }
    }

    async fn free(&self, folder: &Path, need: Need) -> Result<(), Error> {
        let short = async || self.look(folder).await.filter(|disk| disk.lack(&need) > 0);

        if short().await.is_none() {
            return Ok(());
        }
        self.on_disk(|volumes| {
            volumes.empty_trash();
            volumes.discard_moved(Duration::ZERO)
        })
        .await?;

        let Some(disk) = short().await else {
            return Ok(());
        };
        if disk.is_card {
            self.remove_images(Surplus::Bytes(disk.lack(&need))).await;
        }

        let Some(disk) = short().await else {
            return Ok(());
        };
        self.on_disk(move |volumes| give_up_undos(volumes, &disk, &need))
            .await
    }

    /// Removes unused images. Without a leader none goes, as the services' images are unknown.
    pub(crate) async fn remove_images(&self, surplus: Surplus) {
        if let Some(images) = &self.images
            && let Err(error) = images.remove(surplus).boxed().await
        {
            tracing::debug!(%error, "removing unused images failed");
        }
    }

    /// The bytes that new volumes may take where they go by default, with those that can be given up.
    pub(crate) async fn for_new_volumes(&self) -> Result<u64, Error> {
        let (free, folder, set_aside) = self
            .on_disk(|volumes| {
                let folder = volumes.disk_for_new(None).unwrap_or_default();
                Ok((
                    volumes.room(),
                    folder.clone(),
                    volumes.set_aside_bytes(&folder, None),
                ))
            })
            .await?;

        let is_card = self.look(&folder).await.is_some_and(|disk| disk.is_card);
        let unused = match self.images.as_ref().filter(|_| is_card) {
            Some(images) => images.unused_bytes().boxed().await.unwrap_or_default(),
            None => 0,
        };
        Ok(free.saturating_add(set_aside).saturating_add(unused))
    }

    /// The card's size and free space.
    pub(crate) async fn of_card(&self) -> Option<Space> {
        Some(self.look(&self.card).await?.space)
    }

    async fn look(&self, folder: &Path) -> Option<Disk> {
        let (folder, card) = (folder.to_owned(), self.card.clone());
        let look = move || {
            let device = |folder: &Path| folder.metadata().map(|facts| facts.dev()).ok();
            let folder = folder.ancestors().find(|folder| folder.exists())?;
            Some(Disk {
                space: Space::of(folder)?,
                is_card: device(folder) == device(&card),
                folder: folder.to_owned(),
            })
        };
        tokio::task::spawn_blocking(look).await.ok()?
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Volumes) -> std::io::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        let failed = |error: std::io::Error| VolumeError::Failed(error.to_string());
        self.volumes
            .on_disk(move |volumes| work(&volumes).map_err(failed))
            .await
    }
}

fn give_up_undos(volumes: &Volumes, disk: &Disk, need: &Need) -> std::io::Result<()> {
    let spared = match need {
        Need::BytesForUndo(_, action) => Some(action),
        Need::Bytes(_) | Need::Headroom => None,
    };

    if disk.keeps_undos(need, volumes.set_aside_bytes(&disk.folder, spared)) {
        return Ok(());
    }
    volumes.give_up_set_aside(&disk.folder, disk.wanted(need), spared)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_undo_outlasts_the_restore_that_has_promised_it() {
        let disk = |free| Disk {
            folder: PathBuf::new(),
            space: Space { total: 200, free },
            is_card: false,
        };

        // The largest restore that fits leaves just the reserve.
        assert_eq!(disk(70).lack(&Need::Bytes(60)), 0);
        assert!(disk(10).keeps_undos(&Need::Headroom, 95));
        assert!(!disk(9).keeps_undos(&Need::Headroom, 95));

        assert!(!disk(10).keeps_undos(&Need::Bytes(95), 95));
        assert!(disk(10).keeps_undos(&Need::Bytes(96), 95));
    }
}

//! A volume's files, for users who browse and change them.

use super::{Volumes, device, is_empty};
use fsutil::file_tree::{Access, FileTree};
use fsutil::threads::Permit;
use model::errdefs::Error;
use std::sync::Arc;
use std::time::Duration;

/// The time for which a request waits for a thread.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(60);

/// The files of one volume. Between two accesses nothing of a local or replicated volume is open, so the volume can move or fail over.
#[derive(Clone)]
pub struct VolumeFiles {
    pub(super) volumes: Volumes,
    pub(super) name: String,
    /// The files of a volume with driver options. Their mount lasts as long as this value.
    mounted: Option<Arc<FileTree>>,
    /// Keeps a share mounted and watched.
    _share: Option<Arc<crate::OpenShare>>,
}

fn unavailable(error: impl ToString) -> Error {
    Error::Unavailable(error.to_string())
}

impl Volumes {
    /// The files of a local volume, or of a replicated volume that is open on this board.
    ///
    /// # Errors
    /// If the board has no such volume, or the volume's server refuses the mount.
    pub async fn files(&self, name: &str) -> Result<VolumeFiles, Error> {
        model::check_volume_name(name).map_err(Error::Invalid)?;
        let files = VolumeFiles {
            volumes: self.clone(),
            name: name.to_owned(),
            mounted: None,
            _share: None,
        };
        let is_share = files.run(|files| {
            let (volumes, name) = (&files.volumes, &files.name);
            Ok(volumes.share_here(name).is_some() || volumes.is_share_copy(name))
        });
        if is_share.await? {
            let share = Box::pin(self.open_share(name)).await?;
            let path = share.path().to_owned();
            let tree = files.run(move |_| Ok(FileTree::at(&path)?)).await?;
            return Ok(VolumeFiles {
                mounted: Some(Arc::new(tree)),
                _share: Some(Arc::new(share)),
                ..files
            });
        }

        let options = files.run(|files| {
            files.check()?;
            match files.volumes.is_replicated(&files.name) {
                true => Ok(None),
                false => Ok(files
                    .volumes
                    .metadata(&files.name)
                    .map_err(Error::internal)?
                    .options),
            }
        });
        let Some(options) = options.await? else {
            return Ok(files);
        };
        let device = device::read(&options)
            .map_err(Error::Invalid)?
            .located()
            .await
            .map_err(unavailable)?;
        let lock = self.mount_lock(name).lock_owned().await;
        let mounted = files.run(move |files| {
            let (_lock, data) = (lock, files.volumes.data(&files.name));
            if device::is_mounted(&data)? {
                return Ok(FileTree::at(&data)?);
            }
            device.mount(&data).map_err(Error::Unavailable)?;
            let tree = FileTree::at(&data);
            device::unmount(&data)?;
            Ok(tree?)
        });
        let mounted = Some(Arc::new(mounted.await?));
        Ok(VolumeFiles { mounted, ..files })
    }
}

impl Access for VolumeFiles {
    fn step<T>(&self, work: impl FnOnce(&FileTree) -> Result<T, Error>) -> Result<T, Error> {
        self.access(work)
    }
}

impl VolumeFiles {
    fn check(&self) -> Result<(), Error> {
        let (volumes, name) = (&self.volumes, &self.name);
        volumes.check_not_held(name).map_err(unavailable)?;
        match volumes.is_replicated(name) {
            true if volumes.is_open(name) => Ok(()),
            true => Err(Error::Conflict(format!(
                "the replicated volume {name} is not open on this board"
            ))),
            false if volumes.has_files_of(name) => Ok(()),
            false => Err(Error::NotFound(format!("this board has no volume {name}"))),
        }
    }

    /// Works on the files. Blocks.
    ///
    /// # Errors
    /// That of the work. Also if a move, a restore or a failover has begun by the work's end, as the volume may go on without the change.
    pub fn access<T>(&self, work: impl FnOnce(&FileTree) -> Result<T, Error>) -> Result<T, Error> {
        if let Some(tree) = &self.mounted {
            return work(tree);
        }
        self.check()?;
        let data = self.volumes.data(&self.name);
        let was_empty = is_empty(&data);
        let done = work(&FileTree::at(&data)?);
        self.check()?;
        // Tasks follow a volume only once the leader knows that it has files.
        if was_empty != is_empty(&data) {
            self.volumes.shared.changed.notify_one();
        }
        done
    }

    /// Runs blocking work on a thread for files.
    ///
    /// # Errors
    /// That of the work, or if all threads stay busy.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let permit = self
            .volumes
            .shared
            .file_threads
            .acquire(QUEUE_TIMEOUT)
            .await
            .map_err(unavailable)?;
        let this = self.clone();
        permit.run(move || work(&this)).await.map_err(unavailable)?
    }

    /// Waits for a thread for the transfer of a whole folder.
    ///
    /// # Errors
    /// If all such threads stay busy.
    pub async fn transfer_thread(&self) -> Result<Permit, Error> {
        self.volumes
            .shared
            .folder_threads
            .acquire(QUEUE_TIMEOUT)
            .await
            .map_err(unavailable)
    }

    /// [`Self::access`] on a thread for files.
    ///
    /// # Errors
    /// Those of [`Self::access`] and [`Self::run`].
    pub async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&FileTree) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        self.run(|files| files.access(work)).await
    }
}

//! Volumes while containers use them: mounted, filled, and unmounted after the last one.

use super::metadata;
use super::uses::{USES, Use, known_uses, uses};
use super::{VolumeError, Volumes, device, fill, is_empty};
use exec::Error;
use fsutil::root::Root;
use fsutil::rootfs::RootFs;
use fsutil::subpath::{self, Mounted, Subpath};
use fsutil::threads::run_blocking;
use model::Volume;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;

/// The timeout for a server; the kernel gives up on most sooner.
pub(crate) const SERVER_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// The timeout for copying an image's files to the board's card.
const CARD_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// The timeout for waiting on a concurrent mount of a volume that a container no longer needs.
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(10);

/// Where a volume's files are.
enum Place {
    Board,
    /// In a file system that is yet to be mounted.
    Device(device::Device),
    /// On a share, which is mounted.
    Share,
}

impl Volumes {
    /// Writes down which volumes a container uses, makes those that are not there, mounts those that are on servers, and fills new
    /// ones from the container's image.
    ///
    /// # Errors
    /// [`Error::Fatal`] for an invalid request, [`Error::Temporary`] for a disk or server that may recover.
    pub async fn acquire(&self, container: &str, wanted: Vec<Use>, image: RootFs) -> Result<(), Error> {
        self.acquire_except(container, wanted, image, &[]).await
    }

    /// The same, but the replicated volumes `later` are left to [`Self::acquire_replicated`].
    ///
    /// # Errors
    /// Those of [`Self::acquire`].
    pub async fn acquire_except(
        &self,
        container: &str,
        mut wanted: Vec<Use>,
        image: RootFs,
        later: &[String],
    ) -> Result<(), Error> {
        for used in &mut wanted {
            used.is_replicated |= later.contains(&used.name);
        }
        // Before anything is mounted: another container may end at any time.
        self.shared.acquired.lock().insert(container.to_owned());
        let this = self.clone();
        let (folder, uses) = (self.shared.containers.join(container), wanted.clone());
        let made = run_blocking(move || {
            let local = uses
                .iter()
                .filter(|used| !used.is_replicated && used.new_volume().belongs_on_disk());
            local.for_each(|used| this.wait_for_new_home(&used.name));
            let _lock = this.shared.lock.lock();
            let failed = |error: std::io::Error| VolumeError::Failed(format!("volumes: {error}"));
            std::fs::create_dir_all(&folder).map_err(failed)?;
            atomicfile::write_json(&folder.join(USES), &uses).map_err(failed)?;
            let made = uses.iter().map(|used| {
                if used.is_replicated || this.is_replicated(&used.name) {
                    return Ok(None);
                }
                // Without its options, files that belong on a server would be written to the card.
                this.metadata(&used.name)?;
                this.adopt(&used.name).map_err(failed)?;
                let volume = this.create_locked(used.new_volume())?;

                // The leader tracks an anonymous volume once a task names it.
                if volume.is_anonymous() && !used.anonymous && volume.options.is_none() {
                    this.mark_of(&used.name, true);
                }
                let is_share = this.share(&used.name).is_some() || this.is_share_copy(&used.name);
                Ok(Some((volume, is_share)))
            });
            made.collect::<Result<Vec<Option<(Volume, bool)>>, VolumeError>>()
        });
        let (mut devices, mut shares) = (Vec::new(), Vec::new());
        for volume in made.await?? {
            let options = match volume {
                Some((volume, true)) => {
                    shares.push(volume.name);
                    None
                }
                volume => volume.and_then(|(volume, _)| volume.options),
            };
            let device = options.as_ref().map(device::read).transpose();
            devices.push(match device.map_err(Error::Fatal)? {
                Some(device) => Some(device.located().await?),
                None => None,
            });
        }
        self.mount_shares(container, &shares).await?;

        for (used, device) in wanted.iter().zip(devices) {
            if shares.contains(&used.name) {
                self.mount(used.clone(), &wanted, Place::Share, image.clone())
                    .await?;
            } else if !later.contains(&used.name) {
                self.wait_for_replicated(used).await?;
                self.mount(
                    used.clone(),
                    &wanted,
                    device.map_or(Place::Board, Place::Device),
                    image.clone(),
                )
                .await?;
            }
        }
        Ok(())
    }

    /// Waits until the replicated volumes of a container are mounted, and fills new ones.
    ///
    /// # Errors
    /// [`Error::Temporary`] if a volume is not mounted in time, or the container's volumes can't be read.
    pub async fn acquire_replicated(&self, container: &str, image: RootFs) -> Result<(), Error> {
        let folder = self.shared.containers.join(container);
        let all = run_blocking(move || uses(&folder)).await?;
        let all = all.map_err(unknown_uses)?;
        for used in &all {
            if used.is_replicated || self.is_replicated(&used.name) {
                self.wait_for_replicated(used).await?;
                self.mount(used.clone(), &all, Place::Board, image.clone())
                    .await?;
            }
        }
        Ok(())
    }

    /// Mounts those volumes of a container that are on servers, for a look into it while it does not run. False if there are
    /// none. Replicated ones are mounted already, or waited for: what is written below would be hidden later.
    ///
    /// # Errors
    /// Those of [`Self::acquire`]; [`Error::Temporary`] also if its volumes can't be known.
    pub async fn mount_remote(&self, container: &str) -> Result<bool, Error> {
        let (this, folder) = (self.clone(), self.shared.containers.join(container));
        let devices = run_blocking(move || {
            let (mut remote, mut replicated, mut shares) = (Vec::new(), Vec::new(), Vec::new());
            for used in uses(&folder).map_err(unknown_uses)? {
                if used.is_replicated || this.is_replicated(&used.name) {
                    replicated.push(used);
                    continue;
                }
                // As in `acquire`: without its options, files would be written beside those on the server.
                let metadata = this.metadata(&used.name)?;
                match metadata.options {
                    Some(_) if metadata.share.is_some() => shares.push(used.name),
                    Some(options) => remote.push((options, used)),
                    None => {}
                }
            }
            Ok::<_, Error>((remote, replicated, shares))
        });
        let (devices, replicated, shares) = devices.await??;
        for used in &replicated {
            self.wait_for_replicated(used).await?;
        }
        let any = !devices.is_empty() || !shares.is_empty();
        if !shares.is_empty() {
            // The watch would unmount the shares of a container that has ended.
            self.shared.acquired.lock().insert(container.to_owned());
        }
        for name in &shares {
            Box::pin(self.open_share(name)).await?;
        }
        for (options, used) in devices {
            let device = device::read(&options).map_err(Error::Fatal)?.located().await?;
            let used = Use {
                no_copy: true,
                ..used
            };
            self.mount(used, &[], Place::Device(device), RootFs::default())
                .await?;
        }
        Ok(any)
    }

    /// The names of the volumes that have the mount option `ro`.
    ///
    /// # Errors
    /// If the daemon is ending.
    pub async fn read_only_among(&self, uses: &[Use]) -> Result<Vec<String>, Error> {
        let mut names: Vec<String> = uses.iter().map(|used| used.name.clone()).collect();
        if names.is_empty() {
            return Ok(names);
        }

        let this = self.clone();
        run_blocking(move || {
            let device = |name: &String| device::read(&this.known_metadata(name).options?).ok();
            names.retain(|name| device(name).is_some_and(|device| device.is_read_only()));
            names
        })
        .await
    }

    /// Does some work with files that may be on servers.
    ///
    /// # Errors
    /// [`Error::Temporary`] if a server does not answer.
    pub async fn run_remote<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Error> {
        let done = async {
            self.shared
                .remote_threads
                .acquire(SERVER_TIMEOUT)
                .await?
                .run(work)
                .await
        };
        let silent = |_| Error::Temporary("the server of a mounted folder does not answer".to_owned());
        tokio::time::timeout(SERVER_TIMEOUT, done).await.map_err(silent)?
    }

    /// Mounts a volume if it is on a server, and fills it if it is new. `all`: the container's volumes.
    async fn mount(&self, used: Use, all: &[Use], place: Place, image: RootFs) -> Result<(), Error> {
        let (this, name) = (self.clone(), used.name.clone());
        let mount_points = mount_points(&used, all);
        let (threads, patience) = match place {
            Place::Device(_) | Place::Share => (&self.shared.remote_threads, SERVER_TIMEOUT),
            Place::Board => (&self.shared.local_threads, CARD_TIMEOUT),
        };
        let mounted = async {
            let lock = self.mount_lock(&used.name).lock_owned().await;
            let work = move || {
                let _lock = lock;
                let is_on_server = !matches!(place, Place::Board);
                if let Place::Device(device) = place {
                    device.mount(&this.data(&used.name)).map_err(Error::Fatal)?;
                }
                if this.is_replicated(&used.name) {
                    this.check_replicated(&used.name);
                    this.check_not_held(&used.name)?;
                }

                let failed = |error: std::io::Error| {
                    Error::Temporary(format!(
                        "populating the volume {} from the image: {error}. To start without the image's files, \
                         mount the volume with nocopy",
                        used.name
                    ))
                };
                match this.fill(&used, &image) {
                    // A library that the boards may only read is used as it is.
                    Err(error) if is_on_server && forbids_writes(&error) => {}
                    filled => filled.map_err(failed)?,
                }
                let create = |path: &PathBuf| Root::at(&this.data(&used.name))?.make_folders(path);
                mount_points.iter().try_for_each(create).map_err(failed)
            };
            threads.acquire(patience).await?.run(work).await?
        };
        let silent = |_| Error::Temporary(format!("volume {name}: its server does not answer"));
        tokio::time::timeout(patience, mounted).await.map_err(silent)?
    }

    /// Mounts parts of volumes for the moment in which a container is started.
    ///
    /// # Errors
    /// [`Error::Fatal`] for one that is not there, or outside its volume.
    pub async fn mount_subpaths(&self, wanted: Vec<Subpath>) -> Result<Mounted, Error> {
        if wanted.is_empty() {
            return Ok(Mounted::default());
        }
        let is_remote = |one: &Subpath| device::is_mounted(&one.data).unwrap_or(true);
        if wanted.iter().any(is_remote) {
            return self.run_remote(move || subpath::mount_all(&wanted)).await?;
        }
        let permit = self.shared.local_threads.acquire(CARD_TIMEOUT).await?;
        permit.run(move || subpath::mount_all(&wanted)).await?
    }

    /// Returns the lock of a volume, one for each: a server that does not answer holds up no other volume.
    pub(crate) fn mount_lock(&self, name: &str) -> Arc<AsyncMutex<()>> {
        let mut locks = self.shared.mount_locks.lock();
        locks.retain(|_, lock| Arc::strong_count(lock) > 1);
        locks.entry(name.to_owned()).or_default().clone()
    }

    /// True if another container than `ended` needs a volume, or if that can't be known. One that is started again still counts as ended while its
    /// volumes are mounted.
    pub(crate) fn is_needed(&self, name: &str, ended: &str, has_ended: fn(&Path) -> bool) -> bool {
        let needs = |other: &String| {
            other != ended
                && (self.shared.acquired.lock().contains(other)
                    || !has_ended(&self.shared.containers.join(other)))
        };
        match self.users(name) {
            Ok(users) => self.is_share_open(name) || users.iter().any(needs),
            Err(_) => true,
        }
    }

    fn fill(&self, used: &Use, image: &RootFs) -> std::io::Result<()> {
        let (mut metadata, data) = (self.known_metadata(&used.name), self.data(&used.name));
        if let Some(path) = used
            .subpath
            .as_ref()
            .filter(|_| !used.no_copy || is_shared_folder(used))
        {
            return fill_subpath(data, path, used, image);
        }
        let give_to_owner = || give_to_owner(&data, used);
        if (used.no_copy && used.owner.is_none()) || (!metadata.filling && !is_empty(&data)) {
            return Ok(());
        }
        if used.no_copy {
            return give_to_owner();
        }
        let view = image.open()?;
        let path = self.folder(&used.name).join(metadata::FILE);
        metadata.filling = true;
        atomicfile::write_json(&path, &metadata)?;
        if let Err(error) = fill::copy(&view, &used.target, &data).and_then(|()| give_to_owner()) {
            // Otherwise a later start would add the image's files to those that the server has got since.
            if is_empty(&data) {
                metadata.filling = false;
                atomicfile::write_json(&path, &metadata)?;
            }
            return Err(error);
        }
        // The volume counts as populated from the next line on, so the files must be durable.
        nix::unistd::syncfs(std::fs::File::open(&data)?)?;
        metadata.filling = false;
        atomicfile::write_json(&path, &metadata)
    }

    /// Unmounts those volumes of a container that are on servers, unless another container that has not ended uses them.
    ///
    /// # Errors
    /// [`Error::Temporary`] if one can't be unmounted.
    pub async fn unmount_remote(&self, container: &str, has_ended: fn(&Path) -> bool) -> Result<(), Error> {
        self.shared.acquired.lock().remove(container);
        let (this, id) = (self.clone(), container.to_owned());
        let own = run_blocking(move || {
            let mut own = known_uses(&this.shared.containers.join(id));
            own.retain(|used| {
                !this.is_replicated(&used.name) && this.known_metadata(&used.name).options.is_some()
            });
            own.into_iter()
                .partition::<Vec<Use>, _>(|used| this.is_share_copy(&used.name))
        });
        let (shares, others) = own.await?;
        let unmounts = shares
            .iter()
            .map(|used| self.unmount_share(&used.name, container, has_ended));
        futures::future::join_all(unmounts).await;
        for used in others {
            let lock = self.mount_lock(&used.name).lock_owned();
            // A mount for another container may hold it for long, while it waits for the server.
            let Ok(lock) = tokio::time::timeout(UNMOUNT_TIMEOUT, lock).await else {
                continue;
            };
            let (this, id) = (self.clone(), container.to_owned());
            let unmounted = run_blocking(move || {
                let _lock = lock;
                match this.is_needed(&used.name, &id, has_ended) {
                    true => Ok(()),
                    false => device::unmount(&this.data(&used.name)),
                }
            });
            let failed = |error: std::io::Error| Error::Temporary(format!("unmounting a volume: {error}"));
            unmounted.await?.map_err(failed)?;
        }
        Ok(())
    }
}

fn unknown_uses(error: std::io::Error) -> Error {
    Error::Temporary(format!("reading a container's volume list: {error}"))
}

fn forbids_writes(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem};
    matches!(error.kind(), ReadOnlyFilesystem | PermissionDenied)
}

fn give_to_owner(folder: &Path, used: &Use) -> std::io::Result<()> {
    let Some((user, group)) = used.owner else {
        return Ok(());
    };
    match std::os::unix::fs::chown(folder, Some(user), Some(group)) {
        // A file server may choose the owners itself, as NFS does with root_squash.
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => Ok(()),
        changed => changed,
    }
}

fn is_shared_folder(used: &Use) -> bool {
    used.labels
        .as_ref()
        .is_some_and(|labels| labels.contains_key(model::FOLDER_LABEL))
}

/// The paths in a volume at which shared folders are mounted. The OCI runtime can't create them in a read-only mount.
fn mount_points(outer: &Use, all: &[Use]) -> Vec<PathBuf> {
    let top = Path::new(outer.subpath.as_deref().unwrap_or_default());
    let inner = all
        .iter()
        .filter(|other| other.target != outer.target && (is_shared_folder(other) || is_shared_folder(outer)));
    inner
        .filter_map(|other| Some(top.join(Path::new(&other.target).strip_prefix(&outer.target).ok()?)))
        .collect()
}

/// Creates a shared folder. Each new parent gets `owner`, or else its own parent's owner: a parent is never empty, so no later mount
/// would give it to an app's user.
fn make_shared_folder(root: &Root, path: &Path, owner: Option<(u32, u32)>) -> std::io::Result<()> {
    let mut at = PathBuf::from("/");
    for part in path.parent().into_iter().flat_map(Path::components) {
        let outer = root.folder(&at)?;
        at.push(part);
        if root.find(&at).is_ok() {
            continue;
        }
        root.make_folders(&at)?;
        let inherited = std::fs::metadata(outer.path())?;
        let (user, group) = owner.unwrap_or_else(|| (inherited.uid(), inherited.gid()));
        match std::os::unix::fs::lchown(outer.at(part.as_os_str()), Some(user), Some(group)) {
            // A file server may choose the owners itself.
            Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {}
            changed => changed?,
        }
    }
    root.make_folders(path)
}

/// Fills an empty folder of a volume. The container's start reports a folder that is missing, or outside the volume.
fn fill_subpath(data: PathBuf, path: &str, used: &Use, image: &RootFs) -> std::io::Result<()> {
    if is_shared_folder(used) {
        make_shared_folder(&Root::at(&data)?, Path::new(path), used.owner)?;
    }
    let subpath = Subpath {
        data,
        path: path.to_owned(),
        place: PathBuf::new(),
    };
    let Ok(found) = subpath.open() else {
        return Ok(());
    };
    // By its descriptor: a container that shares the volume could replace the folder with a link.
    let folder = PathBuf::from(format!("/proc/self/fd/{}/.", found.as_raw_fd()));
    if !folder.is_dir() || !is_empty(&folder) {
        return Ok(());
    }
    if !used.no_copy {
        fill::copy(&image.open()?, &used.target, &folder)?;
    }
    give_to_owner(&folder, used)?;
    Ok(nix::unistd::syncfs(std::fs::File::open(&folder)?)?)
}

//! `docker cp` and `export`: files of a container, as archives.

mod destination;
mod devices;
mod pack;
mod path;
#[cfg(test)]
mod round_trip_tests;

use super::{Local, changes};
use crate::container::Container;
use crate::locks::Guard;
use crate::oci;
use async_trait::async_trait;
use bytes::Bytes;
use containerd_client::types::v1::Status as State;
use devices::Devices;
use exec::local::{ContainerFiles, ContainerList as _, LocalEvents as _};
use fsutil::root::{Root, go_mode, invalid};
use fsutil::rootfs::{InnerMount, RootFs, Source};
use fsutil::subpath::Subpath;
use fsutil::threads::{Permit, ThreadPool, run_blocking};
use fsutil::unpack::{Unpack, unpack};
use images::ByteStream;
use model::errdefs::Error;
use model::{LocalChange, LocalContainer, LocalPath, LocalUnpack, Timestamp};
use pack::pack;
use std::io::{self, ErrorKind, Write};
use std::ops::Deref;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::{StreamReader, SyncIoBridge};

/// Pieces of an archive.
const CHUNK_SIZE: usize = 128 << 10;

/// The timeout for getting a thread while many archives are in transfer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A container's root, and what must not change while it is used.
struct Opened {
    root: Root,
    _lock: Option<Guard>,
    _devices: Option<Devices>,
}

impl Deref for Opened {
    type Target = Root;

    fn deref(&self) -> &Root {
        &self.root
    }
}

/// Opens a root, in a thread of its own.
type Open = dyn FnOnce() -> io::Result<Opened> + Send;

/// All of this runs on dedicated threads, which a client or a mount's server may stall.
impl Local {
    /// A thread for an archive.
    pub(super) async fn transfer_thread(&self) -> Result<Permit, Error> {
        let permit = self.engine.transfers.acquire(TIMEOUT).await;
        permit.map_err(|error| Error::Unavailable(error.to_string()))
    }

    /// Prepares opening a container's root, with its volumes and folders of the board, whether it runs or not.
    async fn root(&self, container: &LocalContainer, writable: bool) -> Result<Box<Open>, Error> {
        // Two writers must not change one layer: a start waits until the copy is complete.
        let lock = match container.task.is_standalone() && writable {
            true => Some(self.engine.locks.get(&container.id).lock().await),
            false => None,
        };
        let process = Container::from_local(&self.engine, container);
        if let Some((State::Running | State::Paused | State::Pausing, pid)) = process.process().await? {
            return Ok(Box::new(move || {
                Ok(Opened {
                    root: Root::of_process(pid)?,
                    _lock: None,
                    _devices: None,
                })
            }));
        }
        let layers = self.layers(&container.id).await?;
        let devices = self.engine.volumes.mount_remote(&container.id).await?;
        let devices = devices.then(|| Devices::new(&self.engine, &container.task));
        let mut rootfs = RootFs {
            layers,
            writable,
            inside: inside(container, &self.engine.config.state_dir.join("volumes")),
        };
        let run_folder = container.folders.1.clone();
        Ok(Box::new(move || {
            // The next start writes these files anew, so they are only offered for reading.
            if !writable {
                add_name_files(&mut rootfs.inside, &run_folder);
            }
            Ok(Opened {
                root: rootfs.open()?,
                _lock: lock,
                _devices: devices,
            })
        }))
    }

    /// The user and group of a container's process; none if neither it nor its image names one.
    async fn user(&self, container: &LocalContainer) -> Result<Option<(u32, u32)>, Error> {
        let spec = container.task.spec.container_spec.as_ref();
        let named = spec
            .and_then(|spec| spec.user.clone())
            .filter(|user| !user.is_empty());
        let user = match named {
            Some(user) => user,
            None => {
                let config = self.engine.images.config(&container.image_id).await?;
                let config: serde_json::Value = serde_json::from_slice(&config).unwrap_or_default();
                config["config"]["User"].as_str().unwrap_or_default().to_owned()
            }
        };
        if user.is_empty() {
            return Ok(None);
        }
        let layers = self.layers(&container.id).await?;
        let found = run_blocking(move || oci::resolve_user(&user, &[], &layers)).await??;
        Ok(Some((found.uid, found.gid)))
    }

    /// Runs `work` in a thread of its own; what it writes is the stream.
    fn packed(
        &self,
        permit: Permit,
        work: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send + 'static,
    ) -> Result<ByteStream, Error> {
        let (out, pieces) = mpsc::channel(4);
        let mut writer = Pieces {
            out,
            pending: Vec::with_capacity(CHUNK_SIZE),
            threads: self.engine.transfers.clone(),
            runtime: Handle::current(),
        };
        permit.spawn(move || {
            let done = work(&mut writer).and_then(|()| writer.flush());
            if let Err(error) = done {
                // A client that has stalled reads it late, or never.
                let _ = writer.runtime.block_on(
                    writer
                        .threads
                        .with_stall_limit(writer.out.send(Err(error.to_string()))),
                );
            }
        })?;
        Ok(Box::pin(ReceiverStream::new(pieces)))
    }
}

#[async_trait]
impl ContainerFiles for Local {
    async fn stat_path(&self, container: &LocalContainer, path: &str) -> Result<LocalPath, Error> {
        let (root, wanted) = (self.root(container, false).await?, path.to_owned());
        let found = self.transfer_thread().await?.run(move || {
            let root = root()?;
            look(&root, &wanted)
        });
        found.await?.map_err(missing(container, path))
    }

    async fn read(&self, container: &LocalContainer, path: &str) -> Result<(LocalPath, ByteStream), Error> {
        let (root, wanted) = (self.root(container, false).await?, path.to_owned());
        let (reply, found) = oneshot::channel();
        let archive = self.packed(self.transfer_thread().await?, move |out| {
            let looked = root().and_then(|root| look(&root, &wanted).map(|found| (root, found)));
            let (root, found) = match looked {
                Ok(looked) => looked,
                Err(error) => {
                    let _ = reply.send(Err(error));
                    return Ok(());
                }
            };
            let name = found.name.clone();
            let _ = reply.send(Ok(found));
            pack(&root, &wanted, &name, out)
        })?;
        let found = found
            .await
            .map_err(|_| Error::Internal("reading the container's files failed".to_owned()))?;
        let found = found.map_err(missing(container, path))?;
        self.publish_event(container, "archive-path", &[]);
        Ok((found, archive))
    }

    async fn export(&self, container: &LocalContainer) -> Result<ByteStream, Error> {
        let rootfs = RootFs {
            layers: self.layers(&container.id).await?,
            ..RootFs::default()
        };
        let archive = self.packed(self.transfer_thread().await?, move |out| {
            pack(&rootfs.open()?, "/", "", out)
        })?;
        self.publish_event(container, "export", &[]);
        Ok(archive)
    }

    async fn write(
        &self,
        container: &LocalContainer,
        path: &str,
        how: LocalUnpack,
        archive: ByteStream,
    ) -> Result<(), Error> {
        let owner = match how.to_user {
            true => self.user(container).await?,
            false => None,
        };
        let permit = self.transfer_thread().await?;
        let root = self.root(container, true).await?;
        let spec = container.task.spec.container_spec.as_ref();
        let read_only = spec.and_then(|spec| spec.read_only).unwrap_or(false);
        let (into, mounts) = (PathBuf::from(path), container.mounts.clone());
        let sent = Box::pin(self.engine.transfers.limit_stalls(archive));
        let bridge = SyncIoBridge::new(StreamReader::new(sent));
        let done = permit.run(move || {
            let root = root()?;
            let unpack_it = Unpack {
                root: &root,
                into: &destination::writable(&root, &into, &mounts, read_only)?,
                keep_kinds: how.keep_kinds,
                owner,
            };
            unpack(&unpack_it, bridge)
        });
        done.await?.map_err(missing(container, path))?;
        self.publish_event(container, "extract-to-dir", &[]);
        Ok(())
    }

    async fn changes(&self, container: &LocalContainer) -> Result<Vec<LocalChange>, Error> {
        let layers = self.layers(&container.id).await?;
        let compared = self.transfer_thread().await?.run(move || changes::of(layers));
        Ok(compared.await??)
    }
}

/// Lists what of the board is mounted in a container that does not run, parents first.
fn inside(container: &LocalContainer, volumes: &Path) -> Vec<InnerMount> {
    let mut all: Vec<InnerMount> = Vec::new();
    for mount in &container.mounts {
        let source = PathBuf::from(&mount.source);
        let source = match mount.kind.as_str() {
            "volume" => {
                let data = volumes.join(&mount.name).join("_data");
                let below = source
                    .strip_prefix(&data)
                    .ok()
                    .filter(|path| !path.as_os_str().is_empty());
                Source::Volume(Subpath {
                    path: below.unwrap_or(Path::new(".")).to_string_lossy().into_owned(),
                    data,
                    place: PathBuf::new(),
                })
            }
            "bind" => Source::Folder(source),
            // What is in memory is gone with its process, and an image is mounted only for that.
            _ => continue,
        };
        all.push(InnerMount {
            source,
            target: mount.target.clone().into(),
            writable: mount.writable,
        });
    }
    all.sort_by_key(|one| one.target.components().count());
    all
}

/// Adds the files that a process would see in `/etc`, unless a user's mount covers them or a reboot has removed them.
fn add_name_files(mounts: &mut Vec<InnerMount>, run_folder: &Path) {
    for name in ["hosts", "hostname", "resolv.conf"] {
        let (source, target) = (run_folder.join(name), Path::new("/etc").join(name));
        if source.is_file() && !mounts.iter().any(|mount| target.starts_with(&mount.target)) {
            mounts.push(InnerMount {
                source: Source::Folder(source),
                target,
                writable: false,
            });
        }
    }
}

fn missing<'a>(container: &'a LocalContainer, path: &'a str) -> impl Fn(io::Error) -> Error + 'a {
    move |error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory => Error::NotFound(format!(
            "Could not find the file {path} in container {}",
            container.task.name()
        )),
        ErrorKind::InvalidInput | ErrorKind::InvalidData => Error::Invalid(error.to_string()),
        _ => error.into(),
    }
}

fn look(root: &Root, path: &str) -> io::Result<LocalPath> {
    if path.is_empty() || path.contains('\0') {
        return Err(invalid("a valid path is required".to_owned()));
    }
    let path = path::absolute(path);
    let (meta, link) = match path::means_folder(&path) {
        true => (std::fs::metadata(root.folder(Path::new(&path))?.path())?, None),
        false => root.look(Path::new(&path))?,
    };
    // A client that follows it asks for its last target.
    let link = link.map(|_| root.follow(Path::new(&path))).transpose()?;
    Ok(LocalPath {
        name: path::base(&path).to_owned(),
        size: meta.len(),
        mode: go_mode(&meta),
        modified: Timestamp::new(meta.mtime(), i32::try_from(meta.mtime_nsec()).unwrap_or(0))
            .unwrap_or_default(),
        link: link
            .map(|link| link.to_string_lossy().into_owned())
            .unwrap_or_default(),
    })
}

/// Sends what is written to it to a client.
struct Pieces {
    out: mpsc::Sender<Result<Bytes, String>>,
    pending: Vec<u8>,
    threads: ThreadPool,
    runtime: Handle,
}

impl Write for Pieces {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.pending.extend_from_slice(bytes);
        if self.pending.len() >= CHUNK_SIZE {
            self.flush()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let piece = std::mem::replace(&mut self.pending, Vec::with_capacity(CHUNK_SIZE));
        let sent = self.threads.with_stall_limit(self.out.send(Ok(piece.into())));
        let sent = self.runtime.block_on(sent)?;
        sent.map_err(|_| ErrorKind::BrokenPipe.into())
    }
}

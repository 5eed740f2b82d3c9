//! Network namespaces that are kept as bind mounts, and work inside them.
//!
//! Work in a namespace gets a thread of its own, which ends afterwards, because the runtime's threads must stay in the board's namespace.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use nix::{
    errno::Errno,
    mount::{MntFlags, MsFlags, mount, umount2},
    sched::{CloneFlags, setns, unshare},
    sys::statfs::{NSFS_MAGIC, statfs},
};
use tokio::{runtime::Handle, sync::oneshot};

use crate::KernelError;

/// Does blocking work inside the namespace mounted at `path`, which is made if it is not there. Returns the namespace as an open
/// file too, by whose descriptor netlink knows it.
///
/// # Errors
/// [`KernelError`] with the step that failed, or the work's own.
pub async fn open<T, E>(
    path: &Path,
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<(File, T), E>
where
    T: Send + 'static,
    E: From<KernelError> + Send + 'static,
{
    let path = path.to_owned();
    on_own_thread(move || {
        let file = if exists(&path) {
            enter(&path)?
        } else {
            make(&path).map_err(KernelError::when("creating namespace", path.display()))?;
            File::open(&path).map_err(KernelError::when("opening namespace", path.display()))?
        };
        Ok((file, work()?))
    })
    .await
}

/// Does blocking work inside the namespace mounted at `path`; sockets opened there stay there, wherever they are used. The work
/// must not ask the runtime for threads (`spawn_blocking`, tokio's files): they would be born there, and stay.
///
/// # Errors
/// [`KernelError`] if there is no such namespace, or the work's own.
pub async fn inside<T, E>(path: &Path, work: impl FnOnce() -> Result<T, E> + Send + 'static) -> Result<T, E>
where
    T: Send + 'static,
    E: From<KernelError> + Send + 'static,
{
    let path = path.to_owned();
    on_own_thread(move || {
        enter(&path)?;
        work()
    })
    .await
}

fn enter(path: &Path) -> Result<File, KernelError> {
    let file = File::open(path).map_err(KernelError::when("opening namespace", path.display()))?;
    setns(&file, CloneFlags::CLONE_NEWNET)
        .map_err(KernelError::when("entering namespace", path.display()))?;
    Ok(file)
}

/// True if a namespace is mounted at `path`; a plain file there is what a crash left.
pub fn exists(path: &Path) -> bool {
    statfs(path).is_ok_and(|found| found.filesystem_type() == NSFS_MAGIC)
}

/// Unmounts the namespace and removes its file. None there is fine. The namespace itself lives on while a process is in it.
///
/// # Errors
/// [`KernelError`] with the step that failed.
pub fn remove(path: &Path) -> Result<(), KernelError> {
    loop {
        // EINVAL: no mount here (any more). A loop, for mounts can lie on top of each other.
        match umount2(path, MntFlags::MNT_DETACH) {
            Ok(()) => {}
            Err(Errno::EINVAL | Errno::ENOENT) => break,
            Err(error) => return Err(KernelError::when("unmounting namespace", path.display())(error)),
        }
    }
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(KernelError::when("removing", path.display())(error))
        }
        _ => Ok(()),
    }
}

/// Moves the calling thread into a new namespace and mounts that at `path`.
fn make(path: &Path) -> io::Result<()> {
    File::create(path)?;
    unshare(CloneFlags::CLONE_NEWNET)?;
    let own = PathBuf::from("/proc/thread-self/ns/net");
    mount(Some(&own), path, None::<&str>, MsFlags::MS_BIND, None::<&str>)?;
    Ok(())
}

async fn on_own_thread<T, E>(work: impl FnOnce() -> Result<T, E> + Send + 'static) -> Result<T, E>
where
    T: Send + 'static,
    E: From<KernelError> + Send + 'static,
{
    let (reply, result) = oneshot::channel();
    let runtime = Handle::current();
    std::thread::Builder::new()
        .name("namespace".to_owned())
        .spawn(move || {
            // Sockets opened here are read by the runtime.
            let _entered = runtime.enter();
            // Nobody listens if the runtime is shutting down.
            let _ = reply.send(work());
        })
        .map_err(KernelError::when("starting", "a thread"))?;
    result
        .await
        .map_err(KernelError::when("waiting for", "a thread"))?
}

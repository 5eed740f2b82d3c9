//! The containers that use a board's volumes. Transfers and restores stop them; backups pause them, and run
//! their hooks.

mod containers;
#[cfg(test)]
pub(crate) mod fake;
pub(crate) mod hooks;
pub(crate) mod pause;
#[cfg(test)]
mod tests;

pub(crate) use self::containers::{Containers, Held};

use fsutil::threads::run_blocking;
use futures::future::join_all;
use model::{LocalContainer, LocalMount, LocalState, container_labels};
use runtime::PausedNote;
use server::Error;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::Mutex;
use volumes::Volumes;

/// The label of a container that is not to be paused, if its value is `false`.
const PAUSE: &str = "bramble.backup.pause";

/// The containers of this board, by the volumes that they use. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Users {
    containers: Arc<dyn Containers>,
    volumes: Volumes,
    /// The containers that are paused for a backup.
    note: PausedNote,
    /// Locked from the pre hooks of a moment until its post hooks have ended.
    hooks: Arc<Mutex<()>>,
}

/// The running containers that write to some volumes.
#[derive(Default)]
pub(crate) struct Writers {
    pub to_pause: Vec<LocalContainer>,
    /// The volumes with a writer that keeps running, because its label says so, or because it waits for a share.
    pub live_volumes: BTreeSet<String>,
}

impl Users {
    pub fn new(containers: Arc<dyn Containers>, volumes: Volumes, note: PausedNote) -> Self {
        Self {
            containers,
            volumes,
            note,
            hooks: Arc::default(),
        }
    }

    /// Refuses to replace the files of a volume that processes have open.
    pub async fn refuse(&self, volume: &str) -> Result<(), Error> {
        let living = self.living(&[volume.to_owned()]).await?;
        if living.is_empty() {
            return Ok(());
        }

        let names: Vec<String> = living.iter().map(|container| container.task.name()).collect();
        Err(Error::Conflict(format!(
            "containers use the volume {volume}: {}. Stop them first (docker stop, or docker service scale \
             NAME=0)",
            names.join(", ")
        )))
    }

    /// The containers whose processes use one of the volumes, paused containers too.
    async fn living(&self, names: &[String]) -> Result<Vec<LocalContainer>, Error> {
        let mut containers = self.containers.list().await?;
        containers.retain(|container| matches!(container.state, LocalState::Running | LocalState::Paused));

        let volumes = self.volumes.clone();
        let names = names.to_vec();
        let using = run_blocking(move || {
            containers.retain(|container| uses_any(&volumes, container, &names));
            containers
        });
        using.await.map_err(Error::internal)
    }

    /// The containers that [`Self::hold`] would stop. Fails if one is paused, as it can't stop gracefully.
    pub async fn to_stop(&self, names: &[String]) -> Result<Vec<LocalContainer>, Error> {
        let living = self.living(names).await;
        let mut living = living.map_err(|error| Error::Unavailable(error.to_string()))?;
        living.sort_by(|one, other| one.id.cmp(&other.id));

        let Some(paused) = living.iter().find(|one| one.state == LocalState::Paused) else {
            return Ok(living);
        };
        let name = paused.task.name();
        if self.paused_for_backup().await.contains(&paused.id) {
            return Err(Error::Unavailable(format!(
                "container {name} is paused for a backup"
            )));
        }
        Err(Error::Conflict(format!(
            "container {name} is paused: docker unpause {name}"
        )))
    }

    /// Stops the containers that use the volumes. Adds each stopped container to `held`, also if another fails
    /// to stop, so that the operation's undo starts it again.
    pub async fn hold(&self, held: &mut Vec<Held>, names: &[String]) -> Result<(), Error> {
        let running = self.to_stop(names).await?;
        let stops = running.iter().map(|container| self.containers.hold(container));

        let mut failure = None;
        for stopped in join_all(stops).await {
            match stopped {
                Ok(stopped) => held.push(stopped),
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(()), Err)
    }

    /// The running containers that write to the volumes. A container that the owner has paused stays paused.
    pub async fn writers(&self, names: &[String]) -> Result<Writers, String> {
        let living = self.living(names).await.map_err(|error| error.to_string())?;

        let volumes = self.volumes.clone();
        let names = names.to_vec();
        let writers = run_blocking(move || writers_among(living, &volumes, &names));
        writers.await.map_err(|error| error.to_string())
    }

    /// IDs of the containers that a backup has paused, now or before a restart of the daemon.
    async fn paused_for_backup(&self) -> BTreeSet<String> {
        let note = self.note.clone();
        run_blocking(move || note.read()).await.unwrap_or_default()
    }
}

/// Blocks.
fn uses_any(volumes: &Volumes, container: &LocalContainer, names: &[String]) -> bool {
    let recorded = volumes.used_by(&container.id);
    let is_mounted = |name: &String| container.mounts.iter().any(|mount| reaches(volumes, mount, name));
    recorded.iter().any(|used| names.contains(&used.name)) || names.iter().any(is_mounted)
}

/// Blocks.
fn writers_among(living: Vec<LocalContainer>, volumes: &Volumes, names: &[String]) -> Writers {
    let mut writers = Writers::default();
    for container in living {
        let is_written = |name: &&String| {
            let mut writable = container.mounts.iter().filter(|mount| mount.writable);
            writable.any(|mount| reaches(volumes, mount, name))
        };
        let written: Vec<String> = names.iter().filter(is_written).cloned().collect();
        if container.state != LocalState::Running || written.is_empty() {
            continue;
        }

        let labels = container_labels(&container.task);
        if labels.get(PAUSE).is_some_and(|value| value == "false") || lacks_share(volumes, &container) {
            writers.live_volumes.extend(written);
        } else {
            writers.to_pause.push(container);
        }
    }
    writers
}

/// True if the server of one of its shares is away. The kernel can't freeze a process that waits for that server.
fn lacks_share(volumes: &Volumes, container: &LocalContainer) -> bool {
    let mut mounts = container.mounts.iter();
    mounts.any(|mount| volumes.share_fault(&mount.name).is_some())
}

/// True if a mount has a volume, or any part of a folder of the board. Blocks.
fn reaches(volumes: &Volumes, mount: &LocalMount, name: &str) -> bool {
    match mount.kind.as_str() {
        "bind" => spec::folder(&mount.source).is_some_and(|path| volumes.reaches(&path, name)),
        "volume" => volumes.reaches(&mount.name, name),
        _ => false,
    }
}

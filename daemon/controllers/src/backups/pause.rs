//! Containers that are paused while their volumes are saved, and their hooks.

use crate::Backend;
use exec::local::ContainerList as _;
use fsutil::threads::run_blocking;
use futures::future::join_all;
use model::{LocalContainer, LocalState, container_labels};
use runtime::Runtime;
use server::Error;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use volumes::Volumes;

/// The label of a container that is not to be paused, if it is `false`.
const PAUSE: &str = "bramble.backup.pause";
/// The backoff before each attempt to resume a container: containerd may be restarting.
const RETRY_SECONDS: [u64; 6] = [0, 1, 2, 4, 8, 16];
/// The same for one that an earlier backup has left paused: each volume's backup tries it.
const ONCE: [u64; 1] = [0];
/// The retry interval for listing the paused containers.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
/// The timeout for a command from a container's label.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// The containers of this board, by the volumes that they use.
#[derive(Clone)]
pub(crate) struct Users {
    runtime: Runtime,
    /// Locked from the pre hooks of a moment until its post hooks have ended.
    pub(super) hooks: Arc<tokio::sync::Mutex<()>>,
}

/// True if a mount has a volume, or any part of a folder of the board. Blocks.
fn reaches(volumes: &Volumes, mount: &model::LocalMount, name: &str) -> bool {
    match mount.kind.as_str() {
        "bind" => spec::folder(&mount.source).is_some_and(|path| volumes.reaches(&path, name)),
        "volume" => volumes.reaches(&mount.name, name),
        _ => false,
    }
}

impl Backend {
    pub(crate) fn users_of_volumes(&self) -> Users {
        Users {
            runtime: self.runtime.clone(),
            hooks: self.backup_hooks.clone(),
        }
    }
}

impl Users {
    /// Refuses to replace the files of a volume that processes have open.
    pub async fn refuse(&self, volume: &str) -> Result<(), Error> {
        let living = self.living(&[volume.to_owned()]).await?;
        if living.is_empty() {
            return Ok(());
        }
        let names: Vec<String> = living.iter().map(|container| container.task.name()).collect();
        Err(Error::Conflict(format!(
            "containers use the volume {volume}: {}. Stop them first (docker stop, or docker service scale NAME=0)",
            names.join(", ")
        )))
    }

    /// Containers whose processes use one of the volumes, paused ones too.
    pub async fn living(&self, names: &[String]) -> Result<Vec<LocalContainer>, Error> {
        let containers = self.runtime.local().containers().await?;
        let (volumes, names) = (self.runtime.volumes().clone(), names.to_vec());
        let using = run_blocking(move || {
            let living = containers
                .into_iter()
                .filter(|container| matches!(container.state, LocalState::Running | LocalState::Paused));
            let uses = |container: &LocalContainer| {
                volumes
                    .used_by(&container.id)
                    .iter()
                    .any(|used| names.contains(&used.name))
                    || names.iter().any(|name| {
                        container
                            .mounts
                            .iter()
                            .any(|mount| reaches(&volumes, mount, name))
                    })
            };
            living.filter(uses).collect()
        });
        using.await.map_err(Error::internal)
    }

    /// Ids of containers that are paused for a backup now, or that one has left paused.
    pub async fn paused_for_backup(&self) -> BTreeSet<String> {
        let note = self.runtime.paused_for_backup().clone();
        run_blocking(move || note.read()).await.unwrap_or_default()
    }

    /// Resumes containers that an earlier backup has left paused.
    pub async fn resume_left(&self) {
        let noted = self.paused_for_backup().await;
        if noted.is_empty() {
            return;
        }
        match self.runtime.local().containers().await {
            Ok(containers) => self.left_paused(noted, containers).go_on(&ONCE).await,
            Err(error) => tracing::debug!(%error, "containers may still be paused for an earlier backup"),
        }
    }

    /// The recorded containers that are still paused. The others are running or gone.
    fn left_paused(&self, noted: BTreeSet<String>, mut containers: Vec<LocalContainer>) -> Paused {
        containers.retain(|container| container.state == LocalState::Paused && noted.contains(&container.id));
        Paused {
            runtime: self.runtime.clone(),
            noted: noted.into_iter().collect(),
            containers,
        }
    }

    /// Runs the command that a label has, once in each container that uses the volumes. Returns what went wrong.
    pub async fn run(&self, label: &str, volumes: &[String]) -> Vec<String> {
        let using = match self.living(volumes).await {
            Ok(using) => using,
            Err(error) => return vec![error.to_string()],
        };
        let mut problems = Vec::new();
        for container in using.iter().filter(|one| one.state == LocalState::Running) {
            let Some(line) = container_labels(&container.task).remove(label) else {
                continue;
            };
            if let Err(error) = self
                .runtime
                .local()
                .run_line(container, &line, COMMAND_TIMEOUT)
                .await
            {
                problems.push(format!("container {}: {label}: {error}", container.task.name()));
            }
        }
        problems
    }

    /// The running containers that write to the volumes. A container that a user has paused stays paused.
    pub async fn writers(&self, names: &[String]) -> Result<Writers, String> {
        let living = self.living(names).await.map_err(|error| error.to_string())?;
        let (volumes, names) = (self.runtime.volumes().clone(), names.to_vec());
        let writers = run_blocking(move || Self::writers_among(living, &volumes, &names));
        writers.await.map_err(|error| error.to_string())
    }

    fn writers_among(mut running: Vec<LocalContainer>, volumes: &Volumes, names: &[String]) -> Writers {
        let written = |container: &LocalContainer| {
            let is_written = |name: &&String| {
                container
                    .mounts
                    .iter()
                    .any(|mount| mount.writable && reaches(volumes, mount, name))
            };
            names.iter().filter(is_written).cloned().collect::<Vec<_>>()
        };
        running.retain(|container| container.state == LocalState::Running && !written(container).is_empty());
        let is_exempt = |container: &LocalContainer| {
            container_labels(&container.task)
                .get(PAUSE)
                .is_some_and(|value| value == "false")
        };
        let (exempt, to_pause): (Vec<_>, Vec<_>) = running.into_iter().partition(is_exempt);
        Writers {
            live_volumes: exempt.iter().flat_map(written).collect(),
            to_pause,
        }
    }

    /// Pauses containers.
    pub async fn pause(&self, running: Vec<LocalContainer>) -> Result<Paused, String> {
        let mut paused = Paused {
            runtime: self.runtime.clone(),
            noted: running.iter().map(|container| container.id.clone()).collect(),
            containers: Vec::new(),
        };
        if running.is_empty() {
            return Ok(paused);
        }
        let (note, ids) = (self.runtime.paused_for_backup().clone(), paused.noted.clone());
        let added = run_blocking(move || note.add(&ids)).await;
        added
            .map_err(|error| error.to_string())?
            .map_err(|error| format!("recording the paused containers: {error}"))?;
        for mut container in running {
            let stands_still = self.runtime.local().pause(&container, true).await;
            match stands_still {
                Ok(()) => {
                    container.state = LocalState::Paused;
                    paused.containers.push(container);
                }
                // It has ended meanwhile.
                Err(Error::Conflict(_)) => {}
                Err(error) => {
                    let name = container.task.name();
                    // It may be paused all the same: it stays noted, and the next backup looks.
                    paused.noted.retain(|id| *id != container.id);
                    paused.resume().await;
                    return Err(format!("pausing {name}: {error}"));
                }
            }
        }
        Ok(paused)
    }
}

/// The containers that write to some volumes.
pub(crate) struct Writers {
    pub to_pause: Vec<LocalContainer>,
    /// The volumes with a writer that goes on, because its label says so.
    pub live_volumes: BTreeSet<String>,
}

/// Containers that are paused, until [`Self::resume`].
pub(crate) struct Paused {
    runtime: Runtime,
    /// Ids that the note has for these containers, and for others that have ended meanwhile.
    noted: Vec<String>,
    containers: Vec<LocalContainer>,
}

impl Paused {
    /// Resumes the containers. Failures are retried by later backups and at the daemon's next start.
    pub async fn resume(self) {
        self.go_on(&RETRY_SECONDS).await;
    }

    /// Resumes the containers, with one attempt after each of these delays.
    async fn go_on(self, pauses: &[u64]) {
        let runtime = &self.runtime;
        let tries = self.containers.iter().map(|paused| async move {
            let goes_on = resume(runtime, paused, pauses).await;
            (!goes_on).then_some(&paused.id)
        });
        let stuck: Vec<&String> = join_all(tries).await.into_iter().flatten().collect();
        let mut over = self.noted;
        over.retain(|id| !stuck.contains(&id));
        if over.is_empty() {
            return;
        }
        let note = runtime.paused_for_backup().clone();
        if let Ok(Err(error)) = run_blocking(move || note.remove(&over)).await {
            tracing::warn!(%error, "recording the containers resumed after a backup failed");
        }
    }
}

/// Resumes a container; false on failure.
async fn resume(runtime: &Runtime, container: &LocalContainer, pauses: &[u64]) -> bool {
    for seconds in pauses {
        tokio::time::sleep(Duration::from_secs(*seconds)).await;
        let (note, id) = (runtime.paused_for_backup().clone(), container.id.clone());
        // A user has paused it since.
        if let Ok(false) = run_blocking(move || note.has(&id)).await {
            return true;
        }
        match runtime.local().pause(container, false).await {
            // It has ended meanwhile.
            Ok(()) | Err(Error::Conflict(_)) => return true,
            Err(error) => {
                tracing::info!(container = %container.id, %error, "resuming a container after a backup failed, retrying");
            }
        }
    }
    tracing::warn!(container = %container.id, "a container is still paused after a backup: resume it with docker unpause");
    false
}

/// Resumes, in the background, containers that a previous daemon paused for a backup, once containerd responds.
pub(crate) async fn resume_left_paused(users: Users) {
    let noted = users.paused_for_backup().await;
    if noted.is_empty() {
        return;
    }
    tokio::spawn(async move {
        let containers = loop {
            match users.runtime.local().containers().await {
                Ok(containers) => break containers,
                // The node says that containerd does not answer.
                Err(error) => {
                    tracing::debug!(%error, "containers may still be paused for a backup, retrying");
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        };
        users.left_paused(noted, containers).resume().await;
    });
}

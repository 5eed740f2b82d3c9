//! Pauses containers while their volumes are saved, and resumes them, also after a restart of the daemon.

use super::Users;
use fsutil::threads::run_blocking;
use futures::future::join_all;
use model::{LocalContainer, LocalState};
use server::Error;
use std::collections::BTreeSet;
use std::time::Duration;

/// The backoff before each attempt to resume a container: containerd may be restarting.
const RETRY_SECONDS: [u64; 6] = [0, 1, 2, 4, 8, 16];
/// The same for a container that an earlier backup has left paused: each volume's backup tries again.
const ONCE: [u64; 1] = [0];
/// The retry interval for listing the paused containers.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Containers that are paused, until [`Self::resume`].
pub(crate) struct Paused {
    users: Users,
    /// IDs that the note has for these containers, and for others that have ended meanwhile.
    noted: Vec<String>,
    containers: Vec<LocalContainer>,
}

impl Paused {
    /// Pauses all of these containers, or none.
    pub async fn begin(users: &Users, running: Vec<LocalContainer>) -> Result<Self, String> {
        let mut paused = Self {
            users: users.clone(),
            noted: running.iter().map(|container| container.id.clone()).collect(),
            containers: Vec::new(),
        };
        if running.is_empty() {
            return Ok(paused);
        }

        // The note comes first: if the daemon ends now, the next daemon must know which containers to resume.
        let note = users.note.clone();
        let ids = paused.noted.clone();
        let added = run_blocking(move || note.add(&ids)).await;
        let added = added.map_err(|error| error.to_string())?;
        added.map_err(|error| format!("recording the paused containers: {error}"))?;

        for mut container in running {
            match users.containers.set_paused(&container, true).await {
                Ok(()) => {
                    container.state = LocalState::Paused;
                    paused.containers.push(container);
                }
                // The process has ended meanwhile.
                Err(Error::Conflict(_)) => {}
                Err(error) => {
                    // The container may be paused all the same, so it stays in the note for the next backup.
                    paused.noted.retain(|id| *id != container.id);
                    paused.resume().await;
                    return Err(format!("pausing {}: {error}", container.task.name()));
                }
            }
        }
        Ok(paused)
    }

    /// The noted containers that are still paused. The others are running or gone.
    fn left(users: Users, noted: BTreeSet<String>, mut containers: Vec<LocalContainer>) -> Self {
        containers.retain(|container| container.state == LocalState::Paused && noted.contains(&container.id));
        Self {
            users,
            noted: noted.into_iter().collect(),
            containers,
        }
    }

    /// Resumes the containers. Failures are retried by later backups and at the daemon's next start.
    pub async fn resume(self) {
        self.resume_after(&RETRY_SECONDS).await;
    }

    /// Resumes the containers, with one attempt after each of these delays.
    async fn resume_after(self, delays: &[u64]) {
        let users = &self.users;
        let attempts = self.containers.iter().map(|container| async move {
            let is_resumed = resume_one(users, container, delays).await;
            (!is_resumed).then_some(&container.id)
        });
        let stuck: Vec<&String> = join_all(attempts).await.into_iter().flatten().collect();

        let mut done = self.noted;
        done.retain(|id| !stuck.contains(&id));
        if done.is_empty() {
            return;
        }

        let note = users.note.clone();
        if let Ok(Err(error)) = run_blocking(move || note.remove(&done)).await {
            tracing::warn!(%error, "recording the containers resumed after a backup failed");
        }
    }
}

/// Returns false if the container is still paused for the backup.
async fn resume_one(users: &Users, container: &LocalContainer, delays: &[u64]) -> bool {
    for seconds in delays {
        tokio::time::sleep(Duration::from_secs(*seconds)).await;

        // The owner has resumed the container since, and may have paused it again.
        let note = users.note.clone();
        let id = container.id.clone();
        if let Ok(false) = run_blocking(move || note.has(&id)).await {
            return true;
        }

        match users.containers.set_paused(container, false).await {
            // A conflict means that the process has ended meanwhile.
            Ok(()) | Err(Error::Conflict(_)) => return true,
            Err(error) => tracing::info!(
                container = %container.id, %error,
                "resuming a container after a backup failed, retrying"
            ),
        }
    }

    tracing::warn!(
        container = %container.id,
        "a container is still paused after a backup: resume it with docker unpause"
    );
    false
}

/// Makes one attempt to resume the containers that an earlier backup has left paused.
pub(crate) async fn resume_left(users: &Users) {
    let noted = users.paused_for_backup().await;
    if noted.is_empty() {
        return;
    }

    match users.containers.list().await {
        Ok(containers) => {
            Paused::left(users.clone(), noted, containers)
                .resume_after(&ONCE)
                .await
        }
        Err(error) => tracing::debug!(%error, "containers may still be paused for an earlier backup"),
    }
}

/// Resumes the containers that the previous daemon has left paused: in the background, once containerd answers.
pub(crate) async fn resume_after_restart(users: Users) {
    // Read before any new backup can begin, whose containers must stay paused.
    let noted = users.paused_for_backup().await;
    if noted.is_empty() {
        return;
    }

    tokio::spawn(async move {
        let containers = loop {
            match users.containers.list().await {
                Ok(containers) => break containers,
                // The node reports that containerd does not answer.
                Err(error) => {
                    tracing::debug!(%error, "containers may still be paused for a backup, retrying")
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        };
        Paused::left(users, noted, containers).resume().await;
    });
}

//! Standalone containers in a repair of containerd. Their settings, logs and volumes are elsewhere; only their roots are lost.

use crate::container_files;
use crate::engine::Engine;
use crate::standalone::{Process, RestartState};
use exec::Error;
use fsutil::threads::run_blocking;
use model::{Backoff, Task};
use std::sync::Arc;
use std::time::Duration;

/// The delays while a container's image or network is missing.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(300));

/// The IDs of the containers that have run and are kept afterwards. A power cut may have taken the task's file until the agent writes it again.
async fn with_own_files(engine: &Engine) -> Result<Vec<(String, Option<Task>)>, Error> {
    let containers = engine.config.state_dir.join("containers");
    run_blocking(move || {
        let folders = std::fs::read_dir(containers).into_iter().flatten().flatten();
        let has_run = |folder: &std::fs::DirEntry| {
            RestartState::find(&folder.path()).map_or(true, |state| state.started)
        };
        let is_kept = |task: &Task| {
            task.origin
                .standalone
                .as_ref()
                .is_some_and(|container| !container.auto_remove)
        };
        folders
            .filter(has_run)
            .map(|folder| {
                (
                    folder.file_name().to_string_lossy().into_owned(),
                    container_files::load_task(&folder.path()),
                )
            })
            .filter(|(_, task)| task.as_ref().is_none_or(is_kept))
            .collect()
    })
    .await
}

/// The names of the containers whose own files a repair would lose.
pub(super) async fn names(engine: &Engine) -> Result<Vec<String>, Error> {
    let name =
        |(id, task): (String, Option<Task>)| task.map_or_else(|| format!("{id:.12}"), |task| task.name());
    let mut names: Vec<String> = with_own_files(engine).await?.into_iter().map(name).collect();
    names.sort();
    Ok(names)
}

/// The IDs of the containers that containerd has lost.
pub(super) async fn lost(engine: &Engine) -> Result<Vec<String>, Error> {
    let mut lost = Vec::new();
    for (id, _) in with_own_files(engine).await? {
        if engine.client.record(&id).await?.is_none() {
            lost.push(id);
        }
    }
    Ok(lost)
}

/// Creates a lost container again, however long that takes. A stopped one would otherwise keep its name, and be in no list.
pub(super) async fn recreate(engine: Arc<Engine>, id: String) {
    let mut backoff = BACKOFF;
    loop {
        tokio::time::sleep(backoff.advance()).await;
        match try_recreate(&engine, &id).await {
            Ok(()) => return,
            Err(error) => {
                tracing::info!(container = id, %error, "recreating a lost container failed, retrying")
            }
        }
    }
}

async fn try_recreate(engine: &Arc<Engine>, id: &str) -> Result<(), Error> {
    // Starts and the removal take this lock too.
    let lock = engine.locks.get(id);
    let _locked = lock.lock().await;

    let folder = engine.folder(id);
    let (exists, task) = run_blocking(move || (folder.exists(), container_files::load_task(&folder))).await?;
    if !exists || engine.client.record(id).await?.is_some() {
        return Ok(());
    }

    let task = task.ok_or_else(|| Error::Temporary("its settings are not on the card yet".to_owned()))?;
    let container = Process::of(engine.clone(), Arc::new(task)).container();
    let made = Box::pin(container.make()).await;
    made.and(container.clean_up().await)
}

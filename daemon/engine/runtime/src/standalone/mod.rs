//! Standalone containers on their board: started and stopped by users, and again by their restart policy.
//!
//! Their task runs as long as the container exists ([`model::Standalone`]): [`Controller::start`] returns when a user has
//! started it for the first time, [`Controller::wait`] when it is to go. Its root file system stays from one process to the next; all else (its
//! addresses, its files in `/etc`, its OCI spec) is made anew with each.

mod assigned_task;
mod process;
mod restart_policy;

pub(crate) use process::Process;
pub(crate) use restart_policy::{RestartState, will_restart};

use crate::container::{Container, networks, result};
use crate::container_files;
use crate::engine::Engine;
use crate::holds;
use assigned_task::AssignedTask;
use async_trait::async_trait;
use exec::{Controller, Error, Observation};
use fsutil::threads::run_blocking;
use model::{LastMessage, RestartName, Task};
use parking_lot::Mutex;
use restart_policy::{AfterExit, after_exit, pause};
use std::sync::Arc;
use tokio::sync::{Mutex as AsyncMutex, watch};

/// The controller of a standalone container.
pub(crate) struct StandaloneController {
    engine: Arc<Engine>,
    /// Beginnings and ends of its processes that the agent does not know yet.
    transitions: AsyncMutex<watch::Receiver<u64>>,
    task: Mutex<AssignedTask>,
}

impl StandaloneController {
    pub fn new(engine: Arc<Engine>, task: Task) -> Self {
        let lock = engine.locks.get(&model::container_id(&task.id));
        Self {
            engine,
            transitions: AsyncMutex::new(lock.transitions()),
            task: Mutex::new(AssignedTask::new(task)),
        }
    }

    /// The container as it is wanted now.
    fn process(&self) -> Process {
        let task = self.task.lock().newest();
        Process::of(self.engine.clone(), task)
    }

    fn container(&self) -> Container {
        self.process().container()
    }

    async fn supervise(&self) -> Result<Result<(), Error>, Error> {
        let mut asked = self.process().lock.requests();
        let (mut failed, mut last_error) = (0, LastMessage::default());
        loop {
            asked.borrow_and_update();
            let ended = self.process().wait_exit().await?;
            let process = self.process();
            if process.lock.is_restarting() {
                // A user restarts it: that is not its end.
                let _ = asked.changed().await;
                continue;
            }
            let (state, folder) = (process.state().await?, process.folder());
            // Nor is it one if it was held, and could not be started again since.
            let is_held = run_blocking(move || holds::is_noted(&folder)).await?;
            let code = (!is_held).then_some(ended.exit_code);
            match after_exit(&process.standalone(), &state, code) {
                AfterExit::Remove => return Ok(result(&ended)),
                // It can't close: the sender is ours.
                AfterExit::Stay => drop(asked.changed().await),
                AfterExit::Restart => {
                    let _backing_off = process.lock.back_off();
                    tokio::select! {
                        () = tokio::time::sleep(pause(&state, failed)) => {}
                        _ = asked.changed() => {
                            failed = 0;
                            continue;
                        }
                    }
                    let Err(error) = process.clone().start_again().await else {
                        failed = 0;
                        last_error.clear();
                        continue;
                    };
                    failed = failed.saturating_add(1);
                    if last_error.is_news(&error.to_string()) {
                        tracing::warn!(%error, "restarting a container failed, retrying");
                    }
                }
            }
        }
    }
}

/// Publishes what has changed of a container.
fn publish_changes(container: &Container, before: &Task, now: &Task, runs: bool) {
    if before.name() != now.name() {
        container.publish("rename", &[("oldName", format!("/{}", before.name()))]);
    }
    let usage = |task: &Task| {
        (
            task.spec.resources.clone(),
            task.host_config().cloned(),
            task.origin
                .standalone
                .as_ref()
                .map(|standalone| standalone.restart),
        )
    };
    if usage(before) != usage(now) {
        container.publish("update", &[]);
    }
    if !runs {
        return;
    }
    let (old, new) = (networks(before), networks(now));
    for network in new.iter().filter(|network| !old.contains(network)) {
        container.publish_network("connect", network);
    }
    for network in old.iter().filter(|network| !new.contains(network)) {
        container.publish_network("disconnect", network);
    }
}

#[async_trait]
impl Controller for StandaloneController {
    async fn update(&self, task: &Task) -> Result<(), Error> {
        let before = self.task.lock().change(task);
        let process = self.process();
        let _lock = process.lock.lock().await;
        let container = process.container();
        let runs = container.process().await?.is_some();
        // Limits apply before the change is confirmed, but a limit that the kernel refuses must not block a disconnect.
        let limits = |task: &Task| (task.spec.resources.clone(), task.host_config().cloned());
        if runs
            && limits(&before) != limits(task)
            && let Err(error) = container.update_limits().await
        {
            if error.is_temporary() {
                return Err(error);
            }
            tracing::warn!(container = container.id(), %error, "applying new limits failed");
            let (run, cause) = (self.engine.run_folder(container.id()), error.to_string());
            let edition = task
                .origin
                .standalone
                .as_ref()
                .map_or(0, |standalone| standalone.edition);
            run_blocking(move || container_files::save_refused_limits(&run, edition, &cause)).await?;
        }
        if runs {
            container.attach().await?;
            container.keep_addresses().await?;
        }
        // By this others see that it is done.
        process.save_task().await?;
        process.lock.notify_request();
        publish_changes(&container, &before, task, runs);
        if runs {
            container.defer_end().await?;
        }
        self.task.lock().confirm(&process.task);
        Ok(())
    }

    async fn prepare(&self) -> Result<(), Error> {
        match self.process().state().await?.started {
            // It is made with each start.
            true => Ok(()),
            false => self.container().prepare().await,
        }
    }

    fn progress(&self) -> Option<String> {
        self.container().progress()
    }

    fn download(&self) -> Option<model::Download> {
        self.container().download()
    }

    async fn start(&self) -> Result<(), Error> {
        let process = self.process();
        let mut asked = process.lock.requests();
        while !process.state().await?.started {
            let _ = asked.changed().await;
        }
        Ok(())
    }

    async fn process_changed(&self) {
        let _ = self.transitions.lock().await.changed().await;
    }

    async fn wait(&self) -> Result<(), Error> {
        match self.supervise().await {
            Ok(over) => over,
            // Only its own end is the container's end: whatever else goes wrong is tried again.
            Err(Error::Fatal(text) | Error::Because(_, text) | Error::NotFound(text)) => {
                Err(Error::Temporary(text))
            }
            Err(error) => Err(error),
        }
    }

    async fn shutdown(&self) -> Result<(), Error> {
        let process = self.process();
        let _lock = process.lock.lock().await;
        process.container().shutdown().await
    }

    async fn suspend(&self) -> Result<(), Error> {
        let process = self.process();
        let _lock = process.lock.lock().await;
        if !process.container().observe().await?.running {
            return Ok(());
        }

        // With the note of a hold, it starts again whatever its restart policy.
        let folder = process.folder();
        if let Err(error) = run_blocking(move || holds::note(&folder)).await? {
            tracing::warn!(%error, "recording a container's hold marker failed");
        }
        process.container().shutdown().await
    }

    async fn terminate(&self) -> Result<(), Error> {
        self.container().terminate().await
    }

    fn prepare_removal(&self, task: &Task) {
        self.task.lock().change(task);
    }

    async fn remove(&self) -> Result<(), Error> {
        let process = self.process();
        // A start that comes later finds no place to begin.
        let _lock = process.lock.lock().await;
        let container = process.container();
        container.remove().await?;
        self.engine.logs.close_output(container.id());
        self.engine.locks.forget(container.id());
        Ok(())
    }

    async fn reset(&self) -> Result<(), Error> {
        let process = self.process();
        let state = process.state().await?;
        if state.stopped_by_user && process.standalone().restart.name == RestartName::Always {
            let state = RestartState {
                stopped_by_user: false,
                ..state
            };
            process.save_state(state).await?;
        }
        process.save_task().await?;
        process.container().recover().await
    }

    async fn observe(&self) -> Result<Observation, Error> {
        self.container().observe().await
    }
}

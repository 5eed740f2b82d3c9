//! Drives one task through its life cycle, a step at a time.
//!
//! A long step (prepare, start, wait) is cancelled when the task has to stop. A step with a transient error is retried a few times,
//! with the error shown; then the task fails, and the managers decide what to do. Meanwhile its process is stopped, and its ports and
//! addresses are released.

mod assignment;
mod cleanup;
mod remove;
mod reports;

pub(crate) use assignment::differs;
pub(crate) use reports::is_held_back;

use crate::network_state;
use crate::predecessors;
use crate::retries::Retries;
use crate::worker_state::WorkerState;
use assignment::Assignment;
use exec::{Controller, Error, Step};
use model::errdefs::Reason;
use model::{Backoff, DiskFault, LastMessage, Task, TaskState, TaskStatus};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The backoff between attempts of one step.
const PAUSES: [Duration; 5] = [
    Duration::from_millis(500),
    Duration::from_secs(1),
    Duration::from_secs(2),
    Duration::from_secs(5),
    Duration::from_secs(10),
];

/// The first and the longest delay between retries of an operation that must succeed.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(10));

/// A task that waits for its networks longer than this reports it.
const NETWORK_REPORT_DELAY: Duration = Duration::from_secs(2);

/// The timeout for a controller to apply a changed assignment. The task then continues, and the update is retried later.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(20);

/// The timeout for checking whether a task is already running right after boot, when none should be.
const BOOT_TIMEOUT: Duration = Duration::from_secs(20);

/// Drives a task until it is no longer this node's. `revive`: the board lost power while it was to run.
pub(crate) async fn drive(
    worker: Arc<WorkerState>,
    task: Task,
    assigned: watch::Receiver<Option<Task>>,
    revive: bool,
) {
    let controller = worker.engine.executor.controller(&task);
    let needs_cleanup = task.status.state.is_final() && cleanup::may_have_process(&*controller).await;
    let mut driver = Driver {
        worker,
        task,
        assignment: Assignment::new(assigned),
        controller,
        needs_cleanup,
        needs_update: false,
        tried: Step::Rest,
        tries: 0,
    };
    let mut needs_revival = revive;
    loop {
        if driver.must_pause() {
            needs_revival |= Box::pin(driver.pause()).await;
        }
        if std::mem::take(&mut needs_revival) {
            Box::pin(driver.come_back()).await;
        }
        if !Box::pin(driver.advance()).await {
            return;
        }
    }
}

/// A task and the state needed to drive it.
struct Driver {
    worker: Arc<WorkerState>,
    task: Task,
    assignment: Assignment,
    controller: Arc<dyn Controller>,
    /// True if the task has ended, and may have left a process, ports or addresses.
    needs_cleanup: bool,
    /// True if the controller has not taken the newest assignment yet.
    needs_update: bool,
    /// The last step, and how often it has failed.
    tried: Step,
    tries: usize,
}

impl Driver {
    /// True while the board is suspended, unless the task has ended or is to end.
    fn must_pause(&mut self) -> bool {
        let is_wanted = |newest: Task| newest.desired_state < TaskState::Shutdown;
        self.worker.suspension.covers(&self.task)
            && !self.task.status.state.is_final()
            && self.assignment.newest().is_some_and(is_wanted)
    }

    /// Waits out a suspension. True if the task has to be recreated; a standalone container starts again by itself.
    async fn pause(&mut self) -> bool {
        let needs_revival = was_interrupted(&self.task) && !self.task.is_standalone();
        if needs_revival {
            // The daemon may restart between the suspension's end and the revival.
            self.worker.interrupted.add(&self.task).await;
        }

        let resumed = async {
            self.worker.suspension.until(&self.task, false).await;
            if self.task.is_standalone() && self.task.status.state == TaskState::Running {
                crate::order::await_dependencies(&self.worker, &self.task).await;
            }
        };
        tokio::select! {
            () = resumed => {}
            () = self.assignment.ending() => {}
        }
        needs_revival
    }

    /// Brings the task back after a power cut or a suspension.
    async fn come_back(&mut self) {
        if was_interrupted(&self.task) && !self.was_revived().await {
            self.revive().await;
        }
        self.worker.boot.note_revived(&self.task.id);
        self.worker.touch();
        self.worker.interrupted.forget(&self.task.id).await;
    }

    /// True if a previous daemon has already restarted the task since the power cut (and may have been waiting for its health), or if
    /// the task has to stop.
    async fn was_revived(&mut self) -> bool {
        tokio::select! {
            runs = runs(&*self.controller) => runs,
            () = self.assignment.ending() => true,
            // A card that is too slow to report the exit must not block the restart.
            () = tokio::time::sleep(BOOT_TIMEOUT), if self.worker.is_first_of_boot => false,
        }
    }

    /// Recreates the task's container after a power cut, and starts it if it was running before.
    async fn revive(&mut self) {
        tracing::info!(state = %self.task.status.state, "recreating the container after a power cut");
        // The task counts as running throughout; without a process it gets no connections.
        self.task.status.container_status.get_or_insert_default().pid = 0;
        self.worker.report(&self.task).await;
        let revived = tokio::select! {
            revived = make_again(&self.worker, &self.task, &*self.controller) => revived,
            () = self.assignment.interrupted(&self.task) => Ok(()),
            () = self.worker.suspension.until(&self.task, true) => return,
            () = reports::progress(&self.worker, &self.task, &*self.controller) => Ok(()),
        };
        match revived {
            Ok(()) => {
                exec::observe(&mut self.task.status, &*self.controller).await;
                self.worker.report(&self.task).await;
            }
            Err(error) => {
                self.needs_cleanup = true;
                reports::failure(&self.worker, &mut self.task, &error).await;
            }
        }
    }

    /// Takes the task one step further, or waits for its next assignment; false once there is nothing more to do.
    async fn advance(&mut self) -> bool {
        match self.assignment.newest() {
            None => return !self.remove().await,
            Some(newest) if differs(&newest, &self.task) => {
                if !self.follow(newest).await {
                    return true;
                }
            }
            Some(_) => {}
        }
        let step = exec::next(&self.task);
        if step == Step::Rest {
            return self.rest().await;
        }
        if step != self.tried {
            (self.tries, self.tried) = (0, step);
        }
        if step == Step::Prepare {
            Box::pin(network_state::tunnel_is_known(&self.worker.networks, &self.task)).await;
        }
        if step == Step::Prepare && !self.has_networks().await {
            return true;
        }
        let (worker, task, controller) = (&*self.worker, &self.task, &*self.controller);
        let needs_update = self.needs_update && matches!(step, Step::Start | Step::Wait);
        let is_suspended = || step != Step::Shutdown && worker.suspension.covers(task);
        if is_suspended() {
            return true;
        }
        let outcome = tokio::select! {
            outcome = take_step(worker, task, controller) => outcome,
            () = worker.suspension.until(task, true), if step != Step::Shutdown => return true,
            () = self.assignment.interrupted(task), if step != Step::Shutdown => return true,
            () = reports::progress(worker, task, controller), if step == Step::Prepare => return true,
            () = reports::processes(worker, task, controller), if step == Step::Wait => return true,
            () = update_beside(controller, task, &mut self.needs_update), if needs_update => return true,
        };
        // A process that the suspension has stopped has not ended its task.
        if is_suspended() {
            return true;
        }
        match outcome {
            Ok(None) => {}
            Ok(Some(status)) => {
                reports::log_change(&self.task, &status);
                self.needs_cleanup = status.state.is_final() && status.state != TaskState::Shutdown;
                self.task.status = status;
                self.worker.report(&self.task).await;
            }
            Err(error) => self.back_off(&error).await,
        }
        true
    }

    /// Removes the leftovers of a task that is no longer assigned to this node. False if it was reassigned in the meantime.
    async fn remove(&mut self) -> bool {
        let removed = remove::remove(&self.worker, &self.task, &*self.controller).await;
        if !removed && !self.task.status.state.is_final() {
            let gone =
                "the container was removed because the managers had unassigned the task from this board";
            reports::failure(&self.worker, &mut self.task, &Error::Fatal(gone.to_owned())).await;
        }
        removed
    }

    /// Takes on another assignment. False if the task is to end before the board has its networks.
    async fn follow(&mut self, newest: Task) -> bool {
        let renumbered =
            newest.networks_attachments != self.task.networks_attachments && !newest.is_standalone();
        self.task = Task {
            status: std::mem::take(&mut self.task.status),
            ..newest
        };
        if renumbered {
            self.controller = self.worker.engine.executor.controller(&self.task);
        }
        // A network that a standalone container was just connected to may not have arrived yet.
        if self.task.is_standalone() && !self.has_networks().await {
            return false;
        }
        if self.task.is_standalone() || renumbered {
            let updated = tokio::time::timeout(UPDATE_TIMEOUT, update(&*self.controller, &self.task));
            self.needs_update = tokio::select! {
                updated = updated => updated.is_err(),
                () = self.assignment.ending() => false,
            };
        }
        true
    }

    /// Waits for the next assignment, and cleans up meanwhile. False if the worker closes.
    async fn rest(&mut self) -> bool {
        let needs_room = is_held_back(&self.task, self.task.status.state, Some(&DiskFault::Full));
        tokio::select! {
            goes_on = self.assignment.changed() => goes_on,
            () = cleanup::clean_up(&self.task, &*self.controller), if self.needs_cleanup => {
                self.needs_cleanup = false;
                true
            }
            () = remove::make_room(&self.worker, &self.task, &*self.controller), if needs_room => true,
        }
    }

    /// Backs off before retrying a failed step. After the last attempt, the task fails.
    async fn back_off(&mut self, error: &Error) {
        // A running task does not fail because its state is unknown: containerd may be restarting. Nor does a container that waits for its user.
        if self.tried == Step::Wait || self.tried == Step::Start && self.task.is_standalone() {
            let what = match self.tried {
                Step::Start => "starting a container",
                _ => "watching a container",
            };
            tracing::warn!(%error, "{what} failed, retrying");
            tokio::select! {
                () = tokio::time::sleep(PAUSES[self.tries]) => {}
                () = self.assignment.ending() => {}
            }
            self.tries = (self.tries + 1).min(PAUSES.len() - 1);
            return;
        }
        let Some(pause) = next_pause(&mut self.tries, self.tried, &*self.controller).await else {
            (self.tries, self.needs_cleanup) = (0, true);
            return reports::failure(&self.worker, &mut self.task, error).await;
        };
        reports::retry(&self.worker, &mut self.task, error, None).await;
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = self.assignment.ending(), if self.tried != Step::Shutdown => {}
        }
    }

    /// Waits until the board has all networks of the task, and shows what it waits for; false if the task is to end meanwhile.
    async fn has_networks(&mut self) -> bool {
        let mut state = self.worker.networks.applied();
        loop {
            tokio::select! {
                () = network_state::ready(&mut state, &self.task) => return true,
                () = self.assignment.ending() => return false,
                () = tokio::time::sleep(NETWORK_REPORT_DELAY) => {}
            }
            if let Some(lacking) = self.worker.networks.lacking(&self.task) {
                let reason = (!self.worker.networks.has_failed()).then_some(Reason::WaitsForNetwork);
                reports::retry(&self.worker, &mut self.task, &Error::Temporary(lacking), reason).await;
            }
        }
    }
}

async fn take_step(
    worker: &WorkerState,
    task: &Task,
    controller: &dyn Controller,
) -> Result<Option<TaskStatus>, Error> {
    if exec::next(task) == Step::Move(TaskState::Starting) {
        Box::pin(predecessors::await_stop(worker, task)).await;
    }
    exec::step(task, controller, &*worker.now).await
}

/// Returns the delay before retrying a step; `None` after the last attempt. While containerd can't tell whether a stopping task still
/// runs, the attempts start over: if the task counted as ended, managers would start its replacement beside it.
async fn next_pause(tries: &mut usize, step: Step, controller: &dyn Controller) -> Option<Duration> {
    if *tries == PAUSES.len() && step == Step::Shutdown && controller.observe().await.is_err() {
        *tries = 0;
    }
    let pause = PAUSES.get(*tries).copied();
    *tries += 1;
    pause
}

/// True if a task had a container when the power failed. A started job is left alone: it must not run twice.
fn was_interrupted(task: &Task) -> bool {
    let had_container = match task.status.state {
        TaskState::Ready => true,
        TaskState::Starting | TaskState::Running => !task.is_job(),
        _ => false,
    };
    had_container && task.desired_state <= TaskState::Running
}

/// True if a task has a process. Retries while that is unknown, as containerd may still be starting: a running container must not be
/// recreated.
async fn runs(controller: &dyn Controller) -> bool {
    let mut retries = Retries::new(BACKOFF);
    loop {
        match controller.observe().await {
            Ok(seen) => return seen.running,
            Err(Error::NotFound(_)) => return false,
            Err(error) => retries.pause("checking whether a task is running", &error).await,
        }
    }
}

/// Recreates a task's container once the board has its networks and its dependencies are up, and starts it if it was running before.
async fn make_again(worker: &WorkerState, task: &Task, controller: &dyn Controller) -> Result<(), Error> {
    Box::pin(network_state::tunnel_is_known(&worker.networks, task)).await;
    network_state::ready(&mut worker.networks.applied(), task).await;
    if task.status.state != TaskState::Ready {
        Box::pin(crate::order::await_dependencies(worker, task)).await;
    }

    let (mut renewed, mut last_error) = (false, LastMessage::default());
    let mut pauses = PAUSES.into_iter();
    loop {
        let started = async {
            if !renewed {
                // A container's state after a power cut is not trusted: recreate it from its image.
                controller.reset().await?;
                renewed = true;
            }
            prepare_again(task, controller).await
        };
        let error = match started.await {
            Err(error) if error.is_temporary() => error,
            outcome => return outcome,
        };
        let pause = match pauses.next() {
            Some(pause) => pause,
            // Managers never replace a standalone container.
            None if task.is_standalone() => PAUSES[PAUSES.len() - 1],
            None => return Err(error),
        };
        if last_error.is_news(&error.to_string()) {
            tracing::warn!(%error, "restarting a task failed, retrying");
        }
        tokio::time::sleep(pause).await;
    }
}

async fn prepare_again(task: &Task, controller: &dyn Controller) -> Result<(), Error> {
    controller.prepare().await?;
    match task.status.state {
        TaskState::Ready => Ok(()),
        _ => controller.start().await,
    }
}

/// Passes a changed assignment to the controller, and retries on transient errors.
async fn update(controller: &dyn Controller, task: &Task) {
    let mut retries = Retries::new(BACKOFF);
    while let Err(error) = controller.update(task).await {
        if !error.is_temporary() {
            return tracing::warn!(%error, "updating a task failed");
        }
        retries.pause("updating a task", &error).await;
    }
}

/// The same, concurrently with a step. Never returns, so that it does not cancel the step.
async fn update_beside(controller: &dyn Controller, task: &Task, needs_update: &mut bool) {
    update(controller, task).await;
    *needs_update = false;
    std::future::pending().await
}

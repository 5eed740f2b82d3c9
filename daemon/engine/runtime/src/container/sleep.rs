//! Stops and starts a container's process when its app sleeps and wakes: see [`crate::sleep`].

use super::Container;
use crate::exit_status::ExitStatus;
use crate::health::{Check, Haste, Health};
use crate::local::work_of;
use crate::probe::Answer;
use crate::sleep::{Marker, Phase, WakeLock, Work};
use crate::{container_files, holds, oci};
use containerd_client::types::v1::Status as State;
use exec::{Error, GateState};
use fsutil::threads::run_blocking;
use model::{TaskState, Timestamp};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How long a command waits for its container to wake.
const WAKE_TIMEOUT: Duration = Duration::from_secs(180);
/// A woken program without a health check is ready for commands once it is idle for this long, or after [`SETTLE_TIMEOUT`].
const SETTLE_WINDOW: Duration = Duration::from_millis(500);
const SETTLE_TIMEOUT: Duration = Duration::from_secs(20);

/// Marks a container as absent when its driver stops watching the running process.
struct Watching<'a>(&'a Container);

impl Drop for Watching<'_> {
    fn drop(&mut self) {
        self.0.engine.sleep.change_member(&self.0.id, |member| {
            if matches!(member.phase, Phase::Awake | Phase::Gated) {
                member.phase = Phase::Absent;
            }
        });
    }
}

impl Container {
    pub fn is_asleep(&self) -> bool {
        Marker::Asleep.is_set(&self.run_folder())
    }

    fn set_phase(&self, phase: Phase) {
        self.engine.sleep.set_phase(&self.id, phase);
    }

    /// After a boot, leaves the container asleep until it is needed: the board may lack the memory for all apps. False if the container must start.
    pub(super) async fn start_asleep(&self) -> Result<bool, Error> {
        // Only a boot makes the agent start a task that already counts as running.
        let is_revived = self.task.status.state == TaskState::Running;
        let policy = self.task.origin.sleep.as_ref().filter(|_| is_revived);
        let (Some(policy), Some(gates)) = (policy, self.engine.network.gates()) else {
            return Ok(false);
        };
        self.attach().await?;
        Marker::Gated.set(&self.run_folder())?;
        let tasks = self.engine.sleep.read(|board| board.tasks(&policy.app));
        // The supervisor reports gates that don't work.
        if gates.traffic(&tasks).await.is_err() || gates.set(&self.task.id, GateState::Closed).await.is_err()
        {
            return Ok(false);
        }
        Marker::Asleep.set(&self.run_folder())?;
        Ok(true)
    }

    /// Before an ordinary start, wakes the rest of the app and waits for the container's dependencies.
    pub(super) async fn wake_app(&self) {
        self.engine.sleep.change_member(&self.id, |member| {
            (member.phase, member.is_paused) = (Phase::Queued, false)
        });
        self.engine.sleep.until(|board| board.may_start(&self.id)).await;
        self.set_phase(Phase::Starting);
    }

    /// Returns when the running process is to stop, and is marked as asleep. The app may get and lose its permission meanwhile.
    pub(super) async fn sleep_ordered(&self) {
        let (shared, id) = (&self.engine.sleep, self.id.as_str());
        let _watching = Watching(self);
        let is_unannounced = |phase| !matches!(phase, Phase::Awake | Phase::Gated);
        shared.change_member(id, |member| member.checks = Default::default());
        loop {
            shared
                .until(|board| board.may_stop(id) || board.phase(id).is_some_and(is_unannounced))
                .await;
            if shared.phase(id) == Some(Phase::Gated) && Box::pin(self.begin_stop()).await {
                return;
            }
            self.set_phase(Phase::Awake);
        }
    }

    /// False if the process must keep running, or has ended by itself.
    async fn begin_stop(&self) -> bool {
        let _lock = self.engine.sleep.lock(&self.id).await;
        matches!(self.process().await, Ok(Some((State::Running, _))))
            && self.engine.sleep.change(|board| board.begin_stop(&self.id))
            && Marker::Asleep.set(&self.run_folder()).is_ok()
    }

    /// Takes a container that is marked as asleep through its sleep. Returns when it is healthy again, or has ended.
    pub(super) async fn sleep_and_wake(&self) -> Result<(), Error> {
        let (shared, id) = (&self.engine.sleep, self.id.as_str());
        {
            let _lock = shared.lock(id).await;
            if self.is_asleep() {
                Box::pin(self.stop_for_sleep()).await?;
            }
        }
        let lock = loop {
            shared
                .until(|board| board.may_start(id) || board.phase(id) != Some(Phase::Asleep))
                .await;
            tokio::select! {
                ready = Box::pin(self.wait_for_volumes()) => ready?,
                () = shared.until(|_| !self.is_asleep()) => {}
            }
            let lock = shared.lock(id).await;
            if !self.is_asleep() {
                // A user or a hold has ended the sleep.
                return Box::pin(self.finish()).await;
            }
            if shared.read(|board| board.may_start(id)) {
                break lock;
            }
        };
        let started = Box::pin(self.run()).await;
        if started.as_ref().is_err_and(Error::is_temporary) {
            // A failed start may have removed the network and the secrets. The retry of a hold makes them again.
            let folder = self.folder();
            let noted = run_blocking(move || holds::note(&folder)).await?;
            noted.map_err(|error| Error::Fatal(format!("recording a failed wake: {error}")))?;
        }
        Marker::Asleep.clear(&self.run_folder())?;
        self.set_phase(if started.is_ok() {
            Phase::Waking
        } else {
            Phase::Absent
        });
        self.engine.usage.changed();
        drop(lock);
        started?;
        Box::pin(self.wait_woken()).await
    }

    /// A sleeping container keeps no file system open, so a failover may have unmounted a replicated volume.
    async fn wait_for_volumes(&self) -> Result<(), Error> {
        let volumes = &self.engine.volumes;
        let mounts = self.expanded()?.spec.container_spec.and_then(|spec| spec.mounts);
        for mount in mounts.unwrap_or_default() {
            if let Some(name) = &mount.source
                && volumes.mount_obstacle(name).is_some()
            {
                volumes.wait_until_mounted(name).await?;
            }
        }
        self.wait_for_valid_data().await;
        Ok(())
    }

    /// Ends the process, if there is one, and records no exit. The caller holds the container's lock.
    pub async fn stop_for_sleep(&self) -> Result<(), Error> {
        self.attach_logs()?;
        if let Some((state, _)) = self.process().await? {
            if state == State::Running {
                self.kill(self.signal().await, false).await?;
                match timeout(self.grace(), self.wait_exit()).await {
                    Ok(exited) => exited?,
                    Err(_) => self.kill_and_wait().await?,
                }
            }
            self.delete_task().await?;
            self.publish("sleep", &[]);
        }
        self.show_healthy();
        let is_paused = Marker::Paused.is_set(&self.run_folder());
        self.engine.sleep.change_member(&self.id, |member| {
            (member.phase, member.is_paused) = (Phase::Asleep, is_paused)
        });
        self.engine.usage.changed();
        Ok(())
    }

    fn show_healthy(&self) {
        self.engine.health.forget(&self.id);
        self.engine.health.begin(&self.id, true);
    }

    /// Waits until a woken process is healthy or has exited.
    async fn wait_woken(&self) -> Result<(), Error> {
        if Check::find(self.folder()).await?.is_none() {
            return Ok(());
        }
        tokio::select! {
            exited = self.wait_exit() => {
                self.set_phase(Phase::Absent);
                return exited;
            }
            outcome = self.check(Health::hasty(Haste::WAKE)) => if outcome != Error::Cancelled {
                return Box::pin(self.stop_unhealthy(outcome)).await;
            },
        }
        self.show_healthy();
        Ok(())
    }

    /// Runs a health check once. Its work does not keep the app awake.
    pub(super) async fn run_check(&self, check: &Check) -> Result<Answer, Error> {
        if self.engine.sleep.phase(&self.id).is_none() {
            return self.probe(&check.command, check.timeout).await;
        }
        let before = self.work().await;
        self.engine
            .sleep
            .change_member(&self.id, |member| member.checks.begin(before));
        let answer = self.probe(&check.command, check.timeout).await;
        let after = self.work().await;
        self.engine
            .sleep
            .change_member(&self.id, |member| member.checks.end(after));
        answer
    }

    async fn work(&self) -> Work {
        let group = oci::control_group(&self.task, &self.id);
        let mut work = run_blocking(move || work_of(&group)).await.unwrap_or_default();
        if let Some(gates) = self.engine.network.gates() {
            work.packets = gates.own_packets(&self.task.id).await;
        }
        work
    }

    /// Turns a sleeping container into one that has exited with 0, without a start. False if it was not asleep.
    pub(super) async fn end_sleep(&self) -> Result<bool, Error> {
        if !self.is_asleep() {
            return Ok(false);
        }
        let (run, folder) = (self.run_folder(), self.folder());
        // An interrupted stop or start has left a process, which ends in the ordinary way.
        if self.process().await?.is_none() {
            let ended = ExitStatus {
                exit_code: 0,
                out_of_memory: false,
                started: container_files::load_start(&run),
                finished: Some(Timestamp::now()),
                error: String::new(),
            };
            if let Err(error) = run_blocking(move || ended.save(&folder)).await? {
                tracing::warn!(container = %self.id, %error, "saving the exit code failed");
            }
            self.publish("die", &[("exitCode", "0".to_owned())]);
        }
        Marker::Paused.clear(&run)?;
        Marker::Asleep.clear(&run)?;
        self.set_phase(Phase::Absent);
        Ok(true)
    }

    /// Prepares a stop by a user or a hold. A sleeping container ends at once. Any other stays awake while the guard lives, so that its exit
    /// is not mistaken for sleep.
    pub async fn prepare_stop(&self) -> Result<Option<WakeLock>, Error> {
        let _lock = self.engine.sleep.lock(&self.id).await;
        Ok(match self.end_sleep().await? {
            true => None,
            false => self.engine.sleep.wake_lock(&self.id),
        })
    }

    /// Wakes the container for a command, and keeps it awake while the guard lives.
    ///
    /// # Errors
    /// [`Error::Temporary`] if the container does not wake in time.
    pub async fn keep_awake(&self) -> Result<Option<WakeLock>, Error> {
        let (shared, id) = (&self.engine.sleep, self.id.as_str());
        let guard = shared.wake_lock(id);
        let is_ready = |phase: Option<Phase>| {
            !matches!(phase, Some(Phase::Stopping | Phase::Waking)) && !self.is_asleep()
        };
        if guard.is_none() || shared.read(|board| is_ready(board.phase(id))) {
            return Ok(guard);
        }
        if timeout(WAKE_TIMEOUT, shared.until(|board| is_ready(board.phase(id))))
            .await
            .is_err()
        {
            return Err(Error::Temporary(format!(
                "container {} did not wake within {} s: check with docker ps whether a container of its app is paused or still starting",
                self.task.name(),
                WAKE_TIMEOUT.as_secs()
            )));
        }
        if Check::find(self.folder()).await?.is_none() {
            // A program that stays busy gets the command all the same.
            let _ = timeout(SETTLE_TIMEOUT, self.settled()).await;
        }
        Ok(guard)
    }

    /// Waits for the end of the program's start-up work: a backup's `pg_dump` would find no server before.
    async fn settled(&self) {
        loop {
            let before = self.work().await;
            sleep(SETTLE_WINDOW).await;
            if self.work().await.minus(before).load(SETTLE_WINDOW).is_none() {
                return;
            }
        }
    }
}

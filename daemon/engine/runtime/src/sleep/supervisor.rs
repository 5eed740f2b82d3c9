//! The loop of one app: measures the app, sets its gates, and decides when it sleeps and wakes.

use super::activity::Sample;
use super::board::App;
use super::hours::Hours;
use super::{Board, Marker, Member, Phase, Work};
use crate::engine::Engine;
use crate::local::work_of;
use crate::{oci, usage};
use exec::{Error, GateState, Gates};
use fsutil::threads::run_blocking;
use futures::FutureExt as _;
use model::{LastMessage, SleepUse, TaskId, Timestamp, container_id};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

/// The bounds of the time between samples, which is a quarter of the idle time.
const MIN_INTERVAL: Duration = Duration::from_millis(500);
const MAX_INTERVAL: Duration = Duration::from_secs(15);
/// An app yields its memory if it is idle for this long when it is asked.
const YIELD_WINDOW: Duration = Duration::from_millis(200);
/// The time between readings of the free memory while an app waits for room.
const ROOM_INTERVAL: Duration = Duration::from_millis(50);
/// A program may still grow for this long after its start.
const GROWTH_TIME: Duration = Duration::from_secs(3);
const RETRY_INTERVAL: Duration = Duration::from_secs(3);

struct Supervisor {
    engine: Arc<Engine>,
    gates: Arc<dyn Gates>,
    app: String,
    changes: watch::Receiver<Board>,
    /// The gates' states, as far as they are known.
    applied: BTreeMap<TaskId, GateState>,
    last_sample: Option<Sample>,
    /// The last time at which a container was seen starting.
    last_start: Instant,
    hours: Hours,
}

/// Supervises an app until it has no members.
pub(super) async fn run(engine: Arc<Engine>, gates: Arc<dyn Gates>, app: String) {
    let mut supervisor = Supervisor {
        changes: engine.sleep.0.subscribe(),
        engine,
        gates,
        app,
        applied: BTreeMap::new(),
        last_sample: None,
        last_start: Instant::now(),
        hours: Hours::default(),
    };
    let mut last_error = LastMessage::default();
    while !supervisor.retire() {
        if let Err(error) = supervisor.pass().await {
            let app = &supervisor.app;
            if last_error.is_news(&error.to_string()) {
                tracing::warn!(%app, %error, "supervising an app's sleep failed: the app stays awake");
            }
            // Without working gates, no client could wake the app.
            supervisor
                .engine
                .sleep
                .change(|board| board.wake(app, Instant::now()));
            supervisor.change_app(|app| (app.claim, app.yields_to) = (0, None));
            // The next pass reports a failure.
            let _ = supervisor.set_gates(|member| member.gate(true)).await;
            sleep(RETRY_INTERVAL).await;
        }
    }
}

impl Supervisor {
    fn read<T>(&self, read: impl FnOnce(&Board, &str) -> T) -> T {
        self.engine.sleep.read(|board| read(board, &self.app))
    }

    fn app_is(&self, condition: fn(&App) -> bool) -> bool {
        self.read(|board, app| board.apps.get(app).is_some_and(condition))
    }

    fn change_app(&self, change: impl FnOnce(&mut App)) {
        self.engine
            .sleep
            .change(|board| board.apps.get_mut(&self.app).map(change));
    }

    /// Removes the app if it has no members.
    fn retire(&mut self) -> bool {
        self.changes.borrow_and_update();
        self.engine.sleep.0.send_if_modified(|board| {
            board.tasks(&self.app).is_empty() && board.apps.remove(&self.app).is_some()
        })
    }

    /// Takes one step, or waits for a change.
    async fn pass(&mut self) -> Result<(), Error> {
        let is_awake = self.read(Board::is_awake);
        self.set_gates(move |member| member.gate(is_awake)).await?;
        self.dismiss_members();
        self.hours.update(self.read(Board::awake_hours));

        if !is_awake {
            if self.read(Board::must_wake) || self.is_requested().await {
                self.wake().await?;
            }
        } else if let Some(other) = self.read(|board, app| board.apps.get(app)?.yields_to.clone()) {
            self.sample().await?;
            sleep(YIELD_WINDOW).await;
            if self.sample().await? && self.fall_asleep().await? {
                self.change_app(|app| {
                    app.report.early_end = Some((other, Timestamp::now()));
                    app.report.has_yielded = true;
                });
            }
            self.change_app(|app| app.yields_to = None);
        } else if self.is_sample_due().await
            && self.sample().await?
            && self.read(|board, app| board.is_due(app, Instant::now()))
        {
            self.fall_asleep().await?;
        }
        Ok(())
    }

    /// Waits for a client, or for the app's hours; false if the board changes first.
    async fn is_requested(&mut self) -> bool {
        let tasks = self.read(Board::tasks);
        tokio::select! {
            () = self.gates.requested(&tasks) => true,
            () = self.hours.opening() => true,
            _ = self.changes.changed() => false,
        }
    }

    /// Waits for the time of the next sample; false if the board changes first.
    async fn is_sample_due(&mut self) -> bool {
        let Some(last) = self.last_sample.as_ref().map(|sample| sample.at) else {
            return true;
        };
        let interval = match self.app_is(|app| app.claim > 0) {
            true => MIN_INTERVAL,
            false => (self.read(Board::idle_time) / 4).clamp(MIN_INTERVAL, MAX_INTERVAL),
        };
        tokio::select! {
            () = sleep_until(last + interval) => true,
            _ = self.changes.changed() => false,
        }
    }

    /// Sets the gates that differ. One gate's failure must not leave the others closed.
    async fn set_gates(&mut self, state: impl Fn(&Member) -> Option<GateState>) -> Result<(), Error> {
        let mut wanted: BTreeMap<TaskId, GateState> = self.read(|board, app| {
            board
                .members_of(app)
                .filter_map(|member| Some((member.task.id.clone(), state(member)?)))
                .collect()
        });
        let mut outcome = Ok(());
        if wanted.keys().any(|task| !self.applied.contains_key(task)) {
            // Tells the gates which tasks are inside the app.
            outcome = self.gates.traffic(&self.read(Board::tasks)).await.map(drop);
        }
        self.applied
            .retain(|task, applied| wanted.get(task).copied() == Some(*applied));
        wanted.retain(|task, _| !self.applied.contains_key(task));
        for (task, state) in wanted {
            match self.gates.set(&task, state).await {
                Ok(()) => {
                    self.applied.insert(task, state);
                }
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    /// Forgets the members that have lost their permission, once they are awake behind open gates.
    fn dismiss_members(&self) {
        self.engine.sleep.0.send_if_modified(|board| {
            let before = board.members.len();
            board.members.retain(|id, member| {
                let is_open = self.applied.get(&member.task.id) == Some(&GateState::Open);
                member.is_permitted() || !is_open || Marker::Gated.clear(&self.engine.run_folder(id)).is_err()
            });
            board.members.len() < before
        });
    }

    async fn wake(&mut self) -> Result<(), Error> {
        if self.read(|board, app| board.has(app, &[Phase::Queued, Phase::Asleep])) {
            tracing::debug!(app = %self.app, "waking an app");
            self.wait_for_room().await?;
        }
        // Before any start: a connection to a container that still sleeps must be held, not refused.
        self.set_gates(|member| member.gate(true)).await?;
        (self.last_sample, self.last_start) = (None, Instant::now());
        self.engine
            .sleep
            .change(|board| board.wake(&self.app, Instant::now()));
        Ok(())
    }

    async fn wait_for_room(&self) -> Result<(), Error> {
        let requested = Instant::now();
        self.change_app(|app| app.last_active = requested);
        while let Some(available) = run_blocking(usage::available_memory).await? {
            if self
                .engine
                .sleep
                .change(|board| board.claim_room(&self.app, available, requested.elapsed()))
            {
                break;
            }
            sleep(ROOM_INTERVAL).await;
        }
        Ok(())
    }

    /// Closes the gates, and lets the containers stop unless a client has come since the last sample. Otherwise the result is false, and the
    /// next pass reopens the gates.
    async fn fall_asleep(&mut self) -> Result<bool, Error> {
        let tasks = self.read(Board::tasks);
        for task in &tasks {
            Marker::Gated.set(&self.engine.run_folder(&container_id(task)))?;
        }
        self.set_gates(|member| member.gate(false).and(Some(GateState::Closed)))
            .await?;
        let traffic = self.gates.traffic(&tasks).await?;
        let is_unused = self
            .last_sample
            .as_ref()
            .is_some_and(|last| traffic.is_unchanged_since(&last.traffic))
            && self.gates.requested(&tasks).now_or_never().is_none()
            && !self.has_commands(&tasks);

        let sleeps = is_unused
            && self
                .engine
                .sleep
                .change(|board| board.fall_asleep(&self.app, &tasks));
        if sleeps {
            tracing::debug!(app = %self.app, "putting an app to sleep");
        } else {
            self.change_app(|app| app.last_active = Instant::now());
        }
        Ok(sleeps)
    }

    fn has_commands(&self, tasks: &[TaskId]) -> bool {
        tasks
            .iter()
            .any(|task| !self.engine.execs.running(&container_id(task)).is_empty())
    }

    /// Measures the app. True if it has been idle since the last sample.
    async fn sample(&mut self) -> Result<bool, Error> {
        let tasks = self.read(Board::tasks);
        let traffic = self.gates.traffic(&tasks).await?;
        let (work, memory) = self.measure().await?;
        let sample = Sample {
            at: Instant::now(),
            traffic,
            work,
            is_busy: !self.read(Board::can_sleep) || self.has_commands(&tasks),
        };

        let (at, time) = (sample.at, Timestamp::now());
        let cause = match &self.last_sample {
            _ if self.hours.are_open(time) => Some(SleepUse::Hours),
            Some(before) => sample.use_since(before),
            None => Some(SleepUse::Upkeep),
        };
        self.last_sample = Some(sample);

        let is_idle = cause.is_none();
        if let Some(cause) = cause {
            self.change_app(|app| app.note_use(cause, at, time));
        }
        self.record_memory(memory).await?;
        Ok(is_idle)
    }

    /// The app's work without its health checks, and its bytes of memory.
    async fn measure(&self) -> Result<(Work, u64), Error> {
        let tasks: Vec<_> =
            self.read(|board, app| board.members_of(app).map(|member| member.task.clone()).collect());
        let (mut work, mut memory) = (Work::default(), 0);
        for task in tasks {
            let id = container_id(&task.id);
            let group = oci::control_group(&task, &id);
            let packets = self.gates.own_packets(&task.id).await;
            let (counters, usage) =
                run_blocking(move || (work_of(&group), usage::task_counters(&task))).await?;

            // After the counters: a check that begins in between is deducted in full.
            let checks = self.read(|board, _| board.members.get(&id).map(|member| member.checks));
            work = work.plus(
                checks
                    .unwrap_or_default()
                    .deduct_from(Work { packets, ..counters }),
            );
            memory += usage.map_or(0, |usage| usage.memory);
        }
        Ok((work, memory))
    }

    /// Records the app's size, and makes room if the app outgrows the board.
    async fn record_memory(&mut self, memory: u64) -> Result<(), Error> {
        if self.read(|board, app| board.has(app, &[Phase::Waking])) {
            self.last_start = Instant::now();
        }
        let mut has_grown = false;
        self.change_app(|app| {
            has_grown = memory > app.peak && app.yields_to.is_none();
            (app.memory, app.peak) = (memory, app.peak.max(memory));
            if self.last_start.elapsed() >= GROWTH_TIME {
                app.claim = 0;
            }
        });
        if has_grown && let Some(available) = run_blocking(usage::available_memory).await? {
            self.engine
                .sleep
                .change(|board| board.keep_headroom(&self.app, available));
        }
        Ok(())
    }
}

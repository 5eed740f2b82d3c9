//! The state of the apps that may sleep, and the order in which their containers stop and start.

use super::activity::CheckWork;
use exec::GateState;
use model::{SleepPolicy, SleepReport, SleepUse, Task, TaskId, TaskState, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// ```text
///  Absent → Queued → Starting → Awake ⇄ Gated → Stopping → Asleep → Waking → Awake
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The container is being prepared, is held, or has ended.
    #[default]
    Absent,
    /// A new or released container waits for its app to wake.
    Queued,
    /// That container starts in the ordinary way.
    Starting,
    Awake,
    /// The gate is closed, and the process waits for its dependants to stop.
    Gated,
    Stopping,
    Asleep,
    /// The process runs again, and is not healthy yet.
    Waking,
}

/// A container of an app that may sleep.
#[derive(Default)]
pub(crate) struct Member {
    pub task: Arc<Task>,
    /// The last policy: a task that has lost its permission still wakes in order.
    pub policy: SleepPolicy,
    pub phase: Phase,
    pub is_paused: bool,
    pub wake_locks: usize,
    pub checks: CheckWork,
    /// See [`super::Sleep::lock`].
    pub lock: Arc<Mutex<()>>,
}

impl Member {
    pub fn is_permitted(&self) -> bool {
        self.task.origin.sleep.is_some()
    }

    fn is_ending(&self) -> bool {
        self.task.desired_state >= TaskState::Shutdown
    }

    fn needs_app(&self) -> bool {
        let is_active = matches!(
            self.phase,
            Phase::Queued | Phase::Starting | Phase::Awake | Phase::Waking
        );
        !self.is_ending() && (is_active || self.wake_locks > 0 || !self.is_permitted())
    }

    fn can_sleep(&self) -> bool {
        let is_in_use = self.is_paused || self.wake_locks > 0 || self.task.is_job();
        self.phase == Phase::Awake && self.is_permitted() && !is_in_use
    }

    fn depends_on(&self, other: &Self) -> bool {
        self.policy.dependencies.contains(&other.task.service_id)
    }

    fn delays_dependants(&self) -> bool {
        let is_missing = match self.phase {
            Phase::Awake => false,
            // A replacement may be prepared long before its start.
            Phase::Absent => self.task.status.state == TaskState::Running,
            _ => true,
        };
        is_missing && !self.is_ending()
    }

    /// The state that the gate must have. `None` if the task may lack a network.
    pub fn gate(&self, is_app_awake: bool) -> Option<GateState> {
        match self.phase {
            _ if self.is_ending() || self.task.is_job() => None,
            Phase::Absent | Phase::Queued | Phase::Starting => None,
            Phase::Awake => Some(GateState::Open),
            Phase::Waking => Some(GateState::Starting),
            Phase::Asleep if is_app_awake => Some(GateState::Starting),
            Phase::Gated | Phase::Stopping | Phase::Asleep => Some(GateState::Closed),
        }
    }
}

/// An app that may sleep. All sizes are bytes of memory.
pub(crate) struct App {
    /// The goal, which the containers follow.
    pub is_awake: bool,
    pub last_active: Instant,
    pub memory: u64,
    /// The largest size since the app last woke; 0 if this daemon has not seen the app awake.
    pub peak: u64,
    /// The size that is set aside while the app starts.
    pub claim: u64,
    /// The app that needs the memory, if this app is to sleep now unless it is in use.
    pub yields_to: Option<String>,
    /// The last time at which the app worked without a client.
    pub last_work: Option<Instant>,
    pub report: SleepReport,
}

impl App {
    /// Notes a use. `time` is the clock's time at `now`.
    pub fn note_use(&mut self, cause: SleepUse, now: Instant, time: Timestamp) {
        // A program that has just started, or has just answered, may take a moment to come to rest.
        let is_work = |cause: &SleepUse| {
            matches!(
                cause,
                SleepUse::OwnTraffic(_) | SleepUse::Processor | SleepUse::Disk
            )
        };
        let has_worked = self
            .report
            .last_use
            .as_ref()
            .is_some_and(|(last, _)| is_work(last));
        if is_work(&cause) && has_worked && self.claim == 0 {
            self.last_work = Some(now);
        }

        // A finer time would change the board's report with each sample.
        let minute = Timestamp::from_second(time.as_second() / 60 * 60).unwrap_or(time);
        self.report.last_use = Some((cause, minute));
        self.last_active = now;
    }
}

/// The apps of this board that may sleep.
#[derive(Default)]
pub(crate) struct Board {
    /// By container id.
    pub members: BTreeMap<String, Member>,
    /// By name. Each app has a supervisor, which removes the entry.
    pub apps: BTreeMap<String, App>,
}

impl Board {
    /// Adds or updates a member. Returns the app's name if the app is new.
    pub fn track(&mut self, id: String, task: &Task, now: Instant) -> Option<String> {
        let member = self.members.entry(id).or_default();
        member.task = Arc::new(task.clone());
        if let Some(policy) = task.origin.sleep.as_deref() {
            member.policy.clone_from(policy);
        }
        let name = &member.policy.app;
        if self.apps.contains_key(name) {
            return None;
        }
        let app = App {
            is_awake: false,
            last_active: now,
            memory: 0,
            peak: 0,
            claim: 0,
            yields_to: None,
            last_work: None,
            report: SleepReport::default(),
        };
        self.apps.insert(name.clone(), app);
        Some(name.clone())
    }

    pub fn members_of<'a>(&'a self, app: &'a str) -> impl Iterator<Item = &'a Member> {
        self.members
            .values()
            .filter(move |member| member.policy.app == app)
    }

    pub fn tasks(&self, app: &str) -> Vec<TaskId> {
        self.members_of(app)
            .map(|member| member.task.id.clone())
            .collect()
    }

    pub fn phase(&self, id: &str) -> Option<Phase> {
        self.members.get(id).map(|member| member.phase)
    }

    /// True if a member of the app is in one of these phases.
    pub fn has(&self, app: &str, phases: &[Phase]) -> bool {
        self.members_of(app).any(|member| phases.contains(&member.phase))
    }

    pub fn is_awake(&self, app: &str) -> bool {
        self.apps.get(app).is_some_and(|app| app.is_awake)
    }

    /// True if a sleeping app must wake even without a client.
    pub fn must_wake(&self, app: &str) -> bool {
        self.members_of(app).any(Member::needs_app)
    }

    pub fn can_sleep(&self, app: &str) -> bool {
        self.members_of(app).all(Member::can_sleep)
    }

    pub fn idle_time(&self, app: &str) -> Duration {
        self.members_of(app)
            .map(|member| member.policy.idle_time())
            .max()
            .unwrap_or_default()
    }

    pub fn awake_hours(&self, app: &str) -> Vec<String> {
        let policy = self.members_of(app).next().map(|member| &member.policy);
        policy
            .map(|policy| policy.awake_hours.clone())
            .unwrap_or_default()
    }

    /// True if the app's idle time is over.
    pub fn is_due(&self, app: &str, now: Instant) -> bool {
        self.apps
            .get(app)
            .is_some_and(|state| now - state.last_active >= self.idle_time(app))
    }

    /// Puts an app to sleep after the gates of `closed` were closed. False if the app has changed meanwhile.
    pub fn fall_asleep(&mut self, app: &str, closed: &[TaskId]) -> bool {
        let is_unchanged = self.can_sleep(app) && self.tasks(app) == closed;
        if is_unchanged && let Some(state) = self.apps.get_mut(app) {
            (state.is_awake, state.memory, state.claim) = (false, 0, 0);
            (state.yields_to, state.last_work) = (None, None);
            self.shift(app, Phase::Awake, Phase::Gated);
        }
        is_unchanged
    }

    /// Wakes an app. Processes that have not got their stop signal yet keep running.
    pub fn wake(&mut self, app: &str, now: Instant) {
        if let Some(state) = self.apps.get_mut(app) {
            (state.is_awake, state.last_active, state.peak) = (true, now, 0);
            state.report.has_yielded = false;
        }
        self.shift(app, Phase::Gated, Phase::Awake);
    }

    fn shift(&mut self, app: &str, from: Phase, to: Phase) {
        for member in self.members.values_mut() {
            if member.policy.app == app && member.phase == from {
                member.phase = to;
            }
        }
    }

    /// True if the container's app falls asleep, and its dependants have stopped.
    pub fn may_stop(&self, id: &str) -> bool {
        self.members.get(id).is_some_and(|member| {
            let app = &member.policy.app;
            let runs_above = |other: &Member| {
                other.depends_on(member) && matches!(other.phase, Phase::Gated | Phase::Stopping)
            };
            member.phase == Phase::Gated && !self.must_wake(app) && !self.members_of(app).any(runs_above)
        })
    }

    /// Begins the stop if [`Self::may_stop`] still holds.
    pub fn begin_stop(&mut self, id: &str) -> bool {
        let may_stop = self.may_stop(id);
        if may_stop && let Some(member) = self.members.get_mut(id) {
            member.phase = Phase::Stopping;
        }
        may_stop
    }

    /// True if the container's app is awake, and its dependencies are ready.
    pub fn may_start(&self, id: &str) -> bool {
        self.members.get(id).is_none_or(|member| {
            let app = &member.policy.app;
            // A stopping program refuses the app's own tasks, which may need that program without declaring it.
            let is_awaited = |other: &Member| {
                other.phase == Phase::Stopping || member.depends_on(other) && other.delays_dependants()
            };
            self.is_awake(app)
                && !member.is_paused
                && !member.is_ending()
                && !self.members_of(app).any(is_awaited)
        })
    }

    pub fn release_wake_lock(&mut self, id: &str, now: Instant) {
        let Some(member) = self.members.get_mut(id) else {
            return;
        };
        member.wake_locks = member.wake_locks.saturating_sub(1);
        if let Some(app) = self.apps.get_mut(&member.policy.app) {
            app.last_active = now;
        }
    }
}

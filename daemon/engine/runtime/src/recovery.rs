//! Watches containerd, and rebuilds its state if that is damaged. Most of it can be fetched again.
//!
//! ```text
//!  examine ─┬─ usable
//!           ├─ silent ── reported after a while
//!           └─ keeps crashing, or a database fails ── decision ── repair | ask the owner | await a restart
//! ```
//! No container starts before the first examination has ended, because a running container rules a repair out.

mod decision;
mod standalone;

use crate::engine::Engine;
use crate::{Local, Runtime, cgroup};
use containerd::{Service, databases};
use decision::{Decision, Facts, Losses};
use exec::Error;
use fsutil::threads::run_blocking;
use model::{Condition, ConditionKind, errdefs};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::Instant;

/// The intervals between examinations: while all is well, until a failure has a verdict, and after that.
const USUAL_INTERVAL: Duration = Duration::from_secs(30);
const SHORT_INTERVAL: Duration = Duration::from_secs(1);
const FAULT_INTERVAL: Duration = Duration::from_secs(3);
/// A containerd that is silent for less time may be restarting.
const SILENCE: Duration = Duration::from_secs(30);
/// The number of failed checks in a row that show a damaged database.
const FAILED_CHECKS: u32 = 3;
/// Damage within this time of a repair is not repaired unasked, as each repair fetches all images again.
const REPAIR_INTERVAL: Duration = Duration::from_secs(3600);
/// How long a start waits for an examination or a repair.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// The file of [`Postponed`] in the state folder.
const POSTPONED: &str = "containerd-repair.json";

/// A repair that waits for the board's restart. Some damage only shows once containers run.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Postponed {
    cause: String,
    has_consent: bool,
}

/// The result of the last examination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Health {
    /// It is not examined yet, or is being repaired.
    Pending,
    Usable,
    /// It does not answer, but may still carry out earlier requests.
    Hung,
    /// It does not run, or its state is damaged.
    Broken,
}

/// The health of a board's containerd.
pub(crate) struct Recovery {
    service: Service,
    health: watch::Sender<Health>,
    condition: watch::Sender<Option<Condition>>,
    /// Locked during an examination and its repair.
    history: Mutex<History>,
    /// Set if containers keep failing: the next examination then tests writing too.
    is_suspected: AtomicBool,
    wake: Notify,
}

/// What earlier examinations have found.
#[derive(Default)]
struct History {
    /// True once an examination has passed, and until one fails.
    is_well: bool,
    silent_since: Option<Instant>,
    failed_checks: u32,
    /// The time and the outcome of the last repair.
    repair: Option<(Instant, String)>,
    postponed: Option<Postponed>,
    /// True once lost containers have been looked for.
    has_searched: bool,
}

/// What an examination has found.
enum Finding {
    Usable,
    /// It has failed, but not for long.
    Unclear,
    Silent(Error),
    Damaged(String),
}

impl Recovery {
    pub fn new(service: Service) -> Self {
        Self {
            service,
            health: watch::Sender::new(Health::Pending),
            condition: watch::Sender::default(),
            history: Mutex::default(),
            is_suspected: AtomicBool::new(false),
            wake: Notify::new(),
        }
    }

    /// Waits a moment for an examination or a repair that is under way.
    pub async fn wait_until_usable(&self) -> Result<(), Error> {
        let mut health = self.health.subscribe();
        let examined = tokio::time::timeout(
            START_TIMEOUT,
            health.wait_for(|health| *health != Health::Pending),
        );
        if matches!(examined.await, Ok(Ok(health)) if *health != Health::Broken) {
            return Ok(());
        }

        let fault = self
            .condition
            .borrow()
            .as_ref()
            .map(|condition| condition.message.clone());
        Err(Error::Temporary(
            fault.unwrap_or_else(|| "containerd is not ready yet".to_owned()),
        ))
    }

    /// True if containerd is broken and no container has a process. Then nothing uses a volume, and no task needs to be stopped.
    pub async fn runs_nothing(&self) -> bool {
        let is_broken = *self.health.borrow() == Health::Broken;
        is_broken && run_blocking(cgroup::is_idle).await.unwrap_or(false)
    }

    /// Has containerd examined now, and thoroughly.
    pub fn suspect(&self) {
        self.is_suspected.store(true, Ordering::Relaxed);
        self.wake.notify_one();
    }

    fn publish(&self, health: Health, condition: Option<Condition>) {
        self.health.send_replace(health);
        self.condition.send_if_modified(|known| {
            let is_new = *known != condition;
            *known = condition;
            is_new
        });
    }

    async fn examine(&self, history: &mut History) -> Finding {
        let checked = self.check(history.is_well).await;
        history.is_well = checked.is_ok();
        if let Some(reason) = self.service.keeps_crashing().await {
            return Finding::Damaged(reason);
        }

        match checked {
            Ok(()) => {
                (history.silent_since, history.failed_checks) = (None, 0);
                Finding::Usable
            }
            Err((began, error @ Error::Temporary(_))) => {
                if history.silent_since.get_or_insert(began).elapsed() < SILENCE {
                    return Finding::Unclear;
                }
                Finding::Silent(error)
            }
            Err((_, error)) => {
                history.failed_checks = history.failed_checks.saturating_add(1);
                if history.failed_checks < FAILED_CHECKS {
                    return Finding::Unclear;
                }
                Finding::Damaged(error.to_string())
            }
        }
    }

    /// Asks a containerd that `was_well` only for a sign of life. An error comes with the time at which the check began.
    async fn check(&self, was_well: bool) -> Result<(), (Instant, Error)> {
        let client = self.service.client();
        let began = Instant::now();
        let is_suspected = self.is_suspected.load(Ordering::Relaxed);
        let checks = async {
            client.check().await?;
            if !was_well || is_suspected {
                databases::read(client).await?;
            }
            // A full card has a condition of its own.
            if is_suspected && self.service.is_ours() && self.service.can_write().await {
                databases::write(client).await?;
            }
            Ok(())
        };
        client
            .unless_silent(Box::pin(checks))
            .await
            .map_err(|error| (began, error))?;

        if is_suspected {
            self.is_suspected.store(false, Ordering::Relaxed);
        }
        Ok(())
    }
}

/// Examines containerd for as long as the daemon runs.
pub(crate) async fn follow(engine: Arc<Engine>) {
    let recovery = &engine.recovery;
    Box::pin(resume_postponed(&engine)).await;
    loop {
        let interval = Box::pin(make_pass(&engine)).await;
        let _ = tokio::time::timeout(interval, recovery.wake.notified()).await;
    }
}

async fn resume_postponed(engine: &Arc<Engine>) {
    let mut history = engine.recovery.history.lock().await;
    let path = engine.config.state_dir.join(POSTPONED);
    if let Ok(Ok(Some(postponed))) = run_blocking(move || atomicfile::read_json::<Postponed>(&path)).await {
        history.postponed = Some(postponed.clone());
        treat(engine, &mut history, postponed.cause, false).await;
    }
}

/// Examines containerd and acts on the finding. Returns the time until the next pass.
async fn make_pass(engine: &Arc<Engine>) -> Duration {
    let recovery = &engine.recovery;
    let mut history = recovery.history.lock().await;
    match recovery.examine(&mut history).await {
        Finding::Unclear => SHORT_INTERVAL,
        Finding::Usable => {
            // Before tasks resume, which create running containers again by themselves.
            if !history.has_searched {
                history.has_searched = recreate_lost(engine, history.repair.is_some()).await.is_ok();
            }
            recovery.publish(Health::Usable, None);

            postpone(engine, &mut history, None).await;
            let _ = tokio::time::timeout(SILENCE, engine.images.note_only_copies()).await;
            recovery.service.expire_old_root().await;
            USUAL_INTERVAL
        }
        Finding::Silent(error) => {
            let health = if recovery.service.listens().await {
                Health::Hung
            } else {
                Health::Broken
            };
            let condition = Condition::new(ConditionKind::Containerd, error.to_string());
            recovery.publish(
                health,
                Some(condition.advise("restart the board if this persists")),
            );
            FAULT_INTERVAL
        }
        Finding::Damaged(cause) => {
            if treat(engine, &mut history, cause, false).await {
                return Duration::ZERO;
            }
            FAULT_INTERVAL
        }
    }
}

/// Repairs damage, or reports why not. True if containerd has a fresh state.
async fn treat(engine: &Arc<Engine>, history: &mut History, cause: String, is_asked: bool) -> bool {
    let recovery = &engine.recovery;
    let recent = history
        .repair
        .as_ref()
        .filter(|(at, _)| at.elapsed() < REPAIR_INTERVAL);
    let facts = Facts {
        is_foreign: !recovery.service.is_ours(),
        is_card_unwritable: !recovery.service.can_write().await,
        earlier_repair: recent.map(|(_, outcome)| outcome.clone()),
        losses: losses(engine).await,
        has_consent: is_asked
            || history
                .postponed
                .as_ref()
                .is_some_and(|repair| repair.has_consent),
        has_processes: !run_blocking(cgroup::is_idle).await.unwrap_or(false),
        cause,
    };

    let condition = match facts.decide(&engine.config.hostname) {
        Decision::Repair => return repair(engine, history, facts).await,
        Decision::Report(condition) => condition,
        Decision::AwaitRestart(condition) => {
            // The first cause stays, so that the card is not written for each new wording.
            let cause = history
                .postponed
                .clone()
                .map_or(facts.cause, |repair| repair.cause);
            let has_consent = facts.has_consent;
            postpone(engine, history, Some(Postponed { cause, has_consent })).await;
            condition
        }
    };
    recovery.publish(Health::Broken, Some(condition));
    false
}

async fn repair(engine: &Arc<Engine>, history: &mut History, facts: Facts) -> bool {
    let recovery = &engine.recovery;
    tracing::warn!(
        cause = facts.cause,
        "containerd's state is damaged: starting it with an empty folder"
    );
    recovery.health.send_replace(Health::Pending);
    let repaired = recovery
        .service
        .start_afresh(!facts.losses.is_empty(), cgroup::is_idle)
        .await;

    // One consent is for one attempt.
    postpone(engine, history, None).await;
    let outcome = match &repaired {
        Ok(()) => "it was repaired less than an hour ago".to_owned(),
        Err(error) => format!("its repair has failed: {error}"),
    };
    *history = History {
        repair: Some((Instant::now(), outcome.clone())),
        ..History::default()
    };

    if let Err(error) = repaired {
        tracing::error!(%error, "repairing containerd failed");
        let facts = Facts {
            earlier_repair: Some(outcome),
            has_consent: false,
            ..facts
        };
        if let Decision::Report(condition) = facts.decide(&engine.config.hostname) {
            recovery.publish(Health::Broken, Some(condition));
        }
        return false;
    }

    let what = format!(
        "containerd's state was damaged ({}), and was built anew",
        facts.cause
    );
    engine.client.record_repair(what).await;
    true
}

/// What can't be read counts as a loss.
async fn losses(engine: &Engine) -> Losses {
    let unknown = |_| vec!["(unknown)".to_owned()];
    Losses {
        containers: standalone::names(engine).await.unwrap_or_else(unknown),
        images: engine.images.only_copies().await.unwrap_or_else(unknown),
    }
}

/// Creates the standalone containers again that containerd has lost: in a repair, or with a `meta.db` that is missing or old.
async fn recreate_lost(engine: &Arc<Engine>, was_repaired: bool) -> Result<(), Error> {
    let lost = standalone::lost(engine).await?;
    if !lost.is_empty() && !was_repaired {
        let what =
            "containerd's database had lost containers, which were created again without their own files";
        engine.client.record_repair(what.to_owned()).await;
    }

    for id in lost {
        tokio::spawn(standalone::recreate(engine.clone(), id));
    }
    Ok(())
}

/// Saves or cancels the repair for the next boot.
async fn postpone(engine: &Engine, history: &mut History, repair: Option<Postponed>) {
    if history.postponed == repair {
        return;
    }
    history.postponed.clone_from(&repair);

    let path = engine.config.state_dir.join(POSTPONED);
    let save = move || match repair {
        Some(repair) => atomicfile::write_json(&path, &repair),
        None => atomicfile::remove(&path),
    };
    if let Ok(Err(error)) = run_blocking(save).await {
        tracing::warn!(%error, "saving {POSTPONED} failed");
    }
}

async fn repair_with_consent(engine: Arc<Engine>) -> Result<(), errdefs::Error> {
    let recovery = &engine.recovery;
    let mut history = recovery.history.lock().await;
    let Finding::Damaged(cause) = recovery.examine(&mut history).await else {
        let board = &engine.config.hostname;
        return Err(errdefs::Error::Conflict(format!(
            "there is nothing to repair: containerd's state on {board} is not known to be damaged"
        )));
    };

    let is_repaired = treat(&engine, &mut history, cause, true).await;
    recovery.wake.notify_one();
    match recovery.condition.borrow().as_ref().filter(|_| !is_repaired) {
        Some(condition) => Err(errdefs::Error::Conflict(condition.text())),
        None => Ok(()),
    }
}

impl Runtime {
    /// Follows the fault of containerd.
    pub fn containerd_fault(&self) -> watch::Receiver<Option<Condition>> {
        self.engine.recovery.condition.subscribe()
    }

    /// Gives up containerd's damaged state, with the owner's consent to what that loses.
    ///
    /// # Errors
    /// [`errdefs::Error::Conflict`] if the state is not damaged, or can't be repaired now. If containers run, the consent lasts until the
    /// board has restarted.
    pub async fn repair_containerd(&self) -> Result<(), errdefs::Error> {
        // The client may disconnect in the middle.
        let repaired = tokio::spawn(repair_with_consent(self.engine.clone())).await;
        repaired.map_err(errdefs::Error::internal)?
    }
}

impl Local {
    /// True if containerd is broken, and no container has a process.
    pub async fn runs_nothing(&self) -> bool {
        self.engine.recovery.runs_nothing().await
    }
}

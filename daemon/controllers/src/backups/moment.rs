//! Saving a group of volumes at one moment, in step with the other boards of their app.
//!
//! ```text
//!  all files ─┬─ pre hooks ─┬─ the changes ─┬─ pause ─┬─ the last changes ─ resume ─┬─ their upload ─ post hooks ─ the snapshots
//! ```
//! Boards wait for each other at each `┬`. All writers are paused at the fourth, which is the moment.
//! The audit of traced files follows the resumption. A write that the kernel has missed leads to another pause.

use super::barriers::Participant;
use super::process::Process;
use crate::lines::Lines;
use crate::volume_users::Users;
use crate::volume_users::hooks::{BEFORE, Hooks};
use crate::volume_users::pause::{Paused, resume_left};
use backup::Saved;
use backup::job::{Order, Standing};
use serde::de::DeserializeOwned;
use server::backend::backups::Barrier;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The longest pause of containers: a volume's disk may hang.
const MAX_PAUSE: Duration = Duration::from_secs(120);
/// The time for which paused containers wait for the other boards to pause theirs.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(10);
/// A container that starts during a pause is paused in the next. Changes that the job could not capture are uploaded in between.
const MAX_PAUSES: usize = 3;
/// The captures in a row that try to find a quiet moment of programs that are not paused.
const MAX_LIVE_CAPTURES: usize = 10;
/// The audits of traced writes for one moment.
const MAX_AUDITS: usize = 3;
const DIFFERENT_TIMES: &str = "the files in this backup are from different points in time";

/// A job that saves volumes, and all that it is kept in step with.
pub(super) struct Moment<'a> {
    pub process: Process,
    pub participant: Participant,
    pub users: &'a Users,
    pub lines: &'a Lines,
    pub volumes: &'a [String],
    /// False if no container is to be paused.
    pub may_pause: bool,
    /// The reasons why the snapshots will be marked as incomplete.
    pub reasons: Vec<String>,
    /// The snapshot paths of the volumes that unpaused programs have changed during the last capture.
    pub restless: Vec<String>,
}

/// The outcome of a moment.
pub(super) struct Outcome {
    /// In the order of the volumes.
    pub saved: Result<Vec<Saved>, String>,
    /// The post hooks that failed. The snapshots are complete all the same.
    pub failed_hooks: Vec<String>,
    /// The longest pause.
    pub pause: Option<Duration>,
    /// As in [`Moment`].
    pub restless: Vec<String>,
}

impl Moment<'_> {
    /// Leads the job to its end.
    pub async fn run(mut self) -> Outcome {
        let (mut failed_hooks, mut pause) = (Vec::new(), None);
        let saved = async {
            let _: Standing = self.process.result("", self.lines).await?;
            self.barrier(false).await?;
            resume_left(self.users).await;
            let (hooks, failures) = tokio::select! {
                begun = Hooks::begin(self.users, self.volumes) => begun,
                () = self.lines.closed() => return Err("the client disconnected".to_owned()),
            };
            self.reasons.extend(failures);
            let read = self.read_changes(&mut pause).await;
            failed_hooks = hooks.end().await;
            self.finish(read?).await
        };
        let saved = Box::pin(saved).await;
        self.process.kill().await;
        Outcome {
            saved,
            failed_hooks,
            pause,
            restless: self.restless,
        }
    }

    async fn send(&mut self, order: &Order) -> Result<(), String> {
        self.process
            .send(&serde_json::to_vec(order).map_err(|error| error.to_string())?)
            .await
    }

    async fn ask<T: DeserializeOwned>(&mut self, order: &Order) -> Result<T, String> {
        self.send(order).await?;
        self.process.result("", self.lines).await
    }

    /// Waits for the other boards. True if files have changed on any board.
    async fn barrier(&mut self, has_changed: bool) -> Result<bool, String> {
        let own = Barrier {
            has_changed,
            ..Barrier::default()
        };
        Ok(self.participant.wait(own, self.lines).await?.has_changed)
    }

    /// Reads the changes since the first pass. True if a volume could not be read completely.
    async fn read_changes(&mut self, longest: &mut Option<Duration>) -> Result<bool, String> {
        self.capture_moment(longest).await?;
        // Before the post hooks, which may remove files that could not be captured.
        let standing: Standing = self.ask(&Order::Store).await?;
        Ok(standing.falls_short)
    }

    async fn capture_moment(&mut self, longest: &mut Option<Duration>) -> Result<(), String> {
        // A hook on one board may write to a volume on another.
        self.barrier(false).await?;
        for round in 1..=MAX_PAUSES {
            if self.catch_up().await? {
                return Ok(());
            }
            let _: Standing = self.ask(&Order::Prepare).await?;
            let (mut standing, took) = self.read_paused().await?;
            *longest = took.max(*longest);
            if took.is_some_and(|took| took >= MAX_PAUSE) {
                self.reasons.push(different_times(&format!(
                    "saving the changes took longer than the {} s for which containers may be paused",
                    MAX_PAUSE.as_secs()
                )));
            }
            if standing.changed.is_empty() {
                standing = self.ask(&Order::Audit).await?;
            }
            if !self
                .barrier(!standing.changed.is_empty() && self.reasons.is_empty())
                .await?
            {
                return Ok(());
            }
            if round == MAX_PAUSES {
                self.reasons.push(match standing.obstacle {
                    Some(obstacle) => format!("{DIFFERENT_TIMES}: {obstacle}"),
                    None => different_times("they kept changing while its containers were paused"),
                });
            }
        }
        Ok(())
    }

    /// Reads the changes while the programs run. True if no pause has to follow.
    async fn catch_up(&mut self) -> Result<bool, String> {
        // The job stops tracing at its first miss, so the second audit passes.
        for _ in 0..MAX_AUDITS {
            let standing: Standing = self.ask(&Order::CatchUp).await?;
            // Boards that are quiet at different times have no moment in common.
            let is_quiet = self.participant.is_alone() && standing.changed.is_empty();
            if self.may_pause && !is_quiet {
                return Ok(false);
            }

            self.restless.clear();
            if !standing.changed.is_empty() {
                let _: Standing = self.ask(&Order::Prepare).await?;
                self.restless = self.capture(MAX_LIVE_CAPTURES).await?.changed;
            }

            let audited: Standing = self.ask(&Order::Audit).await?;
            if audited.changed.is_empty() {
                return Ok(true);
            }
        }
        Err("the audit of traced writes keeps failing: set backup_tracing = false on this board".to_owned())
    }

    /// Captures the last changes, up to so many times, until no file has changed meanwhile.
    async fn capture(&mut self, attempts: usize) -> Result<Standing, String> {
        let mut standing: Standing = self.ask(&Order::ReadPaused).await?;
        for _ in 1..attempts {
            if standing.changed.is_empty() || standing.obstacle.is_some() {
                break;
            }
            standing = self.ask(&Order::ReadPaused).await?;
        }
        Ok(standing)
    }

    /// The pass with paused writers, and the time for which they were paused. Also if there is none: a writer may have ended during the pass before.
    async fn read_paused(&mut self) -> Result<(Standing, Option<Duration>), String> {
        self.barrier(false).await?;
        let writers = self.users.writers(self.volumes).await?;
        let has_writers = !writers.to_pause.is_empty();
        let paused = Paused::begin(self.users, writers.to_pause).await?;

        // Paused containers must not wait for a quiet moment of the others.
        let is_live = !has_writers && !writers.live_volumes.is_empty();
        let attempts = if is_live { MAX_LIVE_CAPTURES } else { 1 };

        let begun = Instant::now();
        let mut pass = Box::pin(self.pass_at_moment(&writers.live_volumes, attempts));
        let in_time = timeout(MAX_PAUSE, &mut pass).await;
        paused.resume().await;
        let took = begun.elapsed();

        let standing = match in_time {
            Ok(standing) => standing,
            Err(_) => pass.await,
        };
        Ok((standing?, has_writers.then_some(took)))
    }

    async fn pass_at_moment(
        &mut self,
        live_volumes: &BTreeSet<String>,
        attempts: usize,
    ) -> Result<Standing, String> {
        let Ok(passed) = timeout(BARRIER_TIMEOUT, self.barrier(false)).await else {
            return Ok(Standing {
                changed: self.volumes.to_vec(),
                ..Standing::default()
            });
        };
        passed?;

        let mut standing = self.capture(attempts).await?;
        let is_live =
            |path: &mut String| model::data_name(path).is_some_and(|name| live_volumes.contains(name));
        self.restless = standing.changed.extract_if(.., is_live).collect();
        Ok(standing)
    }

    /// If any volume falls short, all are marked: restored together, they would be of different moments.
    async fn finish(&mut self, has_unreadable: bool) -> Result<Vec<Saved>, String> {
        let own = Barrier {
            falls_short: has_unreadable || !self.reasons.is_empty(),
            ..Barrier::default()
        };
        let mut reasons = std::mem::take(&mut self.reasons);
        if self.participant.wait(own, self.lines).await?.falls_short && reasons.is_empty() {
            reasons.push("another volume of its app was not saved completely".to_owned());
        }
        self.ask(&Order::Finish(reasons)).await
    }
}

fn different_times(reason: &str) -> String {
    format!("{DIFFERENT_TIMES}: {reason}. Have the program write a dump first ({BEFORE})")
}

//! Sets the clock of a board that no time server has reached: to the time that the leader advises, or to the owner's.
//!
//! Only Bramble's image has the script that sets the clock, so the clock of a PC is reported and never changed.

use crate::Backend;
use appliance::board::Files;
use appliance::trials;
use fsutil::program;
use fsutil::threads::run_blocking;
use jiff::SignedDuration;
use model::errdefs::Error;
use model::{HistoryEntry, Timestamp};
use node::loop_inputs::Inputs;
use node::{ClockAdvice, ClockOrigin, Node};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const SCRIPT: &str = "usr/lib/bramble/set-clock";
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(30);
/// How often a board checks whether a time server has answered. The checks end with the first answer.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Smaller differences are left alone.
const MIN_STEP: SignedDuration = SignedDuration::from_secs(2);
/// Smaller steps correct drift: they can wait, and are not worth an entry in the history.
const LARGE_STEP: SignedDuration = SignedDuration::from_secs(60);
const DRIFT_PAUSE: Duration = Duration::from_secs(600);
/// Advice that arrives so soon after a step was given before the leader knew of it.
const STEP_PAUSE: Duration = Duration::from_secs(3);
/// A delayed heartbeat looks like advice to go back, so such advice must last.
const BACK_DELAY: Duration = Duration::from_secs(10);

/// Decides when to follow the leader's advice. Pure.
#[derive(Default)]
struct Pacing {
    last_step: Option<Instant>,
    /// The arrival of the first of the advices in a row to go back.
    back_since: Option<Instant>,
}

impl Pacing {
    /// `step`: the advised time minus the clock's. `received`: the advice's arrival.
    fn is_due(&mut self, step: SignedDuration, received: Instant) -> bool {
        if step > -MIN_STEP {
            self.back_since = None;
        } else if received < *self.back_since.get_or_insert(received) + BACK_DELAY {
            return false;
        }

        let pause = if step.abs() < LARGE_STEP {
            DRIFT_PAUSE
        } else {
            STEP_PAUSE
        };
        step.abs() >= MIN_STEP && self.last_step.is_none_or(|last| received >= last + pause)
    }

    fn note_step(&mut self, at: Instant) {
        if self.last_step < Some(at) {
            (self.last_step, self.back_since) = (Some(at), None);
        }
    }
}

/// Follows the leader's advice, until a time server has set the clock.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let node = &backend.node;
    let mut pacing = Pacing::default();
    loop {
        let (synchronized, can_set) = look(node).await;
        if synchronized == Some(true) {
            node.clock_sync.origin.send_replace(ClockOrigin::Server);
            return;
        }
        if synchronized.is_none() && !can_set {
            return;
        }

        if let ClockOrigin::Owner(at) = *node.clock_sync.origin.borrow() {
            pacing.note_step(at);
        }
        let advice = node.clock_sync.advice.borrow().clone();
        match advice.filter(|_| can_set) {
            Some(advice) => take(&backend, &advice, &mut pacing).await,
            None => pacing.back_since = None,
        }
        inputs.changed_or(Some(CHECK_INTERVAL)).await;
    }
}

async fn take(backend: &Backend, advice: &ClockAdvice, pacing: &mut Pacing) {
    let time = advice
        .time
        .checked_add(advice.received.elapsed())
        .unwrap_or(advice.time);
    let step = time.duration_since(Timestamp::now());
    if !pacing.is_due(step, advice.received) {
        return;
    }

    let outcome = set(&backend.node, time).await;
    pacing.note_step(Instant::now());
    match outcome {
        Ok(()) => {
            backend.node.clock_sync.origin.send_replace(ClockOrigin::Free);
            record(backend, step, &format!("to the time of {}", advice.board));
        }
        Err(error) => tracing::warn!(%error, "taking the time of another board failed"),
    }
}

/// Sets this board's clock for the owner. The other boards then follow it.
///
/// # Errors
/// If the time can't be right, or the clock is not Bramble's to set.
pub async fn set_by_owner(backend: &Backend, time: Timestamp) -> Result<(), Error> {
    let node = &backend.node;
    let (board, built) = (&node.config.hostname, node::build_time());
    if time < built || time.duration_since(built) > SignedDuration::from_hours(20 * 365 * 24) {
        return Err(Error::Invalid(format!(
            "{time:.0} can't be the time: this release was built on {}",
            built.strftime("%Y-%m-%d")
        )));
    }
    match look(node).await {
        (_, false) => {
            return Err(Error::Conflict(format!(
                "{board} does not run Bramble's image: set its clock with its own tools, or ask another board"
            )));
        }
        (Some(true), _) => {
            return Err(Error::Conflict(format!(
                "{board} has its time from a time server"
            )));
        }
        _ => {}
    }

    // First, so that no heartbeat has the new time without its origin.
    let before = node
        .clock_sync
        .origin
        .send_replace(ClockOrigin::Owner(Instant::now()));
    let step = time.duration_since(Timestamp::now());
    if let Err(error) = set(node, time).await {
        node.clock_sync.origin.send_replace(before);
        return Err(error);
    }
    record(backend, step, "by the owner");
    Ok(())
}

/// Whether a time server has set the clock, if that is known, and whether the daemon can set it.
async fn look(node: &Node) -> (Option<bool>, bool) {
    let files = Files::below(&node.config.board_root);
    let looked = run_blocking(move || (trials::is_clock_synchronized(&files), files.path(SCRIPT).exists()));
    looked.await.unwrap_or_default()
}

async fn set(node: &Node, time: Timestamp) -> Result<(), Error> {
    let script = node.config.board_root.join(SCRIPT);
    let seconds = format!("{}.{:03}", time.as_second(), time.subsec_millisecond());
    let ran = program::run(&script.to_string_lossy(), &[&seconds], "", SCRIPT_TIMEOUT).await;
    ran.map(drop)
        .map_err(|error| Error::Internal(format!("setting the clock: {error}")))
}

fn record(backend: &Backend, step: SignedDuration, cause: &str) {
    tracing::info!(seconds = step.as_secs(), "the clock was set {cause}");
    if step.abs() < LARGE_STEP {
        return;
    }
    let amount = match step.abs().as_mins() {
        minutes @ ..120 => format!("{minutes} min"),
        minutes @ ..2880 => format!("{} h", minutes / 60),
        minutes => format!("{} days", minutes / 1440),
    };
    let side = if step.is_positive() { "forward" } else { "back" };
    let message = format!("its clock was set {amount} {side}, {cause}");
    let board = &backend.node.config.hostname;
    backend.history.add(HistoryEntry::event(
        Timestamp::now(),
        "board",
        board,
        "clock-set",
        message,
    ));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_steps_are_prompt_and_drift_is_corrected_rarely() {
        let (mut pacing, begin) = (Pacing::default(), Instant::now());
        pacing.note_step(begin);
        let mut is_due =
            |step, at| pacing.is_due(SignedDuration::from_secs(step), begin + Duration::from_secs(at));

        assert!(!is_due(86_400, 1), "advice from before the last step");
        assert!(is_due(86_400, 4));
        assert!(!is_due(5, 599));
        assert!(is_due(5, 600));
        assert!(!is_due(1, 6000));
    }

    #[test]
    fn a_delayed_heartbeat_does_not_set_the_clock_back() {
        let (mut pacing, begin) = (Pacing::default(), Instant::now());
        let mut is_due =
            |step, at| pacing.is_due(SignedDuration::from_secs(step), begin + Duration::from_secs(at));

        assert!(!is_due(-20, 0));
        assert!(!is_due(0, 1));
        assert!(!is_due(-20, 11));
        assert!(!is_due(-20, 20));
        assert!(is_due(-20, 21));
    }
}

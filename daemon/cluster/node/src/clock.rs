//! Detection of a wrong clock: the board then neither leads nor gets new tasks, and reports why.
//!
//! Without a time server the true time is unknown, but most boards agree. The leader compares their clocks and tells each node its offset.

use crate::node::{Node, changed, subscribe};
use appliance::conditions::Source;
use manager::Manager;
use model::{Condition, ConditionKind};
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// In milliseconds.
const DAY: u64 = 86_400_000;
/// The skew in days from which a clock counts as wrong. Less is harmless, and unavoidable without a time server: a board without a
/// battery resumes from its shutdown time, or from its image's build time.
const WRONG: u64 = 30;
/// How long a clock must stay wrong or right before its state changes: when all clocks are corrected, they change one after the other.
const SETTLE_TIME: Duration = Duration::from_secs(3);
/// The interval for checking whether this board leads with a wrong clock while another could lead.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The delay after a failed leadership transfer, as nothing is committed during a transfer.
const TRANSFER_PAUSE: Duration = Duration::from_secs(300);

/// Marks this board as unfit while its clock is wrong. `ahead` is its offset from the majority's clock, in milliseconds.
pub async fn follow(node: &Node, mut ahead: watch::Receiver<i64>) -> Infallible {
    let mut session_state = subscribe(&node.session_state);
    let mut next_transfer = Instant::now();
    loop {
        let is_connected = session_state.borrow_and_update().connected;
        node.expired.follow_session(is_connected);
        let mut wrong = explain_wrong_clock(*ahead.borrow_and_update());
        if wrong.is_some() != node.conditions.first_of(Source::Clock).is_some() {
            tokio::time::sleep(SETTLE_TIME).await;
            wrong = explain_wrong_clock(*ahead.borrow_and_update());
        }
        let is_wrong = wrong.is_some();
        node.conditions.set(Source::Clock, wrong);
        if is_wrong && next_transfer <= Instant::now() {
            let pause = give_up_lead(node).await;
            next_transfer = Instant::now() + pause;
        }
        tokio::select! {
            () = changed(&mut ahead) => {}
            () = changed(&mut session_state) => {}
            () = tokio::time::sleep_until(next_transfer), if is_wrong => {}
        }
    }
}

/// Transfers leadership if this manager leads and a better one is available: the leader records times that others depend on. Returns
/// the delay until the next check.
async fn give_up_lead(node: &Node) -> Duration {
    let manager = node.manager.borrow().clone();
    let Some(manager) = manager.filter(has_better_successor) else {
        return CHECK_INTERVAL;
    };
    match manager.store().transfer_leadership().await {
        Ok(()) => CHECK_INTERVAL,
        Err(error) => {
            tracing::warn!(%error, "this board's clock is wrong, and transferring leadership failed");
            TRANSFER_PAUSE
        }
    }
}

/// True if an electable manager has a correct clock.
fn has_better_successor(manager: &Manager) -> bool {
    let successors = manager.store().successors();
    is_any_right(successors.iter().map(|node| manager.clock_ahead(node)))
}

/// True if one of these clocks is correct. All managers' clocks may be wrong, if only they were off for a month and no time server
/// answers; they would then pass leadership around forever.
fn is_any_right(mut ahead: impl Iterator<Item = i64>) -> bool {
    ahead.any(|ahead| explain_wrong_clock(ahead).is_none())
}

/// Explains what is wrong with a clock that is so many milliseconds ahead of that of most boards.
fn explain_wrong_clock(ahead: i64) -> Option<Condition> {
    let days = ahead.unsigned_abs() / DAY;
    let side = if ahead > 0 { "ahead of" } else { "behind" };
    (days >= WRONG).then(|| {
        let message = format!("its clock is {days} days {side} the other boards' clocks");
        Condition::new(ConditionKind::Clock, message).advise(
            "set the clock with \"bramble board set-clock\", or give the board access to a time server",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_is_wrong_from_a_month_on() {
        const DAY: i64 = 86_400_000;
        for (days, said) in [
            (0, None),
            (-29, None),
            (30, Some("30 days ahead of")),
            (-365, Some("365 days behind")),
        ] {
            let text = explain_wrong_clock(days * DAY).map(|wrong| wrong.message);
            assert_eq!(text.is_some(), said.is_some(), "{days}");
            assert!(text.unwrap_or_default().contains(said.unwrap_or_default()));
        }
        assert!(explain_wrong_clock(i64::MIN).is_some());
        assert!(is_any_right([-40 * DAY, -DAY].into_iter()));
        assert!(!is_any_right([-40 * DAY, -41 * DAY].into_iter()));
    }
}

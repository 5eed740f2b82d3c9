//! The board's LED, which shows the state of its node and whether there are warnings.

mod code;

pub use code::BlinkedCode;

use crate::board::{Files, Led, LedState};
use model::{BoardState, Condition, ConditionKind};
use std::path::Path;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How often the LED is checked, because other programs can change it. It is only written if it differs.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Values that the LED depends on.
pub struct Inputs {
    /// The state of the node.
    pub state: watch::Receiver<BoardState>,
    /// The board's own conditions.
    pub conditions: watch::Receiver<Vec<Condition>>,
    /// True while another board, a service, a volume or the backups have a warning.
    pub elsewhere: watch::Receiver<bool>,
    /// The time until which the LED blinks to identify this board.
    pub blinking: watch::Receiver<Option<Instant>>,
    /// The code that a person has asked to see.
    pub code: watch::Receiver<Option<BlinkedCode>>,
}

impl Inputs {
    fn sign(&self) -> LedState {
        if self.blinking.borrow().is_some_and(|until| Instant::now() < until) {
            return LedState::Found;
        }
        sign(
            *self.state.borrow(),
            &self.conditions.borrow(),
            *self.elsewhere.borrow(),
        )
    }
}

/// Shows the board's state until shutdown, then restores the LED's previous setting, which is saved in the file `before`. Returns at once
/// on a board without an LED.
pub async fn show(files: Files, before: &Path, mut inputs: Inputs, shutdown: CancellationToken) {
    let mut led = match Led::take(&files, before) {
        Ok(Some(led)) => led,
        Ok(None) => return,
        Err(error) => return tracing::warn!(%error, "cannot use the board's LED"),
    };
    let mut failed = false;
    loop {
        let of_code = inputs
            .code
            .borrow()
            .as_ref()
            .and_then(|code| code.at(Instant::now()));
        let (sign, lasts) = of_code.unwrap_or_else(|| (inputs.sign(), CHECK_INTERVAL));

        // A sysfs write is too short to need a blocking thread.
        let written = led.show(sign);
        if let Err(error) = &written
            && !failed
        {
            tracing::warn!(%error, "writing to the board's LED failed");
        }
        failed = written.is_err();
        tokio::select! {
            () = shutdown.cancelled() => break,
            Ok(()) = inputs.state.changed() => {}
            Ok(()) = inputs.conditions.changed() => {}
            Ok(()) = inputs.elsewhere.changed() => {}
            Ok(()) = inputs.blinking.changed() => {}
            Ok(()) = inputs.code.changed() => {}
            () = tokio::time::sleep(lasts) => {}
        }
    }
    if let Err(error) = led.give_back() {
        tracing::warn!(%error, "restoring the board's LED failed");
    }
}

fn sign(state: BoardState, own: &[Condition], elsewhere: bool) -> LedState {
    // A board that cannot join yet keeps searching, and its LED shows that.
    let is_trouble =
        |condition: &Condition| condition.is_warning() && condition.kind != ConditionKind::Joining;
    let is_offline = |condition: &Condition| condition.kind == ConditionKind::NoNetwork;
    match state {
        _ if own.iter().any(is_offline) => LedState::NoNetwork,
        BoardState::Trouble | BoardState::Locked => LedState::Trouble,
        _ if own.iter().any(is_trouble) => LedState::Trouble,
        BoardState::Idle => LedState::Idle,
        BoardState::Searching => LedState::Searching,
        _ if elsewhere => LedState::Attention,
        BoardState::Worker => LedState::Member,
        BoardState::Manager | BoardState::Leader => LedState::Manager,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Severity;

    #[test]
    fn own_warnings_come_before_the_clusters_and_hints_do_not_count() {
        use BoardState::{Leader, Locked, Searching, Worker};
        let one = |kind| vec![Condition::new(kind, "")];
        let refused = Condition::new(ConditionKind::Joining, "").with_severity(Severity::Warning);
        for (state, own, elsewhere, shown) in [
            (Leader, vec![], false, LedState::Manager),
            (Worker, one(ConditionKind::SetAside), false, LedState::Member),
            (Leader, vec![], true, LedState::Attention),
            (Worker, one(ConditionKind::NotReady), true, LedState::Trouble),
            (Locked, vec![], false, LedState::Trouble),
            (Locked, one(ConditionKind::NoNetwork), true, LedState::NoNetwork),
            (
                Leader,
                one(ConditionKind::NetworkDegraded),
                false,
                LedState::Manager,
            ),
            (Searching, vec![refused], false, LedState::Searching),
            (Searching, one(ConditionKind::Settings), false, LedState::Trouble),
        ] {
            assert_eq!(sign(state, &own, elsewhere), shown, "{state:?} {own:?}");
        }
    }
}

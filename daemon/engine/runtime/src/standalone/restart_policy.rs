//! Restart policies of standalone containers. Pure; Docker's rules.

use model::{Backoff, RestartName, Standalone};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;

/// Before a restart.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), MAX_PAUSE);
const MAX_PAUSE: Duration = Duration::from_secs(60);
/// A process that ran for so long has not failed in a row with those before it.
pub(super) const STEADY: Duration = Duration::from_secs(10);

/// Its file in the container's folder. Earlier releases call it so.
const NAME: &str = "life.json";

/// The state of a standalone container between its processes. It is in the container's folder: neither the daemon's end nor the board's
/// changes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RestartState {
    /// True once it was started.
    #[serde(rename = "begun")]
    pub started: bool,
    /// True if a user stopped it, or it could not be started for one.
    #[serde(rename = "stopped")]
    pub stopped_by_user: bool,
    /// Starts by the restart policy since it last ran steadily.
    #[serde(rename = "in_a_row")]
    pub restarts_in_a_row: u32,
    /// All starts by the restart policy.
    pub restarts: u64,
}

impl RestartState {
    /// Reads that of a container's folder; that of a new container if it can't be read.
    pub fn load(folder: &Path) -> Self {
        Self::find(folder).unwrap_or_default()
    }

    /// The same, and why it can't be known: a card that fails once does not make a new container of it.
    pub fn find(folder: &Path) -> std::io::Result<Self> {
        Ok(crate::container_files::read(&folder.join(NAME))?.unwrap_or_default())
    }

    /// Writes it to a container's folder.
    pub fn save(&self, folder: &Path) -> std::io::Result<()> {
        atomicfile::write_json(&folder.join(NAME), self)
    }

    /// The state for a start by a user.
    pub fn for_user(self) -> Option<Self> {
        Some(Self {
            stopped_by_user: false,
            restarts_in_a_row: 0,
            ..self
        })
    }

    /// The state for a start that no user asked for; none if one has stopped it.
    pub fn again(self) -> Option<Self> {
        (!self.stopped_by_user).then(|| Self {
            restarts_in_a_row: self.restarts_in_a_row.saturating_add(1),
            restarts: self.restarts + 1,
            ..self
        })
    }

    /// The state after a start that failed. What fails for a user is not tried again.
    pub fn failed(self) -> Self {
        Self {
            stopped_by_user: self.stopped_by_user || self.restarts_in_a_row == 0,
            ..self
        }
    }
}

/// The step after the end of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AfterExit {
    /// The container stays as it is until a user starts it.
    Stay,
    /// The container is removed (`--rm`).
    Remove,
    /// It is started again after a [`pause`].
    Restart,
}

/// Decides about a container whose process ended with `code`; none if the board has ended it, which is not the container's end.
pub(super) fn after_exit(standalone: &Standalone, state: &RestartState, code: Option<i64>) -> AfterExit {
    let most = standalone.restart.maximum_retry_count;
    let again = match (code, standalone.restart.name) {
        (None, _) | (_, RestartName::Always | RestartName::UnlessStopped) => true,
        (_, RestartName::No) => false,
        (Some(code), RestartName::OnFailure) => {
            code != 0 && (most == 0 || u64::from(state.restarts_in_a_row) < most)
        }
    };
    match (again && !state.stopped_by_user, standalone.auto_remove) {
        (true, _) => AfterExit::Restart,
        (false, true) => AfterExit::Remove,
        (false, false) => AfterExit::Stay,
    }
}

/// The pause before a container is started again. `failed`: starts that failed since the last one that did not, as a full card does not take the
/// state with their number.
pub(super) fn pause(state: &RestartState, failed: u32) -> Duration {
    BACKOFF.nth(state.restarts_in_a_row.max(failed))
}

/// True if a process that ended with `code` has another one after it.
pub(crate) fn will_restart(standalone: &Standalone, state: &RestartState, code: i64) -> bool {
    after_exit(standalone, state, Some(code)) == AfterExit::Restart
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Restart;

    fn standalone(name: RestartName, maximum_retry_count: u64) -> Standalone {
        Standalone {
            restart: Restart {
                name,
                maximum_retry_count,
            },
            ..Standalone::default()
        }
    }

    fn state(restarts_in_a_row: u32) -> RestartState {
        RestartState {
            started: true,
            restarts_in_a_row,
            ..RestartState::default()
        }
    }

    #[test]
    fn the_policy_says_whether_it_runs_again() {
        use RestartName::{Always, No, OnFailure, UnlessStopped};
        for (name, most, restarts_in_a_row, code, again) in [
            (No, 0, 0, 1, false),
            (Always, 0, 0, 0, true),
            (UnlessStopped, 0, 9, 137, true),
            (OnFailure, 0, 9, 0, false),
            (OnFailure, 0, 9, 1, true),
            (OnFailure, 3, 2, 1, true),
            (OnFailure, 3, 3, 1, false),
        ] {
            let decided = will_restart(&standalone(name, most), &state(restarts_in_a_row), code);
            assert_eq!(decided, again, "{name:?} {most} {restarts_in_a_row} {code}");
        }
    }

    #[test]
    fn a_container_that_a_user_stopped_stays_so() {
        let stopped = RestartState {
            stopped_by_user: true,
            ..state(0)
        };
        assert_eq!(
            after_exit(&standalone(RestartName::Always, 0), &stopped, Some(0)),
            AfterExit::Stay
        );
        let goes = Standalone {
            auto_remove: true,
            ..Standalone::default()
        };
        assert_eq!(after_exit(&goes, &stopped, Some(137)), AfterExit::Remove);
        assert_eq!(after_exit(&goes, &state(0), Some(0)), AfterExit::Remove);
    }

    /// With `--rm`, all that was written in it would be gone because a volume was moved.
    #[test]
    fn a_container_that_the_board_has_ended_is_started_again_unless_a_user_has_stopped_it() {
        for auto_remove in [true, false] {
            let policy = Standalone {
                auto_remove,
                ..standalone(RestartName::No, 0)
            };
            assert_eq!(after_exit(&policy, &state(9), None), AfterExit::Restart);
            let stopped = state(0).failed();
            assert_ne!(after_exit(&policy, &stopped, None), AfterExit::Restart);
        }
    }

    /// Also with the container whose network it shares.
    #[test]
    fn only_what_failed_for_a_user_is_not_started_again() {
        let policy = standalone(RestartName::Always, 0);
        let goes_on = |state: Option<RestartState>| will_restart(&policy, &state.unwrap().failed(), 128);
        assert!(!goes_on(state(0).for_user()));
        assert!(goes_on(state(0).again()));
        assert_eq!(state(0).failed().again(), None);
    }

    #[test]
    fn pauses_grow_up_to_a_minute() {
        let millis = |restarts_in_a_row, failed| pause(&state(restarts_in_a_row), failed).as_millis();
        assert_eq!((millis(0, 0), millis(3, 0)), (100, 800));
        assert_eq!(millis(u32::MAX, 0), MAX_PAUSE.as_millis());
        // The card is full.
        assert_eq!((millis(0, 3), millis(0, u32::MAX)), (800, MAX_PAUSE.as_millis()));
    }

    #[test]
    fn the_state_is_saved_as_earlier_releases_do() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("life.json");
        assert_eq!(RestartState::load(folder.path()), RestartState::default());
        let text = r#"{"begun":true,"stopped":false,"in_a_row":3,"restarts":0}"#;
        std::fs::write(&file, text).unwrap();
        assert_eq!(RestartState::load(folder.path()), state(3));
        std::fs::remove_file(&file).unwrap();
        state(3).save(folder.path()).unwrap();
        assert_eq!(std::fs::read_to_string(&file).unwrap(), text);
    }
}

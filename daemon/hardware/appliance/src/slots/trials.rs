//! The result of the last trial boot. The trial is recorded before the reboot, so that the old slot can tell that the new slot never came
//! up.

use crate::slots::{Error, Paths, Running, Slot, keep};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// A trial boot of a slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trial {
    /// The slot.
    pub slot: Slot,
    /// The version in it, as far as its bundle said.
    pub version: Option<String>,
    /// When the trial began, by the board's clock. Distinguishes trials.
    #[serde(default)]
    pub begun: Option<Timestamp>,
    /// The boot ID at the time of recording.
    pub boot: String,
    /// True if the board was in a cluster, which it must then rejoin.
    pub member: bool,
    /// Its outcome; none until that is known.
    pub ended: Option<TrialResult>,
}

/// A trial's result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TrialResult {
    /// The slot is now the default.
    Confirmed,
    /// It was not healthy, and why.
    Failed(String),
}

/// The state of the last trial, as seen from the running system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrialState {
    /// There was none, or the last one was a success.
    Nothing,
    /// The slot is installed, and the restart is still to come.
    Restarting,
    /// It runs and was not confirmed yet.
    OnTrial,
    /// The board is back at its old slot, and why.
    Failed(String),
}

/// The state of a trial. Pure.
pub fn outcome(tried: Option<&Trial>, running: &Running, usual: Slot, boot: &str) -> TrialState {
    if running.trial {
        return TrialState::OnTrial;
    }
    let Some(tried) = tried else {
        return TrialState::Nothing;
    };
    let version = tried.version.as_deref().unwrap_or("a new version");
    let when = tried.begun.map(|at| format!(" at {at:.0}")).unwrap_or_default();
    match &tried.ended {
        Some(TrialResult::Confirmed) => TrialState::Nothing,
        Some(TrialResult::Failed(why)) => TrialState::Failed(format!(
            "slot {} with {version} was tried{when}: {why}",
            tried.slot
        )),
        None if tried.boot == boot => TrialState::Restarting,
        // Confirmed, but the power failed before that was recorded.
        None if usual == tried.slot && running.slot == Some(tried.slot) => TrialState::Nothing,
        None => TrialState::Failed(format!(
            "slot {} with {version} was tried{when} but never confirmed: it did not boot, hung, or lost power",
            tried.slot
        )),
    }
}

/// The last trial.
pub fn last(paths: &Paths) -> Option<Trial> {
    keep::read(&paths.tried())
}

/// Notes that a slot is about to be tried.
///
/// # Errors
/// If the disk cannot be written.
pub fn begin(paths: &Paths, slot: Slot, version: Option<String>, member: bool) -> Result<(), Error> {
    let tried = Trial {
        slot,
        version,
        begun: Some(Timestamp::now()),
        boot: boot(paths),
        member,
        ended: None,
    };
    keep::write(&paths.tried(), &tried)
}

/// Records the result of the slot on trial, even of a manual trial that was not recorded before.
///
/// # Errors
/// If the disk cannot be written.
pub fn end(paths: &Paths, slot: Slot, version: Option<String>, ended: TrialResult) -> Result<(), Error> {
    let noted = last(paths).filter(|tried| tried.slot == slot && tried.ended.is_none());
    let tried = noted.unwrap_or(Trial {
        slot,
        version,
        begun: None,
        boot: String::new(),
        member: false,
        ended: None,
    });
    keep::write(
        &paths.tried(),
        &Trial {
            ended: Some(ended),
            ..tried
        },
    )
}

/// The kernel's boot ID.
pub(crate) fn boot(paths: &Paths) -> String {
    let id = std::fs::read_to_string(paths.boot_id()).unwrap_or_default();
    id.trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tried(ended: Option<TrialResult>) -> Trial {
        Trial {
            slot: Slot::B,
            version: Some("2".into()),
            begun: Some(Timestamp::UNIX_EPOCH),
            boot: "one".into(),
            member: true,
            ended,
        }
    }

    fn runs(slot: Slot, trial: bool) -> Running {
        Running {
            slot: Some(slot),
            trial,
        }
    }

    #[test]
    fn a_try_is_followed_over_restarts() {
        let (a, b) = (runs(Slot::A, false), runs(Slot::B, true));
        let open = tried(None);
        assert_eq!(outcome(None, &a, Slot::A, "one"), TrialState::Nothing);
        assert_eq!(outcome(Some(&open), &a, Slot::A, "one"), TrialState::Restarting);
        assert_eq!(outcome(Some(&open), &b, Slot::A, "two"), TrialState::OnTrial);
        let back = outcome(Some(&open), &a, Slot::A, "three");
        assert!(
            matches!(&back, TrialState::Failed(why) if why.contains("slot B with 2 was tried at 1970-01-01T00:00:00Z but")),
            "{back:?}"
        );
        let moved = runs(Slot::B, false);
        assert_eq!(
            outcome(Some(&open), &moved, Slot::B, "three"),
            TrialState::Nothing
        );
        let done = tried(Some(TrialResult::Confirmed));
        assert_eq!(
            outcome(Some(&done), &moved, Slot::B, "three"),
            TrialState::Nothing
        );
        let failed = tried(Some(TrialResult::Failed("no manager".into())));
        let said = outcome(Some(&failed), &a, Slot::A, "three");
        assert!(
            matches!(&said, TrialState::Failed(why) if why.contains("no manager")),
            "{said:?}"
        );
    }

    #[test]
    fn a_trial_is_saved_and_ended() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths::below(dir.path());
        assert_eq!(last(&paths), None);
        begin(&paths, Slot::B, Some("2".into()), true).unwrap();
        end(&paths, Slot::B, None, TrialResult::Confirmed).unwrap();
        let kept = last(&paths).unwrap();
        assert_eq!((kept.version.as_deref(), kept.member), (Some("2"), true));
        assert_eq!(kept.ended, Some(TrialResult::Confirmed));
        // A manual trial.
        end(&paths, Slot::A, Some("3".into()), TrialResult::Failed("x".into())).unwrap();
        assert_eq!(last(&paths).unwrap().slot, Slot::A);
    }
}

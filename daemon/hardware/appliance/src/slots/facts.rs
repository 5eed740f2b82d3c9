//! Facts of a board's two systems, for `bramble slot status`, the node's labels and its console.

use crate::slots::trials::{self, TrialState};
use crate::slots::{Paths, Running, Slot, State, card, restart, root, running, states};
use model::{
    RELEASES_URL, SYSTEM_LABEL, TRIAL_LABEL, UPDATE_FAILED_LABEL, UPDATE_FAILED_VERSION_LABEL,
    UPDATE_IMPOSSIBLE_LABEL,
};
use std::collections::BTreeMap;

/// The engine label with the slot that runs.
pub const SLOT_LABEL: &str = "bramble.slot";

/// Facts of a board's two systems.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts {
    /// The image's version.
    pub version: String,
    /// The kind of bundles that fit.
    pub compatible: String,
    /// The URL of the latest release's bundle, if the image is a release.
    pub releases: Option<String>,
    /// The slot that runs.
    pub running: Running,
    /// The slot that boots by default.
    pub usual: Slot,
    /// The states of the slots: A, B.
    pub states: (State, State),
    /// The state of the last trial.
    pub outcome: TrialState,
    /// The version of the last trial, if that is known.
    pub tried_version: Option<String>,
    /// True if the board was in a cluster before the last trial.
    pub was_member: Option<bool>,
    /// The reason why no update can be tried here, if none can.
    pub impossible: Option<String>,
    /// Problems, a sentence each.
    pub problems: Vec<String>,
}

/// Reads the facts; none if this board does not run Bramble's image.
pub fn facts(paths: &Paths) -> Option<Facts> {
    let release = std::fs::read_to_string(paths.release()).ok()?;
    let running = running(paths);
    let autoboot = card::read(paths);
    let tried = trials::last(paths);
    let outcome = trials::outcome(tried.as_ref(), &running, autoboot.usual, &trials::boot(paths));
    let mut problems: Vec<String> = autoboot.problem.into_iter().collect();
    if let TrialState::Failed(why) = &outcome {
        problems.push(format!("the last update failed: {why}"));
    }
    let impossible = obstacle(paths, &running);
    Some(Facts {
        version: value(&release, "VERSION").unwrap_or_default(),
        compatible: value(&release, "COMPATIBLE").unwrap_or_default(),
        releases: value(&release, "RELEASES"),
        running,
        usual: autoboot.usual,
        states: (states::get(paths, Slot::A), states::get(paths, Slot::B)),
        outcome,
        impossible,
        tried_version: tried.as_ref().and_then(|tried| tried.version.clone()),
        was_member: tried
            .filter(|tried| running.slot == Some(tried.slot))
            .map(|tried| tried.member),
        problems,
    })
}

impl Facts {
    /// As labels of the node's engine.
    pub fn labels(&self) -> BTreeMap<String, String> {
        let mut labels = BTreeMap::from([(SYSTEM_LABEL.to_owned(), self.version.clone())]);
        if let Some(slot) = self.running.slot {
            labels.insert(SLOT_LABEL.to_owned(), slot.to_string());
        }
        labels.extend(self.releases.clone().map(|url| (RELEASES_URL.to_owned(), url)));
        if self.running.trial {
            labels.insert(TRIAL_LABEL.to_owned(), "true".to_owned());
        }
        if let Some(why) = &self.impossible {
            labels.insert(UPDATE_IMPOSSIBLE_LABEL.to_owned(), why.clone());
        }
        if let TrialState::Failed(why) = &self.outcome {
            labels.insert(UPDATE_FAILED_LABEL.to_owned(), why.clone());
            if let Some(version) = &self.tried_version {
                labels.insert(UPDATE_FAILED_VERSION_LABEL.to_owned(), version.clone());
            }
        }
        labels
    }
}

/// The reason why no update can be tried on this board, whatever the bundle.
fn obstacle(paths: &Paths, running: &Running) -> Option<String> {
    let Some(runs) = running.slot else {
        return Some("cannot determine the running slot, so this board cannot be updated".to_owned());
    };
    if let Some(problem) = crate::system_move::old_disk_problem(paths) {
        return Some(problem);
    }
    // The firmware is checked first: one that cannot try a slot may also have started the wrong one, and the message below would mislead.
    if let Err(error) = restart::firmware(paths) {
        return Some(error.to_string());
    }
    root(paths).is_some_and(|root| root != runs).then(|| {
        format!(
            "this board booted slot {runs} with slot {}'s root file system, because its own is unreadable: \
             an update would overwrite the running system. Reboot the board; if that does not help, reflash \
             its card",
            runs.other()
        )
    })
}

/// A value of a file with `KEY=value` lines, as os-release(5) has them.
fn value(text: &str, key: &str) -> Option<String> {
    let of = |line: &str| {
        Some(
            line.trim()
                .strip_prefix(key)?
                .strip_prefix('=')?
                .trim_matches('"')
                .to_owned(),
        )
    };
    text.lines().find_map(of)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::slots::testing::{empty_board, put};
    use crate::slots::trials::TrialResult;

    #[test]
    fn a_board_without_our_image_says_nothing() {
        assert_eq!(facts(&Paths::below("/nonexistent")), None);
    }

    #[test]
    fn labels_say_what_an_update_must_know() {
        let (_dir, paths) = empty_board();
        put(
            paths.release(),
            b"VERSION=2026.11\nCOMPATIBLE=\"bramble-arm64\"\n",
        );
        put(paths.autoboot(), crate::slots::autoboot::render(Slot::A));
        put(paths.chosen_partition(), [0, 0, 0, 3]);
        put(paths.chosen_tryboot(), [0, 0, 0, 1]);
        let said = facts(&paths).unwrap();
        assert_eq!(said.compatible, "bramble-arm64");
        assert!(said.labels()[UPDATE_IMPOSSIBLE_LABEL].contains("kernel"));
        put(paths.mailbox(), b"");
        let said = facts(&paths).unwrap();
        assert_eq!(said.problems, Vec::<String>::new());
        let labels = said.labels();
        assert_eq!(labels[SYSTEM_LABEL], "2026.11");
        assert_eq!(
            (labels[SLOT_LABEL].as_str(), labels[TRIAL_LABEL].as_str()),
            ("B", "true")
        );

        let failure = TrialResult::Failed("no session".into());
        trials::end(&paths, Slot::B, Some("2026.12".into()), failure).unwrap();
        put(paths.chosen_partition(), [0, 0, 0, 2]);
        put(paths.chosen_tryboot(), [0, 0, 0, 0]);
        let said = facts(&paths).unwrap();
        assert!(said.labels()[UPDATE_FAILED_LABEL].contains("no session"));
        assert_eq!(said.labels()[UPDATE_FAILED_VERSION_LABEL], "2026.12");
        assert!(said.problems[0].contains("the last update failed"));
        assert!(!said.labels().contains_key(TRIAL_LABEL));
    }
}

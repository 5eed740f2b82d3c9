//! The first steps of a new cluster: which are done, and which comes next. Pure.
//!
//! Whether a step is done follows from the cluster's state. The setting holds only what that state can't show: that the owner has begun,
//! what was skipped, and that the steps are closed.

use model::ClusterSpec;
use model::settings::FIRST_STEPS;
use std::collections::BTreeSet;

/// The owner has acted on a step, so the cluster's apps and backups are no sign of an older cluster.
pub(crate) const BEGUN: &str = "begun";
/// The steps are never shown again.
pub(crate) const CLOSED: &str = "closed";

/// A step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Name,
    Disk,
    App,
    Backup,
}

impl Step {
    pub const ALL: [Self; 4] = [Self::Name, Self::Disk, Self::App, Self::Backup];

    /// Its word in the setting and in forms.
    pub fn word(self) -> &'static str {
        match self {
            Self::Name => "name",
            Self::Disk => "disk",
            Self::App => "app",
            Self::Backup => "backup",
        }
    }
}

/// The state of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Done,
    Skipped,
    Current,
    Later,
}

/// What the cluster has.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Facts {
    pub has_name: bool,
    pub has_place: bool,
    pub has_app: bool,
    pub has_backup: bool,
}

fn words(spec: &ClusterSpec) -> BTreeSet<String> {
    let setting = FIRST_STEPS.get(spec).unwrap_or_default();
    setting
        .split(',')
        .filter(|word| !word.is_empty())
        .map(str::to_owned)
        .collect()
}

/// Adds a word to the setting: [`BEGUN`], [`CLOSED`], or that of a skipped step.
pub(crate) fn note(spec: &mut ClusterSpec, word: &str) {
    let mut all = words(spec);
    all.insert(word.to_owned());
    if all.contains(CLOSED) {
        all.retain(|word| word == CLOSED);
    }
    FIRST_STEPS.set(spec, Some(Vec::from_iter(all).join(",")));
}

/// False for a cluster that was in use before the owner saw the steps, and once they are closed.
pub(crate) fn are_offered(spec: &ClusterSpec, facts: Facts) -> bool {
    let words = words(spec);
    let is_in_use = facts.has_app || facts.has_place;
    !words.contains(CLOSED) && (!words.is_empty() || !is_in_use)
}

/// Each step with its state; none if no step is left.
pub(crate) fn stages(spec: &ClusterSpec, facts: Facts) -> Option<Vec<(Step, Stage)>> {
    let skipped = words(spec);
    let mut all = Vec::new();
    let mut has_current = false;

    for step in Step::ALL {
        let is_done = match step {
            Step::Name => facts.has_name,
            Step::Disk => facts.has_place,
            Step::App => facts.has_app,
            Step::Backup => facts.has_backup,
        };
        // A backup needs a place and an app.
        let lacks_earlier =
            step == Step::Backup && all.iter().skip(1).any(|(_, stage)| *stage == Stage::Skipped);

        let stage = if is_done {
            Stage::Done
        } else if skipped.contains(step.word()) || lacks_earlier {
            Stage::Skipped
        } else if std::mem::replace(&mut has_current, true) {
            Stage::Later
        } else {
            Stage::Current
        };
        all.push((step, stage));
    }
    has_current.then_some(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use Stage::{Current, Done, Later, Skipped};

    fn noted(words: &[&str]) -> ClusterSpec {
        let mut spec = ClusterSpec::default();
        words.iter().for_each(|word| note(&mut spec, word));
        spec
    }

    fn facts([has_name, has_place, has_app, has_backup]: [bool; 4]) -> Facts {
        Facts {
            has_name,
            has_place,
            has_app,
            has_backup,
        }
    }

    fn shown(words: &[&str], has: [bool; 4]) -> Option<Vec<Stage>> {
        let (spec, facts) = (noted(words), facts(has));
        let all = stages(&spec, facts).filter(|_| are_offered(&spec, facts))?;
        Some(all.into_iter().map(|(_, stage)| stage).collect())
    }

    #[test]
    fn the_steps_follow_the_clusters_state() {
        assert_eq!(shown(&[], [false; 4]).unwrap(), [Current, Later, Later, Later]);
        assert_eq!(
            shown(&[], [true, false, false, false]).unwrap(),
            [Done, Current, Later, Later]
        );
        assert_eq!(
            shown(&[BEGUN], [true, false, true, false]).unwrap(),
            [Done, Current, Done, Later]
        );
        assert_eq!(
            shown(&[BEGUN], [true, true, true, false]).unwrap(),
            [Done, Done, Done, Current]
        );
        assert_eq!(shown(&[BEGUN], [true; 4]), None);
    }

    #[test]
    fn a_cluster_in_use_is_not_asked() {
        assert_eq!(shown(&[], [false, true, false, false]), None);
        assert_eq!(shown(&[], [false, false, true, false]), None);
        assert_eq!(shown(&[CLOSED, BEGUN], [false; 4]), None);
        assert_eq!(FIRST_STEPS.get(&noted(&["name", CLOSED])).unwrap(), CLOSED);
    }

    #[test]
    fn a_skipped_disk_or_app_skips_the_backup() {
        assert_eq!(
            shown(&["name"], [false; 4]).unwrap(),
            [Skipped, Current, Later, Later]
        );
        assert_eq!(
            shown(&["name", "disk"], [false; 4]).unwrap(),
            [Skipped, Skipped, Current, Skipped]
        );
        assert_eq!(shown(&["app"], [true, true, false, false]), None);
        // The place was chosen elsewhere after all.
        assert_eq!(
            shown(&["disk"], [true, true, true, false]).unwrap(),
            [Done, Done, Done, Current]
        );
    }
}

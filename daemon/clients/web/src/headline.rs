//! The sentence that says whether all is well and saved. Pure.

use crate::boards::Level;
use crate::rows::ago;
use management::AppStatus;
use model::Timestamp;

/// The facts that the sentence depends on. Apps are named by their titles.
#[derive(Default)]
pub(crate) struct Facts<'a> {
    /// The boards that are offline.
    pub offline: Vec<&'a str>,
    /// The apps that wait for those boards.
    pub waiting: Vec<&'a str>,
    /// The header's warning, if anything needs attention.
    pub concern: Option<(Level, String)>,
    /// All apps; none while the status of any app is unknown.
    pub apps: Option<Vec<(&'a str, &'a AppStatus)>>,
}

/// A sentence in two clauses. The second may be empty.
pub(crate) struct Headline {
    pub level: Level,
    pub lead: String,
    pub rest: String,
}

pub(crate) fn headline(facts: Facts<'_>, now: Timestamp) -> Headline {
    let (level, lead, rest) = if !facts.offline.is_empty() {
        let boards = if facts.offline.len() == 1 { "it" } else { "them" };
        let rest = (!facts.waiting.is_empty())
            .then(|| format!("and {} for {boards}.", subject(&facts.waiting, "waits", "wait")));
        (
            Level::Bad,
            subject(&facts.offline, "is offline", "are offline"),
            rest,
        )
    } else if let Some((level, text)) = facts.concern {
        (level, text, None)
    } else {
        (
            Level::Well,
            "All is well".to_owned(),
            facts.apps.and_then(|apps| backups(&apps, now)),
        )
    };
    Headline {
        level,
        lead: lead + if rest.is_some() { "," } else { "." },
        rest: rest.unwrap_or_default(),
    }
}

/// The worst gap in the backups, or else the age of the oldest backup; none if no app has data.
fn backups(apps: &[(&str, &AppStatus)], now: Timestamp) -> Option<String> {
    let gap = |has_gap: fn(&AppStatus) -> bool, what: &str| {
        let titles: Vec<&str> = apps
            .iter()
            .filter(|app| has_gap(app.1))
            .map(|app| app.0)
            .collect();
        (!titles.is_empty()).then(|| format!("but {} {what}.", subject(&titles, "has", "have")))
    };
    let oldest = apps.iter().flat_map(|app| backup_times(app.1)).flatten().min();
    let has_failed_proof = |status: &AppStatus| {
        status
            .app
            .rehearsals
            .as_ref()
            .is_some_and(|last| last.failure.is_some())
    };
    gap(|status| !status.shrunk_volumes.is_empty(), "lost files")
        .or_else(|| gap(|status| backup_times(status).contains(&None), "no backup yet"))
        .or_else(|| gap(|status| !status.old_backups.is_empty(), "no recent backup"))
        .or_else(|| gap(has_failed_proof, "a backup whose proof failed"))
        .or_else(|| {
            gap(
                |status| !status.unsaved.is_empty(),
                "files that backups leave out",
            )
        })
        .or_else(|| oldest.map(|time| format!("and your apps were saved {}.", ago(time, now))))
}

/// The time of the last backup of each volume that backups include.
fn backup_times(status: &AppStatus) -> Vec<Option<Timestamp>> {
    let included = status.titled_volumes().filter(|(_, volume)| !volume.is_left_out);
    included
        .chain(status.titled_shares())
        .map(|(_, volume)| volume.last_backup.as_ref().map(|backup| backup.time))
        .collect()
}

/// Names, followed by the verb in their number.
fn subject(names: &[&str], singular: &str, plural: &str) -> String {
    match names {
        [] => String::new(),
        [only] => format!("{only} {singular}"),
        [first, second] => format!("{first} and {second} {plural}"),
        [first, others @ ..] => format!("{first} and {} more {plural}", others.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use management::AppVolume;

    fn hour(number: i64) -> Timestamp {
        Timestamp::from_second(number * 3600).unwrap()
    }

    fn saved_at(hours: &[Option<i64>]) -> AppStatus {
        let volumes = hours.iter().map(|at| AppVolume {
            last_backup: at.map(|at| model::VolumeBackup {
                time: hour(at),
                ..model::VolumeBackup::default()
            }),
            ..AppVolume::default()
        });
        AppStatus {
            volumes: volumes.collect(),
            ..AppStatus::default()
        }
    }

    fn sentence(facts: Facts<'_>) -> String {
        let Headline { lead, rest, .. } = headline(facts, hour(10));
        format!("{lead} {rest}").trim_end().to_owned()
    }

    #[test]
    fn saved_is_said_only_of_data_that_a_backup_has() {
        let old = AppStatus {
            old_backups: vec!["db".to_owned()],
            ..saved_at(&[Some(1)])
        };
        let partial = AppStatus {
            unsaved: vec!["the folder /srv".to_owned()],
            ..saved_at(&[Some(9)])
        };
        let mut unproved = saved_at(&[Some(9)]);
        unproved.app.rehearsals.get_or_insert_default().failure = Some("db ended".to_owned());
        for (status, end) in [
            (unproved, ", but Gitea has a backup whose proof failed."),
            (saved_at(&[]), "."),
            (
                saved_at(&[Some(9), Some(7)]),
                ", and your apps were saved 3 hours ago.",
            ),
            (saved_at(&[Some(9), None]), ", but Gitea has no backup yet."),
            (old, ", but Gitea has no recent backup."),
            (partial, ", but Gitea has files that backups leave out."),
        ] {
            let facts = Facts {
                apps: Some(vec![("Gitea", &status)]),
                ..Facts::default()
            };
            assert_eq!(sentence(facts), format!("All is well{end}"));
        }
        assert_eq!(sentence(Facts::default()), "All is well.");
    }

    #[test]
    fn an_offline_board_comes_before_other_trouble() {
        for (offline, waiting, expected) in [
            (vec![], vec![], "Gitea needs attention."),
            (vec!["a"], vec![], "a is offline."),
            (vec!["a"], vec!["x"], "a is offline, and x waits for it."),
            (
                vec!["a", "b"],
                vec!["x", "y", "z"],
                "a and b are offline, and x and 2 more wait for them.",
            ),
        ] {
            let concern = Some((Level::Warm, "Gitea needs attention".to_owned()));
            assert_eq!(
                sentence(Facts {
                    offline,
                    waiting,
                    concern,
                    apps: None
                }),
                expected
            );
        }
    }
}

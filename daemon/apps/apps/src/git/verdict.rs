//! Decides whether a commit is deployed without its owner.

use super::checkout::Checkout;
use super::{commit_of, merged};
use crate::{Action, Check, Choices, Kind, Loader, Severity, Source, Version};
use client::ApiClient;
use management::{CommitState, GitCommit, GitLink};
use model::Timestamp;
use model::errdefs::Error;
use std::time::Duration;

/// The most characters of a reason, which is stored.
const MAX_REASON: usize = 400;
/// The pauses after failed pulls or backups of the same files, in intervals. Each attempt stores a version, and displaces an older version.
const RETRY_PAUSES: [u32; 4] = [1, 4, 16, 64];

/// What the cluster does with a commit.
pub enum Verdict {
    /// Deploys this check, which has no question.
    Apply(Box<Check>),
    /// Leaves the app as it is, for this reason.
    Leave(CommitState, String),
}

/// Compares a commit with an app, and changes nothing.
///
/// # Errors
/// If the API or the loader fails. A mistake in the commit is a verdict.
pub async fn judge(
    api: &ApiClient,
    loader: &Loader,
    app: &str,
    link: &GitLink,
    commit: &GitCommit,
) -> Result<Verdict, Error> {
    let (versions, untried) = history(api, app).await?;
    if let Some(verdict) = by_history(&versions, |source| commit_of(source) == Some(commit.id.as_str())) {
        return Ok(verdict);
    }
    // The version that had a skipped commit may have been removed since.
    if let Some(head) = link
        .head
        .as_ref()
        .filter(|head| head.commit == commit.id && head.state == CommitState::Skipped)
    {
        return Ok(Verdict::Leave(head.state, head.reason.clone()));
    }
    let fetched = match Checkout::new(commit, &link.settings.repository) {
        Ok(checkout) => {
            Box::pin(merged(
                loader,
                app,
                &checkout,
                Version::current(&versions),
                Source::default(),
            ))
            .await
        }
        Err(error) => Err(error),
    };
    let fetched = match fetched {
        Err(error) if matches!(error.status(), 400 | 409) => {
            return Ok(left_to_owner(link, &error.to_string()));
        }
        fetched => fetched?,
    };
    let choices = Choices {
        based_on: fetched.based_on,
        ..Choices::default()
    };
    let check = Box::new(crate::check_with(api, loader, app, fetched.source, choices).await?);
    // Many commits change other files of the repository.
    if let Some(verdict) = by_history(&versions, |source| has_same_files(source, &check.kept.source)) {
        return Ok(verdict);
    }
    let attempts: Vec<Timestamp> = untried
        .iter()
        .filter(|version| has_same_files(&version.source, &check.kept.source))
        .map(|version| version.created_at)
        .collect();
    let pause = retry_obstacle(&attempts, link.settings.interval(), Timestamp::now());
    Ok(match obstacle(&check).or(pause) {
        None if link.settings.is_automatic => Verdict::Apply(check),
        reason => left_to_owner(link, &reason.unwrap_or_default()),
    })
}

/// An app's versions, and apart from them those that were undone before any task had their files.
async fn history(api: &ApiClient, app: &str) -> Result<(Vec<Version>, Vec<Version>), Error> {
    let all = crate::versions(api, app).await?;
    let outcomes = crate::status(api, app).await?.unwrap_or_default().app.outcomes;
    let current = Version::current(&all).map(|version| version.number);
    Ok(all.into_iter().partition(|version| {
        Some(version.number) == current
            || !outcomes
                .iter()
                .any(|one| one.number == version.number && one.is_untried)
    }))
}

/// The reason why files are not tried again now. `attempts`: the times of their deployments, the newest first.
fn retry_obstacle(attempts: &[Timestamp], interval: Duration, now: Timestamp) -> Option<String> {
    let waited = now.duration_since(*attempts.first()?).unsigned_abs();
    match RETRY_PAUSES.get(attempts.len() - 1) {
        Some(intervals) if waited >= interval.saturating_mul(*intervals) => None,
        Some(_) => Some("its pull or backup has failed, and the cluster will try again".to_owned()),
        None => Some(format!("its pull or backup has failed {} times", attempts.len())),
    }
}

fn left_to_owner(link: &GitLink, reason: &str) -> Verdict {
    let line = reason.trim_end_matches('.').replace(char::is_control, " ");
    match link.settings.is_automatic {
        true => Verdict::Leave(CommitState::Waiting, line.chars().take(MAX_REASON).collect()),
        false => Verdict::Leave(CommitState::Available, String::new()),
    }
}

fn has_same_files(one: &Source, other: &Source) -> bool {
    (&one.file, &one.files, &one.variables) == (&other.file, &other.files, &other.variables)
}

/// The verdict on files that the app has, or has gone back from. The newest version comes first.
fn by_history(versions: &[Version], is_same: impl Fn(&Source) -> bool) -> Option<Verdict> {
    if is_same(&Version::current(versions)?.source) {
        return Some(Verdict::Leave(CommitState::Current, String::new()));
    }
    let same = versions.iter().find(|version| is_same(&version.source))?;
    let brings_commit = |version: &&Version| {
        let mut older = versions.iter().filter(|other| other.number < version.number);
        commit_of(&version.source)
            .is_some_and(|commit| older.all(|other| commit_of(&other.source) != Some(commit)))
    };
    // Files from before the last commit are a revert, which is applied.
    let reason = if same.is_undone() {
        format!("version {} had the same files, and was undone", same.number)
    } else if commit_of(&versions.iter().find(brings_commit)?.source) == commit_of(&same.source) {
        format!("version {} had the same files, and was rolled back", same.number)
    } else {
        return None;
    };
    Some(Verdict::Leave(CommitState::Skipped, reason))
}

/// The first thing that a person would be asked, or that keeps an update from proving the commit.
fn obstacle(check: &Check) -> Option<String> {
    let problem = check
        .problems
        .iter()
        .find(|problem| problem.severity == Severity::Error || problem.is_risk());
    let removed: Vec<String> = check.steps(Kind::Service, Action::Remove).cloned().collect();
    problem
        .map(ToString::to_string)
        .or_else(|| {
            (!removed.is_empty()).then(|| format!("the commit removes {}", model::first_names(&removed)))
        })
        .or_else(|| check.is_stopped().then(|| "the app is stopped".to_owned()))
        .or_else(|| check.cluster.status.as_ref()?.app.start_refusal())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome;
    use crate::upstream::Base;

    /// `history`: the versions' commits, the oldest first; `!` marks a version that was undone.
    fn state(history: &str, commit: &str) -> Option<CommitState> {
        let versions = history.split(' ').zip(1..).map(|(word, number)| Version {
            number,
            created_at: Timestamp::UNIX_EPOCH,
            source: Source {
                base: Some(Base::of_commit("url", &word[..1])),
                ..Source::default()
            },
            author: None,
            outcome: word.ends_with('!').then_some(Outcome::Undone),
            record: Default::default(),
        });
        let mut versions: Vec<Version> = versions.collect();
        versions.reverse();
        match by_history(&versions, |source| commit_of(source) == Some(commit))? {
            Verdict::Leave(state, _) => Some(state),
            Verdict::Apply(_) => None,
        }
    }

    #[test]
    fn a_failed_pull_is_tried_again_with_a_backoff_and_a_limit() {
        for (failures, seconds, is_tried) in [
            (0, 0, true),
            (1, 59, false),
            (1, 60, true),
            (2, 60, false),
            (2, 240, true),
            (5, 999_999, false),
        ] {
            let (attempts, now) = (
                vec![Timestamp::UNIX_EPOCH; failures],
                Timestamp::from_second(seconds).unwrap(),
            );
            let reason = retry_obstacle(&attempts, Duration::from_secs(60), now);
            assert_eq!(reason.is_none(), is_tried, "{failures} failures, {seconds} s");
        }
    }

    #[test]
    fn files_that_the_app_has_left_are_skipped_and_reverts_are_not() {
        for (history, commit, expected) in [
            ("a b", "b", Some(CommitState::Current)),
            ("a b!", "a", Some(CommitState::Current)),
            ("a b!", "b", Some(CommitState::Skipped)),
            ("a b! c", "b", Some(CommitState::Skipped)),
            ("a b a a", "b", Some(CommitState::Skipped)),
            ("a b! b c", "b", None),
            ("a b", "a", None),
            ("a b!", "c", None),
        ] {
            assert_eq!(state(history, commit), expected, "{commit} after {history}");
        }
    }
}

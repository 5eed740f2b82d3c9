//! On the leader, polls the Git repositories of apps. A commit is deployed by the Engine API, as a user's file is.

use crate::repositories;
use apps::Loader;
use client::ApiClient;
use controlapi::Request;
use controlapi::git_links::{self, GitChange};
use management::{App, AppSpec, CommitState, GitHead, GitLink, GitSettings};
use manager::Manager;
use model::Backoff;
use model::errdefs::Error;
use node::loop_inputs::Inputs;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The shortest time between two passes: a busy store changes many times a second.
const MIN_PAUSE: Duration = Duration::from_millis(500);
/// The longest, while an app follows a repository.
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// The longest time before a waiting commit is fetched and checked again: its image may have been published since.
const MAX_RETRY: Duration = Duration::from_secs(3600);
/// The failures in a row at which the owner is told.
const FAILURES: u32 = 3;

/// The facts that a check depends on. A change makes the app due at once.
type Basis = (Option<GitSettings>, u32, AppSpec);

fn basis(app: &App) -> Basis {
    (
        app.git.as_ref().map(|link| link.settings.clone()),
        app.newest_version(),
        app.spec,
    )
}

/// The leader's memory of an app's checks.
struct Poll {
    basis: Basis,
    due: Instant,
    failures: u32,
    /// The commit that was fetched last, the number of its retries, and the time of the next retry.
    attempt: Option<(String, u32, Instant)>,
}

impl Poll {
    fn new(app: &App) -> Self {
        Self {
            basis: basis(app),
            due: Instant::now(),
            failures: 0,
            attempt: None,
        }
    }

    /// True if a commit may be fetched now, which counts as an attempt.
    fn may_fetch(&mut self, commit: &str, interval: Duration) -> bool {
        let retries = match self.attempt.as_ref().filter(|(last, ..)| last == commit) {
            Some((_, _, next)) if Instant::now() < *next => return false,
            Some((_, retries, _)) => retries.saturating_add(1),
            None => 0,
        };
        let next = Instant::now() + Backoff::new(interval, MAX_RETRY).nth(retries);
        self.attempt = Some((commit.to_owned(), retries, next));
        true
    }
}

struct Checker {
    manager: Manager,
    api: ApiClient,
    loader: Loader,
}

/// Checks one app in each pass: the one that has been due for the longest time.
pub async fn follow(manager: Manager, mut inputs: Inputs, api: ApiClient, run_dir: PathBuf) {
    let checker = Checker {
        manager: manager.clone(),
        api,
        loader: Loader::confined(&run_dir),
    };
    let mut polls: BTreeMap<String, Poll> = BTreeMap::new();

    loop {
        // A follower keeps its timer: no change of the store need come when it becomes the leader.
        let mut linked = git_links::polled(&manager.store().view());
        let pause = (!linked.is_empty()).then_some(MAX_PAUSE);
        if !manager.leads() || pause.is_some() && manager.seen().reports.is_on_battery() {
            linked.clear();
        }

        polls.retain(|name, poll| {
            linked
                .iter()
                .any(|app| app.name == *name && basis(app) == poll.basis)
        });
        let due = |app: &Arc<App>| polls.get(&app.name).map(|poll| poll.due);
        let next = linked.into_iter().min_by_key(due);
        let next = next.filter(|app| due(app) <= Some(Instant::now()));

        match next {
            Some(app) => {
                let poll = polls.entry(app.name.clone()).or_insert_with(|| Poll::new(&app));
                Box::pin(checker.poll(&app, poll)).await;
            }
            None => inputs.changed_or(pause).await,
        }
        sleep(MIN_PAUSE).await;
    }
}

impl Checker {
    /// Checks an app, and stores the result if it is news.
    async fn poll(&self, app: &App, poll: &mut Poll) {
        let Some(mut link) = app.git.clone() else { return };
        let found = Box::pin(self.check(app, &link, poll)).await;
        poll.due = Instant::now() + link.settings.interval();
        match found {
            Ok(None) => {}
            Ok(head) => (link.head, link.error, poll.failures) = (head, None, 0),
            Err(error) => {
                poll.failures = poll.failures.saturating_add(1);
                if poll.failures == FAILURES {
                    link.error = Some(error.to_string());
                }
            }
        }
        if app.git.as_ref() != Some(&link) {
            let request = Request::Git(app.name.clone(), GitChange::Record(link));
            if let Err(error) = Box::pin(self.manager.submit(request)).await {
                tracing::warn!(%error, app = %app.name, "cannot record the state of the app's repository");
            }
        }
    }

    /// The state of the branch's newest commit; none while there is no result, as after the commit's deployment.
    async fn check(&self, app: &App, link: &GitLink, poll: &mut Poll) -> Result<Option<GitHead>, Error> {
        let (settings, version) = (&link.settings, app.newest_version());
        let newest = repositories::newest_commit(settings).await?;
        let known = link
            .head
            .clone()
            .filter(|head| head.commit == newest && head.version == version);
        let is_settled = known
            .as_ref()
            .is_some_and(|head| head.state != CommitState::Waiting);
        if is_settled || !poll.may_fetch(&newest, settings.interval()) {
            return Ok(known);
        }
        let commit = repositories::fetch(settings).await?;
        let verdict = Box::pin(apps::git::judge(
            &self.api,
            &self.loader,
            &app.name,
            link,
            &commit,
        ))
        .await?;
        match verdict {
            apps::git::Verdict::Leave(state, reason) => Ok(Some(GitHead {
                commit: commit.id,
                subject: commit.subject,
                version,
                state,
                reason,
            })),
            apps::git::Verdict::Apply(check) => {
                // The owner may have changed the app or its settings during the check.
                let linked = git_links::polled(&self.manager.store().view());
                if linked
                    .iter()
                    .any(|one| one.name == app.name && basis(one) == poll.basis)
                {
                    Box::pin(apps::apply(&self.api, &check)).await?;
                    tracing::info!(app = %app.name, commit = %commit.id, "deployed a new commit");
                }
                Ok(None)
            }
        }
    }
}

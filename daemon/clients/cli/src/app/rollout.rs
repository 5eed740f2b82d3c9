//! The wait for an app's services, and for the update that protects a deployment.

use super::remedy::ProgramFailure;
use super::report;
use crate::operation::{Follower, patiently};
use crate::terminal::tell;
use anyhow::{anyhow, bail};
use apps::{Outcome, Version, Waiting};
use client::ApiClient;
use client::operations::{NotDone, check_done};
use management::diagnosis::TaskRemedy;
use management::{Operation, OperationState, Phase};
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of polls in a row at which all services must run: a program that crashes at its start also runs for a moment.
const STABLE_POLLS: usize = 3;

/// The version that a command waits for.
#[derive(Clone, Copy)]
pub(super) struct Deployed {
    pub number: u32,
    /// False if the app had this version already.
    pub is_new: bool,
}

impl Deployed {
    /// The message if the version has not taken effect. `ending`: that of the update, unless it is done or was over before the first poll.
    fn failure(self, name: &str, outcome: Option<Outcome>, ending: Option<NotDone>) -> Option<String> {
        if outcome == Some(Outcome::Undone) {
            let cause = ending.map_or_else(|| "see bramble operation ls".to_owned(), |ending| ending.message);
            return Some(format!(
                "version {} of {name} was undone, and the app has its previous services again: {cause}",
                self.number
            ));
        }
        // A deployment may cancel an earlier update.
        let failed = ending.filter(|ending| self.is_new && ending.state == OperationState::Failed);
        failed.map(|ending| ending.message)
    }
}

/// Waits until all services run, or one has failed for good.
pub(super) async fn wait_until_running(api: &ApiClient, name: &str) -> anyhow::Result<()> {
    Box::pin(wait(api, name, None)).await
}

/// Waits for the update of a stopped app. Until its end, a start would run the previous version.
pub(super) async fn wait_while_stopped(
    api: &ApiClient,
    name: &str,
    deployed: Deployed,
    update: &str,
) -> anyhow::Result<()> {
    let ended = Follower::new(api, update).until(|_| false).await?;
    let status = patiently(|| apps::status(api, name)).await?.unwrap_or_default();
    let outcome = Outcome::of(&status.app, deployed.number);
    match deployed.failure(name, outcome, check_done(&ended).err()) {
        Some(text) => bail!("{text}"),
        None => Ok(()),
    }
}

/// Before the watch, and on the way back, the running tasks are the old ones.
fn is_watching(update: &Operation) -> bool {
    (update.status.state, update.status.phase) == (OperationState::Running, Phase::Watching)
}

/// [`wait_until_running`]. A deployment's update is followed until the new tasks run, or the app has gone back.
pub(super) async fn wait(api: &ApiClient, name: &str, deployed: Option<Deployed>) -> anyhow::Result<()> {
    let (mut told, mut stable) = (BTreeMap::new(), 0);
    let (mut follower, mut ended): (Option<Follower>, Option<Box<Operation>>) = (None, None);
    let mut had_waited = false;
    loop {
        // The tasks are read first, so that the update and the outcome tell whether they are those of a way back.
        let waiting = match deployed.is_some_and(|deployed| deployed.is_new) {
            true => patiently(|| apps::waiting_after_deployment(api, name)).await?,
            false => patiently(|| apps::waiting(api, name)).await?,
        };
        if let Some(following) = &mut follower {
            let update = Box::pin(following.until(is_watching)).await?;
            if update.status.state.has_ended() {
                (follower, ended, stable) = (None, Some(update), 0);
                continue;
            }
        }
        let status = patiently(|| apps::status(api, name)).await?.unwrap_or_default();
        let update = status
            .update
            .filter(|id| ended.as_ref().is_none_or(|ended| ended.id != *id));
        if let Some(deployed) = deployed.filter(|_| follower.is_none()) {
            if let Some(id) = &update {
                follower = Some(Follower::new(api, id.as_str()));
                continue;
            }
            let ending = ended.as_deref().and_then(|ended| check_done(ended).err());
            if let Some(text) = deployed.failure(name, Outcome::of(&status.app, deployed.number), ending) {
                return Err(Box::pin(with_advice(api, name, text)).await);
            }
        }

        // Nothing waits in an app without services, but nothing runs there either.
        if had_waited && status.services.is_empty() && follower.is_none() {
            bail!("{name} was removed before it ran");
        }
        had_waited |= !waiting.is_empty();

        if let Some(refusal) = status.app.start_refusal().filter(|_| !waiting.is_empty()) {
            bail!("{refusal}");
        }
        // An update judges failures itself, and goes back.
        if let Some(failed) = waiting.iter().find(|one| one.has_failed && follower.is_none()) {
            return Err(Box::pin(does_not_start(api, name, failed)).await);
        }
        stable = if waiting.is_empty() { stable + 1 } else { 0 };
        if stable == STABLE_POLLS {
            println!("{name} is running.");
            if let Some(id) = &update {
                println!(
                    "The cluster keeps watching {name}, and goes back if it fails: see bramble operation follow {id}"
                );
            }
            return Ok(());
        }
        for one in waiting {
            let text = one.text();
            if told.insert(one.service.clone(), text.to_owned()).as_deref() != Some(text) {
                tell(&format!("{}: {text}", one.service));
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn with_advice(api: &ApiClient, name: &str, failure: String) -> anyhow::Error {
    let mut sentences = vec![failure];
    let all = apps::list(api).await.unwrap_or_default();
    sentences.extend(
        all.iter()
            .filter(|app| app.name == name)
            .filter_map(report::choice_after_failure),
    );
    anyhow!(sentences.join(". "))
}

async fn does_not_start(api: &ApiClient, name: &str, failed: &Waiting) -> anyhow::Error {
    let cause = format!("{} does not start: {}", failed.service, failed.text());
    let remedy = failed
        .diagnosis
        .as_ref()
        .map_or(TaskRemedy::Log, |diagnosis| diagnosis.remedy);
    let mut failure = ProgramFailure::new(&cause, remedy, name, &failed.service);

    let all = apps::versions(api, name).await.unwrap_or_default();
    let target = Version::rollback_target(&all).filter(|target| Some(*target) != Version::current(&all));
    if let Some(Version { number, .. }) = target {
        failure.advice += &format!("; bramble app rollback {name} goes back to version {number}");
    }
    failure.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deployment_fails_only_with_its_own_version() {
        for (is_new, outcome, state, has_failed) in [
            (true, Some(Outcome::Undone), None, true),
            (
                false,
                Some(Outcome::Undone),
                Some(OperationState::Cancelled),
                true,
            ),
            (true, None, Some(OperationState::Failed), true),
            (true, None, Some(OperationState::Cancelled), false),
            (false, Some(Outcome::Ran), Some(OperationState::Failed), false),
        ] {
            let ending = state.map(|state| NotDone {
                state,
                message: String::new(),
            });
            let failure = Deployed { number: 2, is_new }.failure("shop", outcome, ending);
            assert_eq!(failure.is_some(), has_failed, "{is_new} {outcome:?} {state:?}");
        }
    }
}

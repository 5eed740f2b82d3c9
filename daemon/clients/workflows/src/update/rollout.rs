//! A rolling update of a cluster's boards.

use super::cluster_info;
use super::manifest::Manifest;
use super::source::Source;
use super::step::{
    Cluster, ClusterNode, Progress, Step, blockers, explain_stop, next_step, protocol_blocker, skipped,
};
use anyhow::bail;
use client::ApiClient;
use model::Availability;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// How often the cluster is polled.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A rolling update in progress. It can be saved, and resumed in another process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Rollout {
    pub(super) source: Source,
    pub(super) manifest: Manifest,
    /// IDs of the services that already lacked tasks when the update started.
    before: BTreeSet<String>,
    /// Minutes that each step may take on one board.
    pub(super) minutes: u64,
    pub(super) progress: Progress,
}

/// What an update would do.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The version that boards get.
    pub version: String,
    /// The boards that the bundle is for.
    pub compatible: String,
    /// The boards to update, in order, with their current versions.
    pub boards: Vec<(String, String)>,
    /// Warnings to show before the update starts.
    pub warnings: Vec<String>,
    /// A sentence for each machine that does not run Bramble's image, and is left alone.
    pub skipped: Vec<String>,
}

/// A board during an update.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BoardProgress {
    /// Its host name.
    pub name: String,
    /// Its role in the cluster.
    pub role: &'static str,
    /// The version that it runs.
    pub version: String,
    /// The step that is being taken, or its state.
    pub state: String,
}

/// Observes an update.
pub trait Follower {
    /// Receives the current state of the boards, in update order.
    fn boards(&mut self, boards: &[BoardProgress]);
    /// Receives a message that is not about one board.
    fn note(&mut self, text: &str);
    /// Saves the update's state, so that another process can resume it.
    fn keep(&mut self, _: &Rollout) {}
}

impl Rollout {
    /// Checks the bundle, and that the cluster can be updated. `minutes`: the timeout for each step on one board.
    ///
    /// # Errors
    /// If something blocks the update.
    pub async fn prepare(
        api_client: &ApiClient,
        source: Source,
        minutes: u64,
    ) -> anyhow::Result<(Self, Plan)> {
        let manifest = source.manifest(api_client).await?;
        let lacking = cluster_info::lacking(api_client).await?;
        let before = lacking.into_iter().map(|(id, _)| id).collect();
        let cluster = cluster_info::look(api_client, &before).await?;
        let mut blockers = blockers(&cluster, &manifest.version);
        blockers.extend(protocol_blocker(&cluster, manifest.protocol));
        if !blockers.is_empty() {
            bail!("the update was not started:\n  {}", blockers.join("\n  "));
        }
        let boards = cluster.in_update_order().into_iter();
        let boards = boards.filter(|board| board.is_due(&manifest.version));
        let plan = Plan {
            version: manifest.version.clone(),
            compatible: manifest.compatible.clone(),
            boards: boards.map(|board| (board.name.clone(), version(board))).collect(),
            warnings: warnings(api_client, &cluster).await?,
            skipped: skipped(&cluster),
        };
        let rollout = Self {
            source,
            manifest,
            before,
            minutes,
            progress: Progress::default(),
        };
        Ok((rollout, plan))
    }

    /// The version that boards get.
    pub fn version(&self) -> &str {
        &self.manifest.version
    }

    /// Prepares a saved update for resuming: boards that had received the bundle may have lost it in the interruption.
    #[must_use]
    pub fn interrupted(mut self) -> Self {
        self.progress.interrupt();
        self
    }

    /// Runs the update to its end.
    ///
    /// # Errors
    /// A board that could not be updated, and the reason.
    pub async fn finish(self, api_client: &ApiClient, follower: &mut dyn Follower) -> anyhow::Result<()> {
        let run = Run {
            api_client,
            rollout: self,
            follower,
            kept: None,
            waiting: None,
        };
        run.finish().await
    }
}

/// Warnings to show before the update starts.
async fn warnings(api_client: &ApiClient, cluster: &Cluster) -> anyhow::Result<Vec<String>> {
    let swarm: Value = api_client.get("/swarm").await?;
    let locked = swarm["Spec"]["EncryptionConfig"]["AutoLockManagers"].as_bool() == Some(true);
    let alone = cluster.boards.iter().filter(|board| board.manager).count() == 1;
    let begun = cluster.boards.iter().any(|board| board.mark.is_some());
    let all = [
        (
            begun,
            "Another update has started and not finished: start this update only if the other is no longer \
             running.",
        ),
        (
            locked,
            "The managers use autolock: unlock each manager after it reboots (docker swarm unlock), or it \
             rolls back to its old system.",
        ),
        (
            alone,
            "The cluster has only one manager, so it cannot be managed while that board reboots. Containers \
             on other boards keep running.",
        ),
    ];
    let said = all.into_iter().filter(|(is_so, _)| *is_so);
    Ok(said.map(|(_, text)| text.to_owned()).collect())
}

fn role(board: &ClusterNode) -> &'static str {
    match (board.leader, board.manager) {
        (true, _) => "leader",
        (_, true) => "manager",
        _ => "worker",
    }
}

fn version(board: &ClusterNode) -> String {
    board.version.clone().unwrap_or_else(|| "-".to_owned())
}

/// The state of a board that is not being updated right now.
fn rest(board: &ClusterNode, wanted: &str) -> String {
    let mut words = match (board.is_at(wanted), board.ready) {
        _ if board.version.is_none() => "skipped, does not run Bramble's image".to_owned(),
        (true, _) => "up to date".to_owned(),
        (false, true) => "pending".to_owned(),
        (false, false) => "offline".to_owned(),
    };
    if board.mark.is_none() && board.availability != Availability::Active {
        words.push_str(match board.availability {
            Availability::Drain => ", drained",
            _ => ", paused",
        });
    }
    words
}

/// All boards, in update order. `now`: the ID of the board being updated, and its current step.
pub(super) fn boards(cluster: &Cluster, wanted: &str, now: Option<(&str, &str)>) -> Vec<BoardProgress> {
    let boards = cluster.in_update_order().into_iter();
    let progress = |board: &ClusterNode| BoardProgress {
        name: board.name.clone(),
        role: role(board),
        version: version(board),
        state: match now {
            Some((id, doing)) if id == board.id => doing.to_owned(),
            _ => rest(board, wanted),
        },
    };
    boards.map(progress).collect()
}

/// A running update.
pub(super) struct Run<'a> {
    pub api_client: &'a ApiClient,
    pub rollout: Rollout,
    pub follower: &'a mut dyn Follower,
    /// The progress that the follower last saved.
    kept: Option<Progress>,
    /// The step being waited for, and since when.
    waiting: Option<(Step, Instant)>,
}

impl Run<'_> {
    async fn finish(mut self) -> anyhow::Result<()> {
        let mut silent: Option<Instant> = None;
        loop {
            let cluster = match cluster_info::look(self.api_client, &self.rollout.before).await {
                Ok(cluster) => cluster,
                // The manager that serves the request may be the board that is rebooting.
                Err(error) if silent.get_or_insert_with(Instant::now).elapsed() < self.timeout() => {
                    self.follower.note(&format!("waiting for the cluster: {error:#}"));
                    tokio::time::sleep(CHECK_INTERVAL).await;
                    continue;
                }
                Err(error) => {
                    return Err(error.context("no manager is responding; run this command again to resume"));
                }
            };
            silent = None;
            self.rollout
                .progress
                .observe(&cluster, &self.rollout.manifest.version);
            self.keep();
            let step = next_step(&cluster, &self.rollout.progress, &self.rollout.manifest.version);
            match &step {
                Step::Done => {
                    self.print_status(&cluster, None);
                    return Ok(());
                }
                Step::Stop(why) => {
                    self.print_status(&cluster, None);
                    bail!(explain_stop(&cluster, why));
                }
                _ => self.carry_out(&cluster, step).await?,
            }
        }
    }

    pub(super) fn timeout(&self) -> Duration {
        Duration::from_secs(self.rollout.minutes.saturating_mul(60))
    }

    async fn carry_out(&mut self, cluster: &Cluster, step: Step) -> anyhow::Result<()> {
        match &step {
            Step::Begin(id) => {
                self.print_status(cluster, Some((id, "draining")));
                self.try_change(cluster_info::begin(self.api_client, id).await)
                    .await
            }
            Step::Restore(id) => {
                self.print_status(cluster, Some((id, "taking tasks again")));
                self.try_change(cluster_info::restore(self.api_client, id).await)
                    .await
            }
            Step::Fail(id, why) => {
                self.rollout.progress.failed = Some((id.clone(), format!("{}: {why}", cluster.name(id))));
                Ok(())
            }
            Step::Send(id) => self.send(cluster, id).await,
            Step::AwaitEmpty(id) => self.wait(cluster, id, "draining", &step).await,
            Step::AwaitReturn(id) => {
                self.wait(cluster, id, "restarting, and waiting to be confirmed", &step)
                    .await
            }
            Step::AwaitAnswer(id) => self.wait(cluster, id, "waiting for it to connect", &step).await,
            Step::AwaitManagers(id) => {
                self.wait(cluster, id, "waiting for the other managers", &step)
                    .await
            }
            Step::AwaitWhole => {
                let lacking = cluster.lacking.join(", ");
                self.follower.note(&format!("waiting for services: {lacking}"));
                if self.over_time(&step) {
                    bail!(
                        "stopped: services are missing tasks ({lacking}); run this command again to resume"
                    );
                }
                tokio::time::sleep(CHECK_INTERVAL).await;
                Ok(())
            }
            Step::Done | Step::Stop(_) => Ok(()),
        }
    }

    /// Reports the state of all boards. `now`: the ID of the board being updated, and its current step.
    fn print_status(&mut self, cluster: &Cluster, now: Option<(&str, &str)>) {
        let boards = boards(cluster, &self.rollout.manifest.version, now);
        self.follower.boards(&boards);
    }

    /// Makes the follower save the progress if it has changed.
    pub(super) fn keep(&mut self) {
        if self.kept.as_ref() != Some(&self.rollout.progress) {
            self.kept = Some(self.rollout.progress.clone());
            self.follower.keep(&self.rollout);
        }
    }

    /// Retries a change that failed for a temporary reason, with the same timeout as polling the cluster.
    async fn try_change(&mut self, changed: anyhow::Result<()>) -> anyhow::Result<()> {
        match changed {
            Err(error) if client::status(&error).is_none_or(|status| status >= 500) => {
                self.follower.note(&format!("waiting for the cluster: {error:#}"));
                tokio::time::sleep(CHECK_INTERVAL).await;
                Ok(())
            }
            other => other,
        }
    }

    async fn wait(&mut self, cluster: &Cluster, id: &str, doing: &str, step: &Step) -> anyhow::Result<()> {
        self.print_status(cluster, Some((id, doing)));
        if self.over_time(step) {
            let name = cluster.name(id);
            let minutes = self.rollout.minutes;
            let why = format!("{name}: timed out after {minutes} minutes while {doing}");
            self.rollout.progress.failed = Some((id.to_owned(), why));
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
        Ok(())
    }

    /// True if this step has timed out.
    pub(super) fn over_time(&mut self, step: &Step) -> bool {
        match &self.waiting {
            Some((for_what, since)) if for_what == step => since.elapsed() >= self.timeout(),
            _ => {
                self.waiting = Some((step.clone(), Instant::now()));
                false
            }
        }
    }
}

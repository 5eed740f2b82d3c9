//! A rolling update of a cluster's boards.

use super::boards::{BoardProgress, version};
use super::by_client::Run;
use super::manifest::Manifest;
use super::source::Source;
use super::{cluster_info, operation};
use anyhow::bail;
use client::ApiClient;
use management::rollout::{Cluster, blockers, downgrade_blocker, protocol_blocker, skipped};
use management::{RolloutProgress, UPDATE_STEP_MINUTES};
use model::{OperationId, Protocol};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

/// How often the cluster is polled.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const ON_THE_WAY: &str = "The boards can't install the latest release directly, so this version comes first. The \
    managers then continue with the following releases by themselves.";

/// A rolling update in progress. It can be saved, and resumed in another process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Rollout {
    pub(super) source: Source,
    pub(super) manifest: Manifest,
    /// IDs of the services that already lacked tasks when the update started.
    pub(super) before: BTreeSet<String>,
    /// Minutes that each step may take on one board.
    pub(super) minutes: u64,
    pub(super) progress: RolloutProgress,
    /// True if the managers can carry it out.
    #[serde(skip)]
    is_operation: bool,
    /// The operation that is installing this version already.
    #[serde(skip)]
    running: Option<OperationId>,
}

/// A user's choices.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The timeout for each step on one board.
    pub minutes: u64,
    /// True if the bundle may be older than a board's system.
    pub allow_older: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            minutes: UPDATE_STEP_MINUTES,
            allow_older: false,
        }
    }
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
    /// True if an earlier update has left a board drained, or is still under way.
    pub is_unfinished: bool,
    /// Warnings to show before the update starts.
    pub warnings: Vec<String>,
    /// A sentence for each machine that does not run Bramble's image, and is left alone.
    pub skipped: Vec<String>,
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
    /// Checks the bundle, and that the cluster can be updated.
    ///
    /// # Errors
    /// If something blocks the update.
    pub async fn prepare(
        api_client: &ApiClient,
        source: Source,
        Options { minutes, allow_older }: Options,
    ) -> anyhow::Result<(Self, Plan)> {
        let manifest = source.manifest(api_client).await?;
        let lacking = cluster_info::lacking(api_client).await?;
        let before = lacking.into_iter().map(|(id, _)| id).collect();
        let cluster = cluster_info::look(api_client, &before).await?;
        let mut blockers = blockers(&cluster, &manifest.version);
        blockers.extend(protocol_blocker(&cluster, manifest.protocol));
        blockers.extend(downgrade_blocker(&cluster, &manifest.version).filter(|_| !allow_older));
        let is_operation = manifest.protocol >= Some(Protocol::V3)
            && cluster.boards.iter().all(|board| board.protocol >= Protocol::V3);
        let running = operation::running(api_client, &manifest.version).await?;
        if !blockers.is_empty() && running.is_none() {
            bail!("the update was not started:\n  {}", blockers.join("\n  "));
        }
        let boards = cluster.in_update_order().into_iter();
        let boards = boards.filter(|board| board.is_due(&manifest.version));
        let mut plan = Plan {
            version: manifest.version.clone(),
            compatible: manifest.compatible.clone(),
            boards: boards.map(|board| (board.name.clone(), version(board))).collect(),
            is_unfinished: running.is_some() || cluster.boards.iter().any(|board| board.mark.is_some()),
            warnings: warnings(api_client, &cluster, is_operation).await?,
            skipped: skipped(&cluster),
        };
        if matches!(source, Source::OnTheWay(_)) {
            plan.warnings.push(ON_THE_WAY.to_owned());
        }

        let rollout = Self {
            source,
            manifest,
            before,
            minutes,
            progress: RolloutProgress::default(),
            is_operation,
            running,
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
        self.progress.away.extend(self.progress.sent.keys().cloned());
        self
    }

    /// True if the managers carry the update out, so that no client has to stay.
    pub fn is_operation(&self) -> bool {
        self.is_operation || self.running.is_some()
    }

    /// Hands the update to the managers, if [`Self::is_operation`].
    ///
    /// # Errors
    /// If the bundle or the update is refused.
    pub async fn hand_over(
        &self,
        api_client: &ApiClient,
        follower: &mut dyn Follower,
    ) -> anyhow::Result<OperationId> {
        match &self.running {
            Some(id) => Ok(id.clone()),
            None => operation::start(api_client, self, follower).await,
        }
    }

    /// Runs the update to its end.
    ///
    /// # Errors
    /// A board that could not be updated, and the reason.
    pub async fn finish(self, api_client: &ApiClient, follower: &mut dyn Follower) -> anyhow::Result<()> {
        if !self.is_operation() {
            return Run::new(api_client, self, follower).finish().await;
        }
        let id = self.hand_over(api_client, follower).await?;
        follower.note(&format!(
            "The managers carry on if this command ends. To stop them: bramble operation cancel {id}"
        ));
        operation::follow(
            api_client,
            &id,
            Duration::from_secs(self.minutes.saturating_mul(60)),
            follower,
        )
        .await
    }
}

/// Warnings to show before the update starts.
async fn warnings(
    api_client: &ApiClient,
    cluster: &Cluster,
    is_operation: bool,
) -> anyhow::Result<Vec<String>> {
    let swarm: Value = api_client.get("/swarm").await?;
    let locked = swarm["Spec"]["EncryptionConfig"]["AutoLockManagers"].as_bool() == Some(true);
    let alone = cluster.boards.iter().filter(|board| board.manager).count() == 1;
    let begun = !is_operation && cluster.boards.iter().any(|board| board.mark.is_some());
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

//! An update that the client performs: each board is drained, and then gets the bundle.

use super::boards::boards;
use super::cluster_info;
use super::rollout::{CHECK_INTERVAL, Follower, Rollout};
use anyhow::bail;
use client::ApiClient;
use management::RolloutProgress;
use management::rollout::{Cluster, Step, explain_stop, next_step, observe};
use std::time::Duration;
use tokio::time::Instant;

/// A running update.
pub(super) struct Run<'a> {
    pub api_client: &'a ApiClient,
    pub rollout: Rollout,
    pub follower: &'a mut dyn Follower,
    /// The progress that the follower last saved.
    kept: Option<RolloutProgress>,
    /// The step being waited for, and since when.
    waiting: Option<(Step, Instant)>,
}

impl<'a> Run<'a> {
    pub(super) fn new(api_client: &'a ApiClient, rollout: Rollout, follower: &'a mut dyn Follower) -> Self {
        Self {
            api_client,
            rollout,
            follower,
            kept: None,
            waiting: None,
        }
    }

    pub(super) async fn finish(mut self) -> anyhow::Result<()> {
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
            observe(
                &mut self.rollout.progress,
                &cluster,
                &self.rollout.manifest.version,
            );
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
        let activity = step.activity().filter(|_| !matches!(step, Step::Send(_)));
        if activity.is_some() {
            self.print_status(cluster, activity);
        }
        match &step {
            Step::Begin(id) => {
                self.try_change(cluster_info::begin(self.api_client, id).await)
                    .await
            }
            Step::Restore(id) => {
                self.try_change(cluster_info::restore(self.api_client, id).await)
                    .await
            }
            Step::Fail(id, why) => {
                self.rollout.progress.failed = Some((id.clone(), format!("{}: {why}", cluster.name(id))));
                Ok(())
            }
            Step::Send(id) => self.send(cluster, id).await,
            Step::AwaitEmpty(id)
            | Step::AwaitReturn(id)
            | Step::AwaitAnswer(id)
            | Step::AwaitManagers(id) => {
                self.wait(cluster, id, activity.map_or("", |(_, doing)| doing), &step)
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

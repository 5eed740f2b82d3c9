//! The downtime: from the stop of the old project to a healthy app, or back.

use super::Job;
use super::plan::Plan;
use crate::app::remedy::ProgramFailure;
use crate::app::report;
use crate::app::rollout::{self, Deployed};
use crate::platform::Signals;
use crate::terminal::tell;
use anyhow::{Result, anyhow, bail, ensure};
use apps::import::record;
use apps::{Check, Severity};
use client::operations::{Watch, check_done, retry};
use futures::StreamExt as _;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;
use workflows::copy::Pass;

/// The longest that an unavailable cluster keeps the old project down.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(120);
const START_TIMEOUT: Duration = Duration::from_secs(300);
const LOG_TIMEOUT: Duration = Duration::from_secs(5);

/// The steps that have begun. A step that failed or was interrupted may have had its effect.
#[derive(Default)]
struct Begun {
    stop: bool,
    /// The names of the containers to start again.
    running: BTreeSet<String>,
    /// The removal of a project on the boards, with that project's networks.
    removal: Option<Vec<Value>>,
    deployment: bool,
}

impl Job {
    pub(super) async fn switch(&self, plan: &Plan, signals: &mut Signals) -> Result<()> {
        let (mut begun, project, host) = (Begun::default(), &self.old.name, &self.engine.title);
        let Err(error) = Box::pin(self.forward(plan, &mut begun, signals)).await else {
            return Ok(());
        };
        let mut advice = plan.record.advice();
        ensure!(begun.stop, "{error:#}. {project} was not stopped. {advice}");
        tell(&format!("Going back to {project} on {host}. Please wait."));
        if begun.deployment {
            let _ = timeout(LOG_TIMEOUT, Box::pin(self.show_logs())).await;
            let removed = timeout(REMOVAL_TIMEOUT, Box::pin(self.remove_app(plan))).await;
            if let Err(failure) = removed.unwrap_or_else(|_| Err(anyhow!("timed out"))) {
                advice = format!(
                    "The new app may still run ({failure:#}): remove it with bramble app rm --forget {}",
                    self.name
                );
                ensure!(
                    self.old.board.is_none(),
                    "{error:#}. {project} is still down, as it may share volumes with the app. {advice}, and then run docker compose up --detach"
                );
            }
        }
        let started = timeout(START_TIMEOUT, Box::pin(self.revive(&begun))).await;
        let state = match started.unwrap_or_else(|_| Err(anyhow!("timed out"))) {
            Ok(()) if begun.running.is_empty() => format!("{project} is stopped on {host}, as before"),
            Ok(()) => format!("{project} runs again on {host}"),
            Err(error) => format!(
                "{project} is still down on {host} ({error:#}): start it there with docker compose up --detach, or docker start"
            ),
        };
        bail!("{error:#}. {state}. {advice}")
    }

    async fn forward(&self, plan: &Plan, begun: &mut Begun, signals: &mut Signals) -> Result<()> {
        let check = signals.guard(Box::pin(self.make_way(plan, begun))).await?;
        // A signal waits for these requests: an abandoned deployment could take effect after the app's removal.
        begun.deployment = true;
        record::remove(&self.cluster, &self.name).await?;
        let number = Box::pin(apps::apply(&self.cluster, &check)).await?;
        tell(&format!("Deployed {}. Waiting until it is healthy.", self.name));
        let deployed = Deployed { number, is_new: true };
        signals.guard(Box::pin(self.wait_until_healthy(deployed))).await
    }

    /// Stops the project, and completes the copy. Returns the check to deploy.
    async fn make_way(&self, plan: &Plan, begun: &mut Begun) -> Result<Box<Check>> {
        // The copy may have taken hours, in which another app may have taken a port.
        let is_on_boards = self.old.board.is_some();
        let mut check = Box::pin(self.check_again(plan, is_on_boards)).await?;
        begun.running = Box::pin(self.running_containers()).await?;
        begun.running.extend(plan.record.running.iter().cloned());
        tell(&format!(
            "Stopping {} on {}, and copying the rest.",
            self.old.name, self.engine.title
        ));
        begun.stop = true;
        Box::pin(self.stop_old()).await?;
        Box::pin(self.copy_data(plan, Pass::Last)).await?;
        // A systemd unit or an updater may start a container again, whose later writes would be lost.
        if let Some(name) = Box::pin(self.running_containers()).await?.first() {
            bail!("another program has started {name} again: disable that program first");
        }
        if is_on_boards {
            let networks = begun.removal.insert(self.old_networks().await?);
            Box::pin(self.remove_old(networks)).await?;
            check = Box::pin(self.check_again(plan, false)).await?;
        }
        Ok(check)
    }

    async fn wait_until_healthy(&self, deployed: Deployed) -> Result<()> {
        let (name, seconds) = (&self.name, self.options.timeout);
        let healthy = Box::pin(rollout::wait(&self.cluster, name, Some(deployed)));
        match timeout(Duration::from_secs(seconds.into()), healthy).await {
            // The advice is about a service that is about to be removed.
            Ok(waited) => waited.map_err(|error| match error.downcast::<ProgramFailure>() {
                Ok(failure) => anyhow!(failure.cause),
                Err(other) => other,
            }),
            Err(_) => {
                bail!("{name} has not become healthy in {seconds} seconds; --timeout gives it more time")
            }
        }
    }

    async fn check_again(&self, plan: &Plan, has_old_containers: bool) -> Result<Box<Check>> {
        self.ensure_app_is_new().await?;
        let mut check = plan
            .app
            .check(
                &self.cluster,
                &self.loader,
                has_old_containers.then_some(&self.old),
            )
            .await?;
        check
            .problems
            .retain(|problem| problem.severity == Severity::Error);
        ensure!(
            check.is_ready(),
            "the app can't be deployed: {}",
            report::problems(&check.problems).join(" ").trim_end_matches('.')
        );
        // A prompt could keep the project down for as long as the user is away.
        let mut unseen = apps::import::questions(&check);
        unseen.retain(|key, _| !plan.questions.contains_key(key));
        for text in unseen.values() {
            tell(&format!("danger: {text}"));
        }
        ensure!(
            unseen.is_empty() || self.options.yes,
            "the plan did not show the last lines with \"danger\". To agree to them, add --yes"
        );
        Ok(check)
    }

    /// The names of the old containers that run now. Fails if the plan no longer describes a container.
    async fn running_containers(&self) -> Result<BTreeSet<String>> {
        let mut running = BTreeSet::new();
        for container in &self.old.containers {
            let name = container.name();
            let now: Value = self.engine.api.get(&format!("/containers/{name}/json")).await?;
            ensure!(
                now["Id"] == container.details["Id"],
                "{name} was recreated since the plan, and may have another image or other mounts"
            );
            if now["State"]["Running"] == true {
                running.insert(name.to_owned());
            }
        }
        Ok(running)
    }

    /// The logs go with the services.
    async fn show_logs(&self) -> Result<()> {
        for waiting in apps::waiting(&self.cluster, &self.name).await? {
            let service = waiting.service;
            let mut lines = self
                .cluster
                .log_lines(&format!("/services/{service}/logs?stdout=1&stderr=1&tail=20"))
                .await?;
            while let Some(Ok((_, line))) = lines.next().await {
                tell(&format!(
                    "{service} | {}",
                    String::from_utf8_lossy(&line).trim_end()
                ));
            }
        }
        Ok(())
    }

    /// Removes the app but for its volumes, which belong to the import again.
    async fn remove_app(&self, plan: &Plan) -> Result<()> {
        let api = &self.cluster;
        let operation = match retry(|| apps::start_removal(api, &self.name, true, &[]), drop).await {
            Err(error) if client::is_missing(&error) => None,
            removal => Some(removal?.operation),
        };
        if let Some(id) = operation {
            let ended = Watch::new(api, id.as_str()).ended().await?;
            check_done(&ended).map_err(|not_done| anyhow!(not_done.message))?;
        }
        // The old containers may share volumes with the app's tasks.
        let label = format!("{}={}", model::STACK_LABEL, self.name);
        let filters = model::percent_encoded(&serde_json::json!({ "label": [label] }).to_string());
        while self.old.board.is_some()
            && !api
                .get::<Vec<Value>>(&format!("/containers/json?filters={filters}"))
                .await?
                .is_empty()
        {
            tokio::time::sleep(rollout::POLL_INTERVAL).await;
        }
        Ok(retry(|| record::store(api, &plan.record), drop).await?)
    }

    async fn revive(&self, begun: &Begun) -> Result<()> {
        let recreated = match &begun.removal {
            Some(networks) => Box::pin(self.recreate_old(networks)).await,
            // Docker carries on with an interrupted stop, and ignores a start meanwhile.
            None => Box::pin(self.stop_old()).await.or(Ok(())),
        };
        let started = Box::pin(self.start_old(&begun.running)).await;
        recreated.and(started)
    }
}

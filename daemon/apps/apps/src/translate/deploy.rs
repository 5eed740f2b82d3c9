//! How many tasks a service has, where and when they start, and when they start again.

use super::keys::{number, put};
use super::{Draft, Translator};
use crate::api::{items, members, text};
use crate::problem::Severity;
use crate::ready;
use model::RestartCondition;
use serde_json::{Value as Json, json};

const COMPLETED: &str = "service_completed_successfully";

impl Translator<'_> {
    pub(super) fn deployment(&mut self, draft: &mut Draft) {
        let is_job = self.mode(draft);
        self.restart(draft, is_job);
        self.dependencies(draft);
        self.placement(draft);
        resources(draft);
    }

    /// True if another service waits for the end of this one.
    fn is_awaited(&self, key: &str) -> bool {
        members(&self.project["services"])
            .any(|(_, other)| other["depends_on"][key]["condition"] == COMPLETED)
    }

    /// Returns true for a job.
    fn mode(&mut self, draft: &mut Draft) -> bool {
        let scale = draft.take("scale").as_u64();
        let replicas = draft.take("deploy.replicas").as_u64().or(scale).unwrap_or(1);
        let mode = draft.take("deploy.mode");
        let is_job = text(&mode).ends_with("-job") || self.is_awaited(&draft.key);
        draft.spec["Mode"] = match (text(&mode).trim_end_matches("-job"), is_job) {
            ("global", false) => json!({ "Global": {} }),
            ("global", true) => json!({ "GlobalJob": {} }),
            ("" | "replicated", true) => {
                json!({ "ReplicatedJob": { "MaxConcurrent": replicas, "TotalCompletions": replicas } })
            }
            (other, _) => {
                if !["", "replicated"].contains(&other) {
                    let text = format!(
                        "the mode {other} is none of replicated, global, replicated-job and global-job."
                    );
                    self.report(Severity::Error, draft, ("deploy.mode", ""), &text);
                }
                json!({ "Replicated": { "Replicas": replicas } })
            }
        };
        is_job
    }

    fn restart(&mut self, draft: &mut Draft, is_job: bool) {
        let mut keys = ["deploy.restart_policy.condition", "restart"]
            .map(|key| (key, draft.take(key)))
            .into_iter();
        let (key, restart) = keys.find(|(_, value)| !value.is_null()).unwrap_or_default();
        let (name, attempts) = text(&restart).split_once(':').unwrap_or((text(&restart), ""));
        let condition = match name {
            "on-failure" => "on-failure",
            "none" => "none",
            // A failed job would keep the services that wait for it from ever starting.
            _ if is_job => "on-failure",
            "no" | "false" => "none",
            "" | "always" | "unless-stopped" | "any" => {
                // With a delay or attempts, the file is written for Swarm, where every exit leads to a restart.
                let is_plain = name.is_empty() && draft.spec["TaskTemplate"]["RestartPolicy"].is_null();
                let condition = match is_plain {
                    // Some of the catalog's servers exit with 0 to be restarted.
                    true if self.is_of_catalog(&draft.key) => return,
                    // Compose would not start it again, not even after a power cut.
                    true => RestartCondition::OnFailure,
                    false => RestartCondition::Any,
                };
                self.wanted.restarts.insert(draft.key.clone(), condition);
                return;
            }
            other => {
                let text = format!(
                    "{other} is none of the restart conditions no, always, on-failure and unless-stopped."
                );
                return self.report(Severity::Error, draft, (key, ""), &text);
            }
        };
        put(
            &mut draft.spec,
            "TaskTemplate.RestartPolicy.Condition",
            condition.into(),
        );
        put(
            &mut draft.spec,
            "TaskTemplate.RestartPolicy.MaxAttempts",
            attempts.parse::<u64>().ok().into(),
        );
    }

    fn is_of_catalog(&self, key: &str) -> bool {
        let entry = self.source.origin.as_deref().and_then(ready::find);
        entry.is_some_and(|entry| entry.file().contains(&format!("\n  {key}:")))
    }

    /// A task counts as running once it is healthy, so one label serves all three conditions.
    fn dependencies(&mut self, draft: &mut Draft) {
        for (key, dependency) in members(&draft.take("depends_on")) {
            let other = &self.project["services"][key];
            let has_no_tasks = other.is_null() || other["scale"] == 0 || other["deploy"]["replicas"] == 0;
            let ends = other["restart"] == "no"
                && dependency["condition"] == "service_started"
                && !self.is_awaited(key);
            if ends {
                let text = format!(
                    "it does not wait for {key}, which may have ended by then. To wait for its end, use condition: {COMPLETED}."
                );
                self.report(Severity::Note, draft, ("depends_on", key), &text);
            } else if !has_no_tasks {
                draft.label("bramble.depends_on", key);
            }
        }
    }

    fn placement(&mut self, draft: &mut Draft) {
        // A constraint may depend on a variable that has no value.
        let constraints = draft.take("deploy.placement.constraints");
        let constraints = items(&constraints)
            .iter()
            .filter(|one| !text(one).is_empty())
            .cloned();
        put(
            &mut draft.spec,
            "TaskTemplate.Placement.Constraints",
            constraints.collect(),
        );
        let preferences = draft.take("deploy.placement.preferences");
        let preferences = items(&preferences)
            .iter()
            .map(|one| json!({ "Spread": { "SpreadDescriptor": one["spread"] } }));
        put(
            &mut draft.spec,
            "TaskTemplate.Placement.Preferences",
            preferences.collect(),
        );
        let architecture = match text(&draft.rest["platform"])
            .trim_start_matches("linux/")
            .split('/')
            .next()
        {
            Some("amd64" | "x86_64") => "x86_64",
            Some("arm64" | "aarch64") => "aarch64",
            _ => return,
        };
        draft.take("platform");
        let mut constraints = items(&draft.spec["TaskTemplate"]["Placement"]["Constraints"]).to_vec();
        constraints.push(format!("node.platform.arch=={architecture}").into());
        put(
            &mut draft.spec,
            "TaskTemplate.Placement.Constraints",
            constraints.into(),
        );
        if architecture == "x86_64" {
            let text = "platform keeps it off every Raspberry Pi. Remove the line if the image is also built for arm64.";
            self.report(Severity::Warning, draft, ("platform", ""), text);
        }
    }
}

fn resources(draft: &mut Draft) {
    let generic = draft.take("deploy.resources.reservations.generic_resources");
    let generic = items(&generic).iter().map(|one| &one["discrete_resource_spec"]);
    let generic =
        generic.map(|one| json!({ "DiscreteResourceSpec": { "Kind": one["kind"], "Value": one["value"] } }));
    put(
        &mut draft.spec,
        "TaskTemplate.Resources.Reservations.GenericResources",
        generic.collect(),
    );
    let limits = draft.spec["TaskTemplate"]["Resources"]["Limits"].clone();
    if let Some(quota) = draft.rest["cpu_quota"]
        .as_i64()
        .filter(|quota| *quota > 0 && limits["NanoCPUs"].is_null())
    {
        draft.take("cpu_quota");
        let period = draft
            .take("cpu_period")
            .as_i64()
            .filter(|period| *period > 0)
            .unwrap_or(100_000);
        put(
            &mut draft.spec,
            "TaskTemplate.Resources.Limits.NanoCPUs",
            (quota.saturating_mul(1_000_000_000) / period).into(),
        );
    }
    // Compose counts memory and swap together.
    if let Some(memory) = limits["MemoryBytes"].as_i64() {
        let total = number(draft.take("memswap_limit")).as_i64();
        let swap = total.map(|total| {
            if total < 0 {
                -1
            } else {
                total.saturating_sub(memory).max(0)
            }
        });
        put(
            &mut draft.spec,
            "TaskTemplate.Resources.SwapBytes",
            Json::from(swap),
        );
    }
}

//! `bramble app exec`: a command in a service's running container.

use super::check_started;
use super::process::{Process, exit_code, window_size};
use crate::platform::Signals;
use anyhow::{Context as _, bail};
use clap::Args;
use client::ApiClient;
use model::{Task, TaskState, container_id};
use serde_json::{Value, json};
use std::time::Duration;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble app exec shop web                                a shell
  bramble app exec -u www-data cloud app php occ status    a command, as another user
  bramble app exec shop db pg_dump shop >shop.sql          output to a file
  bramble app exec shop db psql shop <shop.sql             input from a file

The exit code is the command's. A sleeping app wakes up. For a stopped app, use bramble app run.";

/// The command of a user who names none.
const SHELL: [&str; 3] = ["sh", "-c", "command -v bash >/dev/null && exec bash; exec sh"];
/// A board may learn of a command's exit a moment after the end of its output.
const EXIT_POLLS: usize = 50;
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The arguments of `bramble app exec`.
#[derive(Args)]
pub struct Exec {
    #[command(flatten)]
    process: Process,
    /// The replica's number [default: the first that runs].
    #[arg(long, value_name = "NUMBER")]
    index: Option<u64>,
}

impl Exec {
    /// Returns the command's exit code.
    pub(super) async fn run(self, api: &ApiClient) -> anyhow::Result<u8> {
        let (board, container) = Box::pin(self.container(api)).await?;
        let mut request = self.process.request();
        if self.process.command.is_empty() {
            request["Cmd"] = json!(SHELL);
        }
        let id = api.create_exec(&format!("{board}{container}"), request).await?;
        let path = format!("{board}/exec/{id}");
        let start = json!({ "Tty": self.process.has_tty(), "ConsoleSize": window_size() });
        let attached = api.attach(&format!("{path}/start"), Some(start)).await?;
        let mut signals = Signals::catch()?;
        if let Some(code) = Box::pin(self.process.relay(api, &path, attached, &mut signals)).await? {
            return Ok(code);
        }
        for _ in 0..EXIT_POLLS {
            let state = api.get::<Value>(&format!("{path}/json")).await;
            if let Some(code) = exit_code(&state.context("the command's exit code is unknown")?["ExitCode"]) {
                return Ok(code);
            }
            tokio::time::sleep(EXIT_POLL_INTERVAL).await;
        }
        bail!("the connection has ended before the command, which may still be running")
    }

    /// The prefix of requests to the container's board, and the container's path.
    async fn container(&self, api: &ApiClient) -> anyhow::Result<(String, String)> {
        let Process { app, service, .. } = &self.process;
        for program in apps::programs(api, app, std::slice::from_ref(service)).await? {
            if program.service.is_none() && (self.index.is_none() || self.index == program.replica) {
                return Ok((String::new(), program.path()));
            }
            let tasks = program.tasks(api).await?;
            if let Some(Task {
                id,
                node_id: Some(node),
                ..
            }) = choose(&tasks, self.index)
            {
                return Ok((
                    format!("/bramble/nodes/{node}"),
                    format!("/containers/{}", container_id(id)),
                ));
            }
        }
        check_started(&apps::status(api, app).await?.unwrap_or_default())?;
        let replica = self
            .index
            .map(|number| format!("replica {number} of "))
            .unwrap_or_default();
        bail!(
            "{replica}{service} is not running: see why with bramble app show {app}, or use bramble app run"
        )
    }
}

/// A task that has yet to pass its health check can be entered too: the user may want to find out why.
fn choose(tasks: &[Task], index: Option<u64>) -> Option<&Task> {
    let candidates = tasks.iter().filter(|task| {
        task.is_wanted()
            && matches!(task.status.state, TaskState::Starting | TaskState::Running)
            && (index.is_none() || task.slot == index)
    });
    candidates.min_by_key(|task| (task.status.state != TaskState::Running, task.slot))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_healthy_replica_is_entered() {
        let tasks = [(4, "running"), (3, "running"), (2, "starting"), (1, "failed")].map(|(slot, state)| {
            let task = json!({ "Slot": slot, "DesiredState": "running", "Status": { "State": state } });
            serde_json::from_value::<Task>(task).unwrap()
        });
        let chosen = [None, Some(2), Some(1)].map(|index| choose(&tasks, index).and_then(|task| task.slot));
        assert_eq!(chosen, [Some(3), Some(2), None]);
    }
}

//! Types a recorded session's commands on a board.

use crate::printed::normal;
use crate::session::{Command, CommandResult, ask, gather};
use crate::shape::Shape;
use crate::tap::Tap;
use anyhow::{Context, Result};
use lab::{Board, docker_releases};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::process::Stdio;
use std::time::Duration;
use tempfile::TempDir;

/// The version that the recorded engine spoke: the docker command asks as it asked then.
const SPOKEN: &str = "1.41";
/// For a command that was ended when it was recorded, and for any other.
const LIMITS: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(60));
/// Longer than a cluster of the session exists.
const WHOLE_PAST: &str = "1h";
/// For the cluster to come to rest before it is looked at.
const REST: Duration = Duration::from_secs(12);

/// Runs commands on a board and records their requests.
pub struct Replay<'a> {
    board: &'a Board,
    tap: Tap,
    dir: TempDir,
    node: String,
}

impl<'a> Replay<'a> {
    /// On `board`, with these files in the folder that commands are typed in.
    ///
    /// # Errors
    /// If there is no place for them.
    pub fn new(board: &'a Board, files: &[(&str, &str)]) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        for (name, text) in files {
            fs::write(dir.path().join(name), text)?;
        }
        fs::create_dir(dir.path().join("config"))?;
        let tap = Tap::start(&dir.path().join("docker.sock"), &board.socket())?;
        Ok(Self {
            board,
            tap,
            dir,
            node: String::new(),
        })
    }

    /// Runs one command: its requests and its output.
    ///
    /// # Errors
    /// If it can't be run.
    pub fn type_in(&mut self, command: &Command) -> Result<Command> {
        if command.args.iter().any(|arg| arg == "{node}") {
            let info = self.board.api("GET", "/info", None)?.json()?;
            info["Swarm"]["NodeID"]
                .as_str()
                .context("there is no node ID in the answer")?
                .clone_into(&mut self.node);
        }
        if command.looks() {
            // It was looked at after a while when this was recorded. What never rests is compared as it is.
            let _ = lab::wait_for("rest", REST, || Ok(at_rest(self.board)?.then_some(())));
        }
        let said = self.run(command)?;
        let heard = self.tap.heard()?;
        let asked = heard.into_iter().filter_map(|(request, answer)| {
            let answer = answer?;
            let shape = if answer.json { shape(&answer.body) } else { None };
            Some((ask(&request.method, &request.path), answer.status, shape))
        });
        Ok(Command {
            said: Some(said),
            asked: gather(asked),
            ..command.clone()
        })
    }

    fn run(&self, command: &Command) -> Result<CommandResult> {
        let ends = command.said.as_ref().is_some_and(|said| said.code == 124);
        let input = self.dir.path().join("stdin");
        fs::write(&input, command.stdin.as_deref().unwrap_or_default())?;
        let limit = lab::patience(if ends { LIMITS.0 } else { LIMITS.1 });
        let output = std::process::Command::new("timeout")
            .args(["--kill-after=2", &limit.as_secs().to_string()])
            .arg(docker_releases::recorded()?)
            .args(words(&command.args, &self.node))
            .current_dir(self.dir.path())
            .env_remove("DOCKER_CONTEXT")
            .env("DOCKER_HOST", self.tap.host())
            .env("DOCKER_CONFIG", self.dir.path().join("config"))
            .env("DOCKER_API_VERSION", SPOKEN)
            .stdin(Stdio::from(File::open(input)?))
            .output()
            .with_context(|| format!("cannot run {}", command.typed()))?;
        if output.status.code() == Some(124) && !ends {
            return Err(lab::Timeout::error(format!(
                "{}: not within {limit:?}",
                command.typed()
            )));
        }
        let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
        text.push_str(&String::from_utf8_lossy(&output.stderr));
        Ok(CommandResult {
            code: output.status.code().unwrap_or(-1),
            lines: normal(&text),
        })
    }
}

/// The words to type. The last minutes, which the recorded engine was asked for, may be over where a machine is busy: then the whole past
/// of the cluster has the same events.
fn words<'a>(args: &'a [String], node: &'a str) -> Vec<&'a str> {
    let before = std::iter::once("").chain(args.iter().map(String::as_str));
    let word = |(before, arg): (&str, &'a String)| match (before, arg.as_str()) {
        (_, "{node}") => node,
        ("--since", _) => WHOLE_PAST,
        (_, word) => word,
    };
    before.zip(args).map(word).collect()
}

/// JSON, or lines of it.
fn shape(body: &[u8]) -> Option<Shape> {
    if let Ok(value) = serde_json::from_slice::<Value>(body) {
        return Some(Shape::of(&value));
    }
    let lines: Vec<Value> = serde_json::Deserializer::from_slice(body)
        .into_iter()
        .map_while(Result::ok)
        .collect();
    (!lines.is_empty()).then(|| Shape::of(&Value::Array(lines)))
}

/// True if no task and no update is on its way, or none can get on.
fn at_rest(board: &Board) -> Result<bool> {
    let tasks = board.api("GET", "/tasks", None)?;
    let services = board.api("GET", "/services", None)?;
    if tasks.status != 200 || services.status != 200 {
        return Ok(true);
    }
    let (tasks, services) = (tasks.json()?, services.json()?);
    let state = |task: &Value| task["Status"]["State"].as_str().unwrap_or_default().to_owned();
    let stuck = |task: &Value| state(task) == "pending" && task["Status"]["Err"].is_string();
    let rests = |task: &Value| match task["DesiredState"].as_str() {
        Some("running") => state(task) == "running" || stuck(task),
        // An update's new task that has no board waits beside the old one.
        Some("ready") => stuck(task) && task["BrambleOrigin"]["Handover"].is_object(),
        // The task reaper could delete a "remove" task between two requests of one command.
        Some("accepted" | "remove") => false,
        _ => matches!(
            state(task).as_str(),
            "complete" | "shutdown" | "failed" | "rejected" | "orphaned"
        ),
    };
    let tasks = tasks.as_array().context("the answer is no list of tasks")?;
    let services = services.as_array().context("the answer is no list of services")?;
    let nodes = board.api("GET", "/nodes", None)?.json()?;
    let nodes = nodes.as_array().context("the answer is no list of nodes")?;
    let moving = services.iter().any(|service| {
        matches!(
            service["UpdateStatus"]["State"].as_str(),
            Some("updating" | "rollback_started")
        )
    });
    Ok(is_reconciled(services, nodes, tasks)
        && tasks.iter().all(rests)
        && (!moving || tasks.iter().any(stuck)))
}

/// False between a scaling or a drain and the orchestrator's reaction, when all tasks still seem to rest.
fn is_reconciled(services: &[Value], nodes: &[Value], tasks: &[Value]) -> bool {
    let has_its_slots = |service: &Value| {
        let own = tasks.iter().filter(|task| task["ServiceID"] == service["ID"]);
        let slots: BTreeSet<u64> = own.filter_map(|task| task["Slot"].as_u64()).collect();
        let replicas = service["Spec"]["Mode"]["Replicated"]["Replicas"].as_u64();
        replicas.is_none_or(|replicas| replicas == slots.len() as u64)
    };
    let awaits_drain = |node: &Value| {
        let stays = |task: &Value| task["NodeID"] == node["ID"] && task["DesiredState"] == "running";
        node["Spec"]["Availability"] == "drain" && tasks.iter().any(stays)
    };
    services.iter().all(has_its_slots) && !nodes.iter().any(awaits_drain)
}

#[cfg(test)]
mod tests {
    use super::words;

    #[test]
    fn the_past_is_as_long_as_the_session_however_slow_that_is() {
        let args = ["events", "--since", "1m", "--until", "0s", "{node}"].map(str::to_owned);
        assert_eq!(
            words(&args, "n1"),
            ["events", "--since", "1h", "--until", "0s", "n1"]
        );
    }
}

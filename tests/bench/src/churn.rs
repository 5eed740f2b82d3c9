//! The memory of a board on which thousands of services come and go.

use anyhow::{Context as _, Result};
use lab::{Lab, Stopwatch};
use serde_json::{Value, json};

use crate::TIMEOUT;
use crate::measure::{post, private_memory, spec};

/// Services that run at the same time.
const BATCH: usize = 20;
/// Services between two readings.
const STEP: usize = 500;

/// Each service has a name, an app and a route of its own, and one task that writes a line to its log.
pub fn all(lab: &Lab, services: usize, mut tell: impl FnMut(&str, String)) -> Result<()> {
    let (board, since) = (lab.board(1), Stopwatch::now());
    tell("private memory, fresh", private_memory(lab, board)?);

    for first in (0..services).step_by(BATCH) {
        let end = services.min(first + BATCH);
        let names: Vec<String> = (first..end).map(|number| format!("s{number}")).collect();
        for name in &names {
            let mut service = spec(name, 1, "nginx:1.10", &Value::Null);
            service["Labels"] =
                json!({ "com.docker.stack.namespace": name, "bramble.route": format!("{name}.local") });
            service["TaskTemplate"]["ContainerSpec"]["Command"] =
                json!(["sh", "-c", "echo up; exec sleep 1000"]);
            post(lab, "/services/create", &service)?;
        }
        wait_for_tasks(lab, names.len())?;

        for name in &names {
            board.api("DELETE", &format!("/services/{name}"), None)?.ok()?;
        }
        wait_for_tasks(lab, 0)?;

        if end.is_multiple_of(STEP) || end == services {
            tell(&format!("after {end} services"), private_memory(lab, board)?);
        }
    }
    tell("all of it", format!("{:.0} s", since.seconds()));
    Ok(())
}

/// Waits until there are so many tasks, and all of them run.
fn wait_for_tasks(lab: &Lab, count: usize) -> Result<()> {
    lab.wait_for(&format!("{count} tasks"), TIMEOUT, || {
        let tasks = lab.board(1).api("GET", "/tasks", None)?.ok()?.json()?;
        let tasks = tasks.as_array().context("the answer is no list")?;
        let all_run = tasks.iter().all(|task| task["Status"]["State"] == "running");
        Ok((all_run && tasks.len() == count).then_some(()))
    })
}

//! Asking a cluster with the real docker command, and waiting for what it does by itself.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use crate::{Board, CommandOutput, Lab, Stopwatch, pause};

/// For what a cluster does by itself. Generous: a machine may be busy, and no test asserts times.
pub const TIMEOUT: Duration = Duration::from_secs(90);
/// Options that give a web server at port 80 a health check. Without the check, a task may get connections before it listens.
pub const HEALTH_CHECK: &str =
    "--health-cmd wget${IFS}-qO-${IFS}127.0.0.1 --health-start-period 30s --health-start-interval 200ms";
/// Between two signs of life of a board, and a little more.
const SIGNS_OF_LIFE: Duration = Duration::from_millis(500);

/// Has the cluster take a board for down after 6 seconds without heartbeats instead of 15, for tests that wait for that. No witness is asked then.
///
/// # Errors
/// If the cluster does not take the setting.
pub fn notice_soon(board: &Board) -> Result<()> {
    docker(board, "swarm update --dispatcher-heartbeat 2s")?;
    // It counts from a board's next sign of life on. Whoever cuts a board off before that only waits longer.
    let since = Stopwatch::now();
    while since.elapsed() < SIGNS_OF_LIFE {
        pause();
    }
    Ok(())
}

/// A command's words.
pub fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// The words of a command whose last one may have spaces, as a script has.
pub fn words_with<'a>(line: &'a str, last: &'a str) -> Vec<&'a str> {
    line.split_whitespace().chain([last]).collect()
}

/// The docker command on a board: its output.
///
/// # Errors
/// If it ends with another code than 0.
pub fn docker(board: &Board, line: &str) -> Result<String> {
    board.docker(&words(line)).ok()
}

/// Lines of a shell whose docker command is the board's: their output.
///
/// # Errors
/// If the last one fails.
pub fn script(board: &Board, lines: &str) -> Result<String> {
    let lines = format!("export DOCKER_HOST={}; {lines}", board.docker_host());
    board.sh(&["sh", "-c", &lines]).ok()
}

/// The bramble command on a board.
pub fn bramble(board: &Board, words: &[&str]) -> CommandOutput {
    let program = board.daemon();
    board.sh(&[&[&*program.to_string_lossy()], words].concat())
}

/// The docker command on a board, again while the cluster has no leader, which a slow machine's may lose for a moment.
///
/// # Errors
/// If it fails otherwise, or there is none in time.
pub fn insist(lab: &Lab, board: &Board, words: &[&str]) -> Result<String> {
    let mut again = false;
    lab.wait_for(&words.join(" "), TIMEOUT, || match board.docker(words).ok() {
        Err(error) if error.to_string().contains("not have a leader") => {
            again = true;
            Err(error)
        }
        // A request without an answer may have had its effect all the same.
        Err(error) if again && error.to_string().contains("exist") => Ok(Some(Ok(String::new()))),
        ended => Ok(Some(ended)),
    })?
}

/// The docker command on a board, which must fail: what it says.
///
/// # Errors
/// If it succeeds.
pub fn refused(board: &Board, line: &str) -> Result<String> {
    board.docker(&words(line)).fails()
}

/// A service's tasks, from the API.
///
/// # Errors
/// If they can't be listed.
pub fn tasks(board: &Board, service: &str) -> Result<Vec<Value>> {
    let filters = format!("%7B%22service%22%3A%5B%22{service}%22%5D%7D");
    let answer = board
        .api("GET", &format!("/v1.41/tasks?filters={filters}"), None)?
        .ok()?
        .json()?;
    Ok(answer.as_array().context("tasks are a list")?.clone())
}

/// Those of a service's tasks that run and should.
///
/// # Errors
/// If they can't be listed.
pub fn running(board: &Board, service: &str) -> Result<Vec<Value>> {
    let all = tasks(board, service)?;
    Ok(all
        .into_iter()
        .filter(|task| task["Status"]["State"] == "running" && task["DesiredState"] == "running")
        .collect())
}

/// Waits until exactly so many tasks of a service run; their list.
///
/// # Errors
/// If that does not happen in time.
pub fn settled(lab: &Lab, board: &Board, service: &str, count: usize) -> Result<Vec<Value>> {
    lab.wait_for(&format!("{count} running tasks of {service}"), TIMEOUT, || {
        // A board that has just lost its leader answers with an error for a moment.
        let Ok(found) = running(board, service) else {
            return Ok(None);
        };
        Ok(Some(found).filter(|found| found.len() == count))
    })
}

/// Waits until a command's output on a board satisfies `fits`; the output.
///
/// # Errors
/// If that does not happen in time.
pub fn until(lab: &Lab, board: &Board, line: &str, fits: impl Fn(&str) -> bool) -> Result<String> {
    lab.wait_for(line, TIMEOUT, || {
        let said = docker(board, line)?;
        ensure!(fits(&said), "{said}");
        Ok(Some(said))
    })
}

/// Waits until nginx of this version answers at port 80 of a board. Until then the board's own page is there.
///
/// # Errors
/// If that does not happen in time.
pub fn nginx_answers(lab: &Lab, board: &Board, version: &str) -> Result<()> {
    let expected = format!("nginx {version}");
    lab.wait_for(
        &format!("{expected} at port 80 of {}", board.name()),
        TIMEOUT,
        || {
            let page = lab.get((board.address(), 80).into(), "/")?;
            Ok(page.body.contains(&expected).then_some(()))
        },
    )
}

/// The board (1-based) whose node leads.
///
/// # Errors
/// If none does in time.
pub fn leader(lab: &Lab, ask: &Board) -> Result<usize> {
    let said = until(
        lab,
        ask,
        "node ls --format {{.Hostname}}={{.ManagerStatus}}",
        |said| said.contains("=Leader"),
    )?;
    let line = said
        .lines()
        .find(|line| line.ends_with("=Leader"))
        .context("no node leads")?;
    let name = line.trim_end_matches("=Leader");
    name.rsplit('-')
        .next()
        .and_then(|number| number.parse().ok())
        .with_context(|| format!("board of {name}"))
}

/// Of two boards (1-based) the one that manages, and the other one: of two boards a cluster has one manager.
pub fn manager_and_worker(lab: &Lab) -> (usize, usize) {
    // A worker answers too, unless it joined with a token.
    let managers = "node ls --filter role=manager --format {{.Hostname}}";
    let said = docker(lab.board(1), managers).or_else(|_| docker(lab.board(2), managers));
    match said.is_ok_and(|said| said.trim() == lab.board(2).name()) {
        true => (2, 1),
        false => (1, 2),
    }
}

/// Fails with `what` and the text if it is not in there.
///
/// # Errors
/// If it is not in there.
pub fn contains(text: &str, part: &str) -> Result<()> {
    if !text.contains(part) {
        bail!("\"{part}\" is missing in:\n{text}");
    }
    Ok(())
}

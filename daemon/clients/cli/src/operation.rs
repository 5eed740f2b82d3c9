//! `bramble operation`, and the way in which other commands start an operation and follow it.

use crate::terminal::{ago, show_progress, size};
use anyhow::bail;
use clap::Subcommand;
use client::ApiClient;
use model::api;
use model::{Operation, OperationId, OperationSpec, OperationState, Timestamp};
use std::io::IsTerminal as _;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble operation ls             list running and recent operations
  bramble operation follow 4fq     show an operation's progress until it ends; an ID prefix is enough
  bramble operation cancel 4fq     cancel an operation and roll it back

The managers run operations, so an operation continues when the command that started it exits.";

/// How often an operation is polled.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long to retry while the cluster is unavailable, as during an election or a restart of this board's daemon.
const TIMEOUT: Duration = Duration::from_secs(90);
/// Characters of an id in a list.
const SHORT_ID: usize = 12;

/// Subcommands of `bramble operation`.
#[derive(Subcommand)]
pub enum Command {
    /// List operations.
    #[command(visible_alias = "list", after_help = EXAMPLES)]
    Ls {
        /// Only show the ids.
        #[arg(short, long)]
        quiet: bool,
    },
    /// Show an operation's progress until it ends. Fails if the operation does.
    #[command(after_help = EXAMPLES)]
    Follow {
        /// The operation's id.
        #[arg(value_parser = id)]
        id: String,
    },
    /// Cancel a running operation and roll it back.
    #[command(after_help = EXAMPLES)]
    Cancel {
        /// The operation's id.
        #[arg(value_parser = id)]
        id: String,
    },
}

fn id(text: &str) -> Result<String, String> {
    let is_id = !text.is_empty() && text.chars().all(|letter| letter.is_ascii_alphanumeric());
    is_id
        .then(|| text.to_owned())
        .ok_or_else(|| "see bramble operation ls for ids".to_owned())
}

pub(crate) async fn run(command: Command, api_client: &ApiClient) -> anyhow::Result<()> {
    let ended = match command {
        Command::Ls { quiet } => {
            let all = api_client.call(api::operations()).await?;
            print!("{}", table(all, quiet, Timestamp::now()));
            return Ok(());
        }
        Command::Follow { id } => succeeded(follow(api_client, &id).await?)?,
        Command::Cancel { id } => {
            cancel(api_client, &id).await?;
            follow(api_client, &id).await?
        }
    };
    println!("{}: {}", ended.title, ended.status.state);
    Ok(())
}

/// Starts an operation and follows it to its end. Ctrl-C cancels it.
///
/// # Errors
/// If it is refused, fails or is cancelled.
pub(crate) async fn carry_out(api_client: &ApiClient, spec: &OperationSpec) -> anyhow::Result<Operation> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let id = OperationId::generate(&mut rand::rng());
    api_client.call(api::start_operation(id.as_str(), spec)).await?;
    let following = follow(api_client, id.as_str());
    tokio::pin!(following);
    tokio::select! {
        ended = &mut following => return succeeded(ended?),
        _ = interrupt.recv() => {}
    }
    show_progress("");
    match cancel(api_client, id.as_str()).await {
        Ok(()) => eprintln!("cancelling; press Ctrl-C again to exit and let the managers finish"),
        Err(error) => eprintln!("{error:#}"),
    }
    tokio::select! {
        ended = following => succeeded(ended?),
        _ = interrupt.recv() => Err(Cancelled(format!("interrupted: see bramble operation follow {id}")).into()),
    }
}

/// Follows an operation that this command has not started.
///
/// # Errors
/// If it fails or is cancelled.
pub(crate) async fn follow_to_success(api_client: &ApiClient, id: &OperationId) -> anyhow::Result<Operation> {
    succeeded(follow(api_client, id.as_str()).await?)
}

async fn cancel(api_client: &ApiClient, id: &str) -> anyhow::Result<()> {
    Ok(api_client.call(api::cancel_operation(id)).await?)
}

/// The error of an operation that a user has ended.
#[derive(Debug)]
pub(crate) struct Cancelled(String);

impl std::fmt::Display for Cancelled {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(&self.0)
    }
}

impl std::error::Error for Cancelled {}

fn succeeded(operation: Operation) -> anyhow::Result<Operation> {
    let (title, status) = (&operation.title, &operation.status);
    match (status.state, &status.error) {
        (OperationState::Done, _) => Ok(operation),
        (_, Some(error)) => bail!("{title} failed: {error}"),
        (_, None) => Err(Cancelled(format!("{title} was cancelled")).into()),
    }
}

/// Shows an operation's progress and notes, and returns it once it has ended.
async fn follow(api_client: &ApiClient, id: &str) -> anyhow::Result<Operation> {
    let mut answered = Instant::now();
    let (mut notes_shown, mut stage_shown) = (0, String::new());
    loop {
        let operation: Operation = match api_client.call(api::operation(id)).await {
            Ok(operation) => operation,
            Err(error) if error.status() < 500 => return Err(error.into()),
            Err(error) if answered.elapsed() > TIMEOUT => {
                return Err(anyhow::Error::new(error).context(format!(
                    "the operation resumes when the cluster is available: see bramble operation follow {id}"
                )));
            }
            Err(_) => {
                show_progress("waiting for the cluster to answer");
                sleep(CHECK_INTERVAL).await;
                continue;
            }
        };
        answered = Instant::now();
        show_progress("");
        for note in operation.status.notes.iter().skip(notes_shown) {
            println!("{note}");
        }
        notes_shown = operation.status.notes.len();
        if operation.status.state.has_ended() {
            return Ok(operation);
        }
        show_progress(&format!("{}: {}", operation.title, progress(&operation)));
        if !std::io::stderr().is_terminal() && stage(&operation) != stage_shown {
            stage_shown = stage(&operation);
            eprintln!("{}: {stage_shown}", operation.title);
        }
        sleep(CHECK_INTERVAL).await;
    }
}

/// The phase of a running operation, else its state.
fn stage(operation: &Operation) -> String {
    match operation.status.state {
        OperationState::Running => operation.status.phase.to_string(),
        state => state.to_string(),
    }
}

/// The stage with its details: `copying (db: 40 % of 2 GB)`.
fn progress(operation: &Operation) -> String {
    let of_step = operation
        .progress
        .as_ref()
        .map(|progress| match progress.percent() {
            Some(percent) => format!("{}: {percent} % of {}", progress.message, size(progress.total)),
            None => progress.message.clone(),
        });
    match operation
        .status
        .error
        .clone()
        .or(of_step)
        .filter(|detail| !detail.is_empty())
    {
        Some(detail) => format!("{} ({detail})", stage(operation)),
        None => stage(operation),
    }
}

fn table(all: Vec<Operation>, quiet: bool, now: Timestamp) -> String {
    if quiet {
        return all
            .iter()
            .map(|operation| format!("{}\n", operation.id))
            .collect();
    }
    let width = all.iter().map(|operation| operation.title.chars().count()).max();
    let width = width.unwrap_or_default().max("OPERATION".len());
    let row = |id: &str, started: &str, title: &str, state: &str| {
        format!("{id:SHORT_ID$.SHORT_ID$}   {started:11}   {title:width$}   {state}\n")
    };
    let rows = all.iter().map(|operation| {
        let started = ago(operation.meta.created_at, now);
        row(
            operation.id.as_str(),
            &started,
            &operation.title,
            &progress(operation),
        )
    });
    std::iter::once(row("ID", "STARTED", "OPERATION", "STATE"))
        .chain(rows)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Move, Phase, Progress};

    #[test]
    fn the_list_shows_progress_and_errors() {
        let at = |minutes: i64| Timestamp::from_second(minutes * 60).unwrap();
        let new = |id: &str, minutes| {
            let (spec, title) = (
                OperationSpec::Move(Move::default()),
                "move db from a to b".to_owned(),
            );
            Operation::new(id.repeat(25).into(), spec, title, at(minutes))
        };
        let (mut failed, mut copying) = (new("f", 0), new("c", 178));
        (failed.status.state, failed.status.error) =
            (OperationState::Failed, Some("b has no room".to_owned()));
        copying.status.phase = Phase::Copying;
        copying.progress = Some(Progress {
            current: 2_000_000,
            total: 8_000_000,
            ..Progress::message("db")
        });
        let expected = "\
ID             STARTED       OPERATION             STATE
ffffffffffff   3 h ago       move db from a to b   failed (b has no room)
cccccccccccc   2 min ago     move db from a to b   copying (db: 25 % of 8 MB)
";
        assert_eq!(table(vec![failed, copying], false, at(180)), expected);
    }
}

//! `bramble operation`, and the way in which other commands start an operation and follow it.

use crate::terminal::{ago, show_progress, size};
use crate::{Noun, Output, print_json};
use clap::Subcommand;
use client::ApiClient;
use client::operations::{NotDone, Polled, Watch, check_done, retry};
use management::api;
use management::{Operation, OperationSpec, OperationState};
use model::errdefs::Error;
use model::{OperationId, Timestamp};
use std::io::IsTerminal as _;

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble operation ls             list running and recent operations
  bramble operation follow 4fq     show an operation's progress until it ends; an ID prefix is enough
  bramble operation cancel 4fq     cancel an operation and roll it back

The managers run operations, so an operation continues when the command that started it exits.
A command that follows an operation exits with 0 if the operation is done, 1 if it has failed, 3 if it is
incomplete, and 4 if it was cancelled.";

/// Characters of an id in a list.
const SHORT_ID: usize = 12;

/// Subcommands of `bramble operation`.
#[derive(Subcommand)]
pub enum Command {
    /// List operations.
    #[command(alias = "list", after_help = EXAMPLES)]
    Ls {
        /// Only show the ids.
        #[arg(short, long, conflicts_with = "json")]
        quiet: bool,
        #[command(flatten)]
        output: Output,
    },
    /// Follow an operation's progress until it ends. The exit code tells how it ended.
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

pub(crate) async fn run(noun: Noun<Command>) -> anyhow::Result<()> {
    let (command, socket) = noun.resolve(|output| Command::Ls { quiet: false, output })?;
    let api_client = &socket.client()?;
    let ended = match command {
        Command::Ls { quiet, output } => {
            let all = api_client.call(api::operations()).await?;
            if output.json {
                return print_json(&all);
            }
            print!("{}", table(all, quiet, Timestamp::now()));
            return Ok(());
        }
        Command::Follow { id } => succeeded(follow(api_client, &id).await?)?,
        Command::Cancel { id } => {
            check_reachable(api_client).await?;
            cancel(api_client, &id).await?;
            follow(api_client, &id).await?
        }
    };
    println!("{}: {}", ended.title, ended.status.reported_state());
    Ok(())
}

/// Starts an operation and follows it to its end. Ctrl-C cancels it.
///
/// # Errors
/// If it is refused, or does not end as done.
pub(crate) async fn carry_out(api_client: &ApiClient, spec: &OperationSpec) -> anyhow::Result<Operation> {
    carry_out_until(api_client, spec, |_| false).await
}

/// The same, but only until the operation has reached a point, after which the board that is asked will not answer.
pub(crate) async fn carry_out_until(
    api_client: &ApiClient,
    spec: &OperationSpec,
    is_reached: fn(&Operation) -> bool,
) -> anyhow::Result<Operation> {
    carry_out_by(api_client, &|id| api::start_operation(id, spec), is_reached).await
}

/// The same for an operation that another request starts. `start` gets the operation's ID.
pub(crate) async fn carry_out_by(
    api_client: &ApiClient,
    start: &(dyn Fn(&str) -> api::Call<()> + Sync),
    is_reached: fn(&Operation) -> bool,
) -> anyhow::Result<Operation> {
    check_reachable(api_client).await?;
    let mut interrupt = crate::platform::interrupts()?;
    let id = OperationId::generate(&mut rand::rng());
    let id = id.as_str();
    let mut following =
        Box::pin(async { anyhow::Ok(*Follower::new(api_client, id).until(is_reached).await?) });
    let running = Box::pin(async {
        patiently(|| api_client.call(start(id))).await?;
        following.as_mut().await
    });
    tokio::select! {
        ended = running => return succeeded(ended?),
        _ = interrupt.recv() => {}
    }
    show_progress("");
    eprintln!("cancelling; press Ctrl-C again to exit and let the managers finish");
    let interrupted = || {
        anyhow::Error::new(NotDone {
            state: OperationState::Cancelled,
            message: "interrupted: see bramble operation ls".to_owned(),
        })
    };
    let cancelling = Box::pin(async {
        match cancel(api_client, id).await {
            Ok(()) => {}
            // No leader has taken the request to start it.
            Err(error) if client::is_missing(&error) => return Err(interrupted()),
            Err(error) => eprintln!("{error}"),
        }
        following.await
    });
    tokio::select! {
        ended = cancelling => succeeded(ended?),
        _ = interrupt.recv() => Err(interrupted()),
    }
}

/// Follows an operation that has been started.
///
/// # Errors
/// If it does not end as done.
pub(crate) async fn follow_to_success(api_client: &ApiClient, id: &OperationId) -> anyhow::Result<Operation> {
    succeeded(follow(api_client, id.as_str()).await?)
}

/// A wrong socket must fail at once, rather than count as an outage.
async fn check_reachable(api_client: &ApiClient) -> Result<(), Error> {
    api_client.ask(http::Method::GET, "/_ping", None).await.map(drop)
}

/// Repeats an idempotent request while the cluster is unavailable, and tells the user.
pub(crate) async fn patiently<T, F: Future<Output = Result<T, Error>>>(
    request: impl FnMut() -> F,
) -> Result<T, Error> {
    let mut line = StatusLine::default();
    let answer = retry(request, |error| line.show_outage(&error)).await;
    show_progress("");
    answer
}

async fn cancel(api_client: &ApiClient, id: &str) -> Result<(), Error> {
    patiently(|| api_client.call(api::cancel_operation(id))).await
}

/// The ending that a command's error stands for.
pub(crate) fn ending(error: &anyhow::Error) -> OperationState {
    let not_done = error.downcast_ref::<NotDone>();
    not_done.map_or(OperationState::Failed, |not_done| not_done.state)
}

/// The exit code of a command with this error. The code 2 is for wrong arguments.
pub fn exit_code(error: &anyhow::Error) -> u8 {
    match ending(error) {
        OperationState::Incomplete => 3,
        OperationState::Cancelled => 4,
        _ => 1,
    }
}

fn succeeded(operation: Operation) -> anyhow::Result<Operation> {
    if operation.status.state.has_ended() {
        check_done(&operation)?;
    }
    Ok(operation)
}

/// Progress on standard error. A terminal shows the details in one line, and a log gets a line for each new summary.
#[derive(Default)]
struct StatusLine {
    logged: String,
}

impl StatusLine {
    fn show(&mut self, summary: &str, details: &str) {
        show_progress(details);
        if !std::io::stderr().is_terminal() && self.logged != summary {
            eprintln!("{summary}");
            summary.clone_into(&mut self.logged);
        }
    }

    fn show_outage(&mut self, error: &Error) {
        let summary = "waiting for the cluster to answer";
        self.show(summary, &format!("{summary} ({error})"));
    }
}

/// Shows an operation's progress and notes, and returns it once it has ended.
async fn follow(api_client: &ApiClient, id: &str) -> anyhow::Result<Operation> {
    Ok(*Follower::new(api_client, id).until(|_| false).await?)
}

/// Shows an operation's progress, and each of its notes once.
pub(crate) struct Follower {
    watch: Watch,
    line: StatusLine,
    notes_shown: usize,
}

impl Follower {
    pub(crate) fn new(api_client: &ApiClient, id: &str) -> Self {
        Self {
            watch: Watch::new(api_client, id),
            line: StatusLine::default(),
            notes_shown: 0,
        }
    }

    /// Returns the operation once it has ended, or `is_reached` holds.
    pub(crate) async fn until(
        &mut self,
        is_reached: fn(&Operation) -> bool,
    ) -> Result<Box<Operation>, Error> {
        loop {
            let operation = match self.watch.poll().await? {
                Polled::Current(operation) => operation,
                Polled::Outage(error) => {
                    self.line.show_outage(&error);
                    continue;
                }
            };
            show_progress("");
            for note in operation.status.notes.iter().skip(self.notes_shown) {
                println!("{note}");
            }
            self.notes_shown = operation.status.notes.len();
            if operation.status.state.has_ended() || is_reached(&operation) {
                return Ok(operation);
            }
            let title = &operation.title;
            self.line.show(
                &format!("{title}: {}", stage(&operation)),
                &format!("{title}: {}", progress(&operation)),
            );
        }
    }
}

/// The phase of a running operation or the reason why it waits, else its state.
fn stage(operation: &Operation) -> String {
    let status = &operation.status;
    match (status.reported_state(), &status.waiting) {
        (OperationState::Running, Some(waiting)) => waiting.message.clone(),
        (OperationState::Running, None) => status.phase.to_string(),
        (state, _) => state.to_string(),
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
        .filter(|detail| !detail.is_empty() && *detail != stage(operation))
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
    use management::{Move, Phase, Progress, Waiting};

    fn check() -> Operation {
        Operation::new(
            "a".into(),
            OperationSpec::CheckBackups,
            "check".to_owned(),
            Timestamp::UNIX_EPOCH,
        )
    }

    #[test]
    fn the_exit_code_and_the_list_tell_the_ending() {
        for (state, error, code, shown) in [
            (OperationState::Done, None, 0, "done"),
            (OperationState::Failed, Some("why"), 1, "failed (why)"),
            (OperationState::Incomplete, Some("why"), 3, "incomplete (why)"),
            (OperationState::Done, Some("why"), 3, "incomplete (why)"),
            (OperationState::Cancelled, None, 4, "cancelled"),
        ] {
            let mut operation = check();
            (operation.status.state, operation.status.error) = (state, error.map(str::to_owned));
            assert_eq!(progress(&operation), shown);
            let failure = succeeded(operation).err();
            assert_eq!(failure.map_or(0, |error| exit_code(&error.context("more"))), code);
        }
    }

    #[test]
    fn a_waiting_operation_shows_its_reason_once() {
        let (mut operation, reason) = (check(), "waiting for b, which does not answer");
        operation.status.waiting = Some(Waiting {
            operation: None,
            message: reason.to_owned(),
        });
        operation.progress = Some(Progress::message(reason));
        assert_eq!(progress(&operation), reason);
    }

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

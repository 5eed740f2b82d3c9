//! `bramble doctor`: tries a cluster, says what to mend, and writes a report.
//!
//! ```text
//!  boards   each board measures its hardware, clock, paths and registry ──→ verdicts ──┐
//!  service  a task on each board, with a volume and a network; then cleanup ───────────┴─→ findings ──→ screen, report
//! ```

mod boards;
mod cleanup;
mod findings;
mod outside;
mod report;
mod service;
mod task;
mod verdicts;

pub(crate) use task::run as run_task;

use crate::platform::Signals;
use crate::terminal::show_progress;
use crate::{Output, Socket, print_json};
use anyhow::{Context as _, bail, ensure};
use boards::Board;
use clap::Args;
use client::ApiClient;
use findings::{Finding, Findings, Level};
use model::Timestamp;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;
use tokio::time::{Instant, timeout};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble doctor                                    try everything, and write bramble-doctor.txt
  bramble doctor --image registry.lan:5000/app:1    try the way to your own registry
  bramble doctor --offline                          ask no server on the internet

Each board keeps its cores busy for 5 seconds, writes 17 MB to its card, and runs a small service.
Your services keep running. The doctor removes what it has created, also after Ctrl-C.
The exit code is 1 if it finds a problem.";

/// The options of `bramble doctor`.
#[derive(Args)]
pub struct Doctor {
    /// Image whose registry each board asks; nothing is pulled.
    #[arg(long, value_name = "NAME", default_value = "busybox")]
    image: String,
    /// Ask no registry, and no other server on the internet.
    #[arg(long, conflicts_with = "image")]
    offline: bool,
    /// File for the report.
    #[arg(long, value_name = "FILE", default_value = "bramble-doctor.txt")]
    report: PathBuf,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    socket: Socket,
}

/// A run that shows its progress, and that a signal interrupts.
struct Run {
    api_client: ApiClient,
    findings: Findings,
    signals: Signals,
}

type Work<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// Shows a step and its seconds while `work` runs.
async fn with_progress<T>(what: &str, mut work: Work<'_, T>) -> T {
    let began = Instant::now();
    loop {
        show_progress(&format!("{what} … {} s", began.elapsed().as_secs()));
        if let Ok(done) = timeout(Duration::from_secs(1), &mut work).await {
            show_progress("");
            return done;
        }
    }
}

/// A step that a signal interrupts, also one that has come before. Returns none then.
async fn step<T>(signals: &mut Signals, what: &str, work: Work<'_, T>) -> Option<T> {
    signals.unless_signalled(with_progress(what, work)).await
}

impl Run {
    /// Runs all trials that create nothing. Returns none after a signal.
    async fn measure(&mut self, boards: &mut [Board], image: Option<&str>) -> Option<()> {
        let Self {
            api_client,
            findings,
            signals,
        } = self;
        let hardware = Box::pin(boards::try_hardware(api_client, boards));
        findings.extend(step(signals, "trying power supplies and cards", hardware).await?);
        let clocks = Box::pin(boards::compare_clocks(api_client, boards));
        findings.extend(step(signals, "comparing clocks", clocks).await?);
        let paths = Box::pin(boards::try_paths(api_client, boards));
        findings.extend(step(signals, "trying the paths between boards", paths).await?);
        if let Some(image) = image {
            let registry = Box::pin(boards::try_registry(api_client, boards, image));
            findings.extend(step(signals, "asking the registry", registry).await?);
        }
        let line = Box::pin(outside::try_line(api_client, image.is_none()));
        findings.extend(step(signals, "trying the way from the internet", line).await?);
        // Last, so that they include what the load has caused.
        let conditions = Box::pin(boards::read_conditions(api_client, boards));
        findings.extend(step(signals, "reading the conditions", conditions).await?);
        Some(())
    }

    /// Runs the service, and removes it whatever happens. Returns none after a signal.
    async fn try_service(&mut self, boards: &[Board]) -> Option<()> {
        let Self {
            api_client,
            findings,
            signals,
        } = self;
        let (boards, skipped) = service::choose(boards);
        findings.extend(skipped);
        if boards.is_empty() {
            return Some(());
        }
        let (run, tries_traffic) = (
            cleanup::RunName::at(Timestamp::now()),
            !findings.has_problem("path"),
        );
        // Signals wait for the creation and the removal: a request that is dropped could take effect after the cleanup.
        let creating = Box::pin(service::create(api_client, &run, &boards));
        let tried = match with_progress("creating a service", creating).await {
            Ok(services) => {
                let watching = Box::pin(service::watch(api_client, services, tries_traffic));
                step(signals, "running a service", watching).await
            }
            Err(error) => {
                let failed = Finding::problem("service", format!("creating it failed: {error:#}"));
                Some(vec![failed.advise("mend the problems above first")])
            }
        };
        let is_complete = tried.is_some();
        findings.extend(tried.unwrap_or_default());
        let removing = Box::pin(cleanup::remove_all(api_client, &run));
        if let Some(why) = with_progress("removing the service", removing).await {
            let left = Finding::problem("cleanup", format!("objects named {run}… may be left: {why}"));
            findings.extend(vec![
                left.advise("run bramble doctor again in 15 minutes; it removes them"),
            ]);
        }
        is_complete.then_some(())
    }
}

pub(crate) async fn run(options: Doctor) -> anyhow::Result<()> {
    let api_client = options.socket.client()?;
    let (mut boards, found) = Box::pin(boards::list(&api_client)).await?;
    let mut run = Run {
        api_client,
        findings: Findings {
            is_quiet: options.output.json,
            ..Findings::default()
        },
        signals: Signals::catch()?,
    };
    run.findings.extend(found);
    let image = (!options.offline).then_some(options.image.as_str());
    let trials = async {
        run.measure(&mut boards, image).await?;
        run.try_service(&boards).await?;
        let composing = Box::pin(report::compose(&run.api_client, &boards, &run.findings));
        step(&mut run.signals, "writing the report", composing).await
    };
    let Some(report) = Box::pin(trials).await else {
        bail!("interrupted; no report was written");
    };
    let (path, summary) = (options.report.display(), run.findings.summary());
    run.findings.say(&format!("\n{summary}"));
    if options.output.json {
        print_json(&run.findings.all)?;
    }
    let written = std::fs::write(&options.report, report);
    written
        .with_context(|| format!("writing the report to {path} failed; choose another file with --report"))?;
    run.findings.say(&format!(
        "The report is in {path}. Attach it if you report a bug."
    ));
    ensure!(
        run.findings.count(Level::Problem) == 0,
        "mend the lines with PROBLEM, and run the doctor again"
    );
    Ok(())
}

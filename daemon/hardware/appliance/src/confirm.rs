//! `bramble confirm`: after a trial boot, waits until the board is healthy and makes the slot the default. Otherwise reboots into the old
//! slot. `slots::health_check` decides what is healthy. A trial of the cluster's settings is judged in the same way.

mod settings;

use crate::slots;
use crate::slots::health_check::{ClusterState, HealthCheck, Observation, Verdict};
use crate::slots::trials::{self, TrialResult};
use crate::slots::{Paths, Slot, State, restart, states};
use anyhow::Context as _;
use clap::Args;
use client::ApiClient;
use management::api;
use model::{BoardReport, BoardState, LastMessage};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::Instant;

/// Examples for its `--help`.
pub const EXAMPLES: &str = "\
Examples:
  bramble confirm                 as the image runs it at boot; does nothing except in a trial
  bramble confirm --within 1200   give a slow board more time

A board is healthy if the daemon responds and stays up, the board has rejoined its cluster, and its tasks run.
New settings of the cluster (bramble board settings) get at most 180 seconds.";

/// How often the daemon is polled.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// `bramble confirm`
#[derive(Args)]
pub struct Arguments {
    /// Seconds within which the board must become healthy.
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    within: u64,
    /// Seconds for which the board must stay healthy.
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    steady: u64,
    /// Socket of the Engine API [default: from the daemon's settings].
    #[arg(long, value_name = "SOCKET")]
    api: Option<PathBuf>,
    /// Root of the board's files, for tests.
    #[arg(long, value_name = "DIR", default_value = "/", hide = true)]
    board_root: PathBuf,
}

/// Waits, then confirms the slot or restarts. `socket`: finds the daemon's socket by its settings.
///
/// # Errors
/// If the slot cannot be confirmed, or the board not restarted.
pub fn run(arguments: &Arguments, socket: impl FnOnce() -> PathBuf) -> anyhow::Result<()> {
    let paths = Paths::below(&arguments.board_root);
    if let Some(trial) = crate::from_cluster::read(&arguments.board_root).running_trial() {
        let api_client = ApiClient::new(arguments.api.clone().unwrap_or_else(socket));
        return settings::judge(arguments, trial.proofs, &api_client);
    }

    let running = slots::running(&paths);
    let (Some(slot), true) = (running.slot, running.trial) else {
        println!("no slot is on trial: nothing to confirm");
        return Ok(());
    };
    let facts = slots::facts(&paths);
    let version = facts.as_ref().map(|facts| facts.version.clone());
    let was_member = facts.and_then(|facts| facts.was_member).unwrap_or_default();
    let seconds = Duration::from_secs;
    let health_check = HealthCheck::new(was_member, seconds(arguments.steady), seconds(arguments.within));
    let api_client = ApiClient::new(arguments.api.clone().unwrap_or_else(socket));
    println!(
        "slot {slot} is on trial: the board has {} s to become healthy",
        arguments.within
    );

    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let checked = runtime.block_on(watch(health_check, async || Ok(ask_daemon(&api_client).await?.0)));
    let confirmed =
        checked.and_then(|()| states::confirm(&paths, &running).map_err(|error| error.to_string()));
    match confirmed {
        Ok(_) => {
            println!("slot {slot} is now the default");
            // Not an error: a failure would reboot the board (bramble-confirm.service).
            if let Err(error) = trials::end(&paths, slot, version, TrialResult::Confirmed) {
                eprintln!("bramble: recording the outcome of the update failed: {error}");
            }
            Ok(())
        }
        Err(why) => fall_back(&paths, slot, version, why),
    }
}

/// Waits until the board is healthy, or returns why the trial failed.
async fn watch(
    mut health_check: HealthCheck,
    observe: impl AsyncFn() -> anyhow::Result<Observation>,
) -> Result<(), String> {
    let begun = Instant::now();
    let mut last_message = LastMessage::default();
    loop {
        let observation = observe().await.map_err(|error| format!("{error:#}"));
        match health_check.observe(begun.elapsed(), observation) {
            Verdict::Healthy => return Ok(()),
            Verdict::Unhealthy(why) => return Err(why),
            Verdict::Wait(what) => {
                if last_message.is_news(&what) {
                    println!("waiting: {what}");
                }
            }
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

async fn ask_daemon(api_client: &ApiClient) -> anyhow::Result<(Observation, BoardReport)> {
    let process = api_client.process().await?;
    let report: BoardReport = api_client.call(api::board()).await?;
    let cluster_state = match report.state {
        BoardState::Idle => ClusterState::Out,
        BoardState::Searching => ClusterState::Searching,
        BoardState::Worker | BoardState::Manager | BoardState::Leader => ClusterState::In(None),
        BoardState::Locked => ClusterState::Locked,
        BoardState::Trouble => {
            let why = report.problems.first().cloned();
            ClusterState::In(Some(why.unwrap_or_else(|| "unknown problem".to_owned())))
        }
    };
    let observation = Observation {
        process,
        cluster_state,
        tasks: report.tasks.map(|tasks| (tasks.wanted, tasks.running)),
    };
    Ok((observation, report))
}

/// Records the failure, and reboots into the old slot.
fn fall_back(paths: &Paths, slot: Slot, version: Option<String>, why: String) -> anyhow::Result<()> {
    println!("rolling back slot {slot}: {why}");
    // Reboot even if the failure cannot be recorded.
    let noted = states::set(paths, slot, State::Bad)
        .and_then(|()| trials::end(paths, slot, version, TrialResult::Failed(why)));
    if let Err(error) = noted {
        eprintln!("bramble: recording the outcome of the update failed: {error}");
    }
    restart::as_usual(paths).context("cannot roll back to the old slot: restart the board by hand")
}

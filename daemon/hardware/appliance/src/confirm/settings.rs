//! The verdict on a boot that tries settings of the cluster.

use super::{Arguments, ask_daemon, watch};
use crate::from_cluster::{self, proofs};
use crate::slots::health_check::{ClusterState, HealthCheck};
use crate::slots::{self, Paths, restart, states};
use anyhow::Context as _;
use card::from_cluster::{FromCluster, Proofs};
use client::ApiClient;
use std::path::Path;
use std::time::Duration;

/// Shorter than for a new system, in seconds: the daemon has nothing to migrate, and the board may be cut off meanwhile.
const WITHIN: u64 = 180;
const STEADY: u64 = 15;

/// Keeps the settings once the board has proved them. Otherwise restarts, which brings the earlier ones back.
pub(super) fn judge(arguments: &Arguments, proofs: Proofs, api_client: &ApiClient) -> anyhow::Result<()> {
    let root = &arguments.board_root;
    let (steady, within) = (arguments.steady.min(STEADY), arguments.within.min(WITHIN));
    println!("new settings are on trial: the board has {within} s to return to its cluster");

    let observe = async || {
        let (mut observation, report) = ask_daemon(api_client).await?;
        // The board is drained, and an app that fails for its own reasons says nothing about the settings.
        observation.tasks = None;
        if let Some(missing) = proofs::missing(root, proofs, &report, api_client).await {
            observation.cluster_state = ClusterState::In(Some(missing));
        }
        Ok(observation)
    };
    let health_check = HealthCheck::new(true, Duration::from_secs(steady), Duration::from_secs(within));
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let checked = runtime.block_on(watch(health_check, observe));

    let Err(why) = checked.and_then(|()| keep(root, proofs).map_err(|error| format!("{error:#}"))) else {
        println!("the new settings are kept");
        return Ok(());
    };
    println!("taking the settings back: {why}");
    // Restart even if that can't be recorded: the next boot ends the trial anyway.
    if let Err(error) = from_cluster::update(root, |held| held.reject_trial(why)) {
        eprintln!("bramble: recording the outcome of the trial failed: {error:#}");
    }
    restart::as_usual(&Paths::below(root)).context("cannot take the settings back: restart the board by hand")
}

/// The slot comes first: if the power fails in between, the next boot finds it confirmed, and completes the record.
fn keep(root: &Path, proofs: Proofs) -> anyhow::Result<()> {
    let paths = Paths::below(root);
    let running = slots::running(&paths);
    if running.trial {
        states::confirm(&paths, &running)?;
    }

    match from_cluster::update(root, FromCluster::confirm_trial) {
        // The new slot is the default now, so a restart would take nothing back.
        Err(error) if proofs.slot => {
            eprintln!("bramble: recording the outcome of the trial failed: {error:#}");
            Ok(())
        }
        recorded => recorded.map(drop),
    }
}

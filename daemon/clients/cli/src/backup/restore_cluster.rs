//! `bramble restore --cluster`: after the loss of all boards, brings a saved cluster back on new ones. Repeated, it brings back what is still missing.

use super::access::{S3Options, ask};
use super::key::ask_key;
use super::snapshots;
use crate::operation::follow_to_success;
use crate::question::confirm;
use crate::terminal::show_progress;
use anyhow::Context as _;
use client::ApiClient;
use management::api;
use model::{OperationId, Snapshot};
use std::io::IsTerminal as _;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use workflows::backup::Settings;
use workflows::backup::disaster_recovery::{self, Choice};

/// The states that are listed.
const MAX_LISTED: usize = 20;
/// For the daemon to start again, as the restored manager.
const RESTART_TIMEOUT: Duration = Duration::from_secs(300);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Lists the saved states of clusters.
pub(super) fn print_states(all: &[Snapshot]) {
    for state in disaster_recovery::states(all).into_iter().take(MAX_LISTED) {
        println!(
            "{}  {}  {}",
            state.short_id(),
            state.timestamp().strftime("%Y-%m-%d %H:%M UTC"),
            disaster_recovery::describe(state)
        );
    }
}

pub(super) async fn run(
    api_client: &ApiClient,
    (place, s3): (&str, &S3Options),
    snapshot: Option<&str>,
    without: &[String],
    start_over: bool,
) -> anyhow::Result<()> {
    let mut settings = Settings::new(disaster_recovery::find(api_client, place).await?, String::new());
    ask(api_client, &mut settings, s3).await?;
    settings.key = ask_key(&format!("Key of the backups at {}: ", settings.public_location()))?;
    let listing = snapshots(api_client, &settings).await?;
    print_states(&listing.snapshots);
    let state = disaster_recovery::choose(&listing.snapshots, snapshot)?;
    show_progress("reading the cluster's backup");
    let choice = Choice {
        state,
        is_default: snapshot.is_none(),
        without,
        start_over,
    };
    let request = disaster_recovery::request(api_client, &settings, choice, listing.cluster.as_ref()).await?;
    let plan = disaster_recovery::plan(api_client, &request).await?;
    show_progress("");
    for note in &plan.notes {
        eprintln!("{note}");
    }
    if plan.needs_consent && std::io::stdin().is_terminal() {
        confirm(&format!(
            "Restore {}{} on these boards? (--snapshot ID chooses another.)",
            if plan.replaces_store { "" } else { "the rest of " },
            state.short_id()
        ))?;
    }
    let id = disaster_recovery::begin(api_client, &request).await?;
    println!("The managers carry on if this command ends: see bramble operation follow {id}");
    if plan.replaces_store {
        await_restart(api_client, &id).await?;
    }
    follow_to_success(api_client, &id).await.map(drop)
}

/// Waits until the board knows the operation.
async fn await_restart(api_client: &ApiClient, id: &OperationId) -> anyhow::Result<()> {
    let end = Instant::now() + RESTART_TIMEOUT;
    show_progress("the daemon is restarting");
    loop {
        match api_client.call(api::operation(id.as_str())).await {
            Err(_) if Instant::now() < end => sleep(CHECK_INTERVAL).await,
            known => {
                return known
                    .map(drop)
                    .context("the daemon has not started as the restored manager: see its log");
            }
        }
    }
}

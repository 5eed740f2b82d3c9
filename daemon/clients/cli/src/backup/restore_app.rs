//! `bramble restore --app`: takes all volumes of an app back to one moment.

use crate::operation::carry_out;
use crate::question::{ask, confirm, is_yes};
use crate::terminal::show_progress;
use anyhow::Context as _;
use client::ApiClient;
use management::{RestorePlan, RestoreWish, api};
use model::{Snapshot, SnapshotTag};
use std::io::IsTerminal as _;
use workflows::backup::plan_restore;

pub(super) async fn run(
    api_client: &ApiClient,
    app: &str,
    mut wish: RestoreWish,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    let mut plan = plan_restore(api_client, &wish).await?;

    // A script that pipes its answer has only one, which is for the last question.
    if !is_confirmed && std::io::stdin().is_terminal() {
        let spared = ask_about_shared(&plan.shared_volumes)?;
        if !spared.is_empty() {
            wish.without.extend(spared);
            plan = plan_restore(api_client, &wish).await?;
        }
    }

    if plan.redeploy.is_some() {
        return Box::pin(bring_back(api_client, app, &plan, is_confirmed)).await;
    }

    let first = plan.operations.first().zip(plan.snapshots.first());
    let (operation, saved) = first.context("the leader's plan has no restore")?;

    println!(
        "{app} loses all changes since {} in {}. It stops once the files are fetched.",
        saved.timestamp().strftime("%Y-%m-%d %H:%M:%S UTC"),
        operation.volumes().join(", ")
    );
    if let Some(version) = saved.tag(SnapshotTag::Version) {
        println!("Its version {version} wrote these files. If it has an older image now, update it first.");
    }
    for notice in &plan.notices {
        println!("{}", notice.text);
    }

    if !is_confirmed {
        confirm("Restore this backup?")?;
    }
    carry_out(api_client, operation).await.map(drop)
}

/// Restores an app that was removed, and deploys it.
async fn bring_back(
    api_client: &ApiClient,
    app: &str,
    plan: &RestorePlan,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    let saved = plan
        .snapshots
        .first()
        .context("the leader's plan has no backup")?;
    let volumes: Vec<&str> = plan.snapshots.iter().map(Snapshot::subject).collect();
    println!(
        "{app} was removed. It comes back as it was at {}, with {}.",
        saved.timestamp().strftime("%Y-%m-%d %H:%M:%S UTC"),
        volumes.join(", ")
    );
    for notice in &plan.notices {
        println!("{}", notice.text);
    }
    if !is_confirmed {
        confirm("Restore this backup?")?;
    }

    if let Some(recall) = &plan.recall {
        show_progress(&format!("{app}: fetching its compose file and secrets …"));
        api_client.call(api::recall_app(recall)).await?;
        show_progress("");
    }
    for operation in &plan.operations {
        carry_out(api_client, operation).await?;
    }
    Box::pin(crate::app::deploy_again(api_client, app, is_confirmed)).await
}

/// Returns the volumes that the user leaves as they are.
fn ask_about_shared(volumes: &[String]) -> anyhow::Result<Vec<String>> {
    let mut spared = Vec::new();
    for volume in volumes {
        let question = format!("Other apps use {volume} too. Take it back for all of them? [y/n] ");
        if !is_yes(&ask(&question)?) {
            spared.push(volume.clone());
        }
    }
    Ok(spared)
}

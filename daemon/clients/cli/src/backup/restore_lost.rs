//! `bramble restore --lost`: restores replicated volumes from their last backups, after all their boards are lost.
//!
//! ```text
//!  create a new volume ── keep it open with a container that never runs ── restore the backup ── replace the lost volume
//! ```
//! Until the last step, the users of the lost volume wait and the command can be retried. After that step the volume is no longer lost, and
//! the command skips it. Of two concurrent commands the second fails, because a board restores one backup at a time.

use super::lost::{can_be_opened, container, is_undecided, lost, newer_files, state, useless};
use super::restore_steps::{restore_at, tell_problems};
use super::snapshots;
use crate::question::confirm;
use crate::terminal::show_progress;
use crate::volume::{discard, keep_open, remove, when_closed};
use anyhow::{Context as _, bail, ensure};
use client::{ApiClient, explain_older_release, is_missing, status};
use http::Method;
use model::{
    Node, NodeId, NodeState, REPLICATED, ReplicatedVolume, Service, VolumeId, is_being_filled, restoring_name,
};
use serde_json::json;
use std::collections::BTreeSet;
use workflows::backup::{Settings, Snapshot, choice};
use workflows::volume::replicated;

/// The error for a volume that no longer exists.
const GONE: &str = "another client has restored or removed the volume in the meantime";

/// Restores all lost volumes for which there is a backup.
pub(super) async fn run(api_client: &ApiClient) -> anyhow::Result<()> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let all = replicated(api_client).await?;
    if is_undecided(&all, &nodes) {
        bail!("the managers have just started and are still waiting for the boards: try again in 30 seconds");
    }
    let mut lost = lost(&all, &nodes);
    for left in useless(&all, &lost) {
        discard(api_client, left).await;
    }
    lost.retain(|volume| !is_being_filled(&volume.spec.name));
    if lost.is_empty() {
        println!(
            "No replicated volume is lost: each has data on a reachable board. If a volume still does not \
             open, see docker volume inspect and bramble volume accept-outdated --help."
        );
        return Ok(());
    }
    let settings = Settings::read(api_client).await?;
    let backups = snapshots(api_client, &settings).await?;
    let found = last_backups(&lost, &backups);
    if found.is_empty() {
        bail!("nothing was restored");
    }
    let volumes: Vec<&ReplicatedVolume> = found.iter().map(|(volume, _)| *volume).collect();
    print!("{}", newer_files(&volumes, &nodes));
    confirm("Restore these backups?")?;
    let mut there = can_be_opened(&all, &nodes);
    let mut failed = Vec::new();
    for (volume, backup) in found {
        let name = volume.spec.name.as_str();
        let restored = restore(api_client, &settings, volume, backup, &there).await;
        show_progress("");
        match restored {
            Ok(()) => {
                there.insert(name);
            }
            Err(error) => {
                eprintln!("{name} was not restored: {error:#}");
                failed.push(name);
            }
        }
    }
    match failed.is_empty() {
        true => Ok(()),
        false => bail!("run the same command again to retry {}", failed.join(", ")),
    }
}

/// Finds the last backup of each volume, and prints which backup will be used.
fn last_backups<'a>(
    lost: &[&'a ReplicatedVolume],
    backups: &'a [Snapshot],
) -> Vec<(&'a ReplicatedVolume, &'a Snapshot)> {
    let mut found = Vec::new();
    for volume in lost {
        let name = &volume.spec.name;
        match choice::last(backups, name, None) {
            Ok(backup) => {
                println!("{}", announcement(name, backup));
                found.push((*volume, backup));
            }
            Err(error) => println!("{name} keeps waiting for its boards: {error:#}"),
        }
    }
    found
}

/// Says which backup of a volume is restored, and what that lacks.
fn announcement(name: &str, backup: &Snapshot) -> String {
    let text = format!(
        "{name} will be restored as it was at {} on {}",
        backup.time, backup.host
    );
    match backup.defect() {
        Some(defect) => format!(
            "{text}. That backup is {defect}. To use another backup afterwards: bramble restore --volume \
             {name} --replace --snapshot ID"
        ),
        None => text,
    }
}

/// Restores a volume. `there`: names of the replicated volumes that can be opened.
async fn restore(
    api_client: &ApiClient,
    settings: &Settings,
    lost: &ReplicatedVolume,
    backup: &Snapshot,
    there: &BTreeSet<&str>,
) -> anyhow::Result<()> {
    let (name, new) = (&lost.spec.name, restoring_name(&lost.id));
    show_progress(&format!("{name}: opening a new volume"));
    let all = replicated(api_client).await?;
    ensure!(all.iter().any(|one| one.volume.id == lost.id), GONE);
    // A volume left by an earlier attempt is reused: its contents are replaced completely.
    let volume = json!({ "Name": new, "Driver": REPLICATED, "DriverOpts": lost.spec.options });
    api_client
        .ask(Method::POST, "/volumes/create", Some(volume))
        .await?;
    let (volume, board) = match opened(api_client, &new).await? {
        Some(found) => found,
        None => {
            open(api_client, &new, name, there).await?;
            let found = opened(api_client, &new).await?;
            found.context("the new volume was removed or closed by another client")?
        }
    };
    let more = json!({ "Snapshot": backup.id, "Path": backup.path, "Volume": new, "Replace": true, "Partial": true });
    let path = format!("/bramble/nodes/{board}/backup");
    let problems = restore_at(api_client, &path, name, &settings.request("restore", more)).await?;
    if let Err(error) = remove(api_client, &new).await
        && status(&error) != Some(404)
    {
        return Err(error);
    }
    let path = format!("/bramble/volumes/{volume}/replace-lost?lost={}", lost.id);
    let replaced = when_closed(api_client, &path, async |_| anyhow::Ok(())).await;
    replaced.map_err(|error| match is_missing(&error) {
        true => error.context(GONE),
        false => explain_older_release(error, "the leader", "replace a lost volume"),
    })?;
    println!("{name} is restored, and its services and containers are starting");
    tell_problems(&problems);
    Ok(())
}

/// The id of a new volume, and the board that has it open.
async fn opened(api_client: &ApiClient, new: &str) -> anyhow::Result<Option<(VolumeId, NodeId)>> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let mut all = replicated(api_client).await?.into_iter().map(|one| one.volume);
    let volume = all.find(|volume| volume.spec.name == new);
    Ok(volume.and_then(|volume| {
        let is_there = |writer: &NodeId| state(&nodes, writer) == Some(NodeState::Ready);
        Some((volume.id, volume.writer.filter(is_there)?))
    }))
}

/// Opens a new volume on a board that can run all users of the lost volume.
async fn open(api_client: &ApiClient, new: &str, lost: &str, there: &BTreeSet<&str>) -> anyhow::Result<()> {
    // The container of an earlier attempt may be on a lost board.
    let _ = remove(api_client, new).await;
    let services: Vec<Service> = api_client.get("/services").await?;
    keep_open(api_client, new, container(new, lost, &services, there)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_person_knows_before_the_question_that_a_backup_is_incomplete() {
        for incomplete in [false, true] {
            let backup = Snapshot {
                incomplete,
                ..Snapshot::default()
            };
            assert_eq!(announcement("db", &backup).contains("incomplete"), incomplete);
        }
    }
}

//! `bramble backup forget`: removes backups that no schedule would ever remove.

use super::snapshots;
use crate::question::confirm;
use crate::terminal::size;
use anyhow::{bail, ensure};
use clap::Args;
use client::ApiClient;
use management::BackupListing;
use management::api;
use management::places::HoldRelease;
use model::Snapshot;
use serde_json::Value;
use std::collections::BTreeSet;
use workflows::backup::snapshots::remove;
use workflows::backup::{Settings, held};

#[derive(Args)]
pub(super) struct Forget {
    /// Volumes or images that no longer exist.
    #[arg(required_unless_present = "other_clusters", value_name = "NAME")]
    names: Vec<String>,
    /// Remove all backups that other clusters have made at the first place.
    #[arg(long, conflicts_with = "names")]
    other_clusters: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

/// The volumes and images that this cluster has saved and no longer has. A volume on a lost board still counts as there.
pub(super) async fn gone(api_client: &ApiClient, listing: &BackupListing) -> anyhow::Result<Vec<String>> {
    let own = listing.snapshots.iter().filter(|one| listing.is_own(one));
    let mut names: BTreeSet<&str> = own.filter_map(|one| one.volume().or(one.image())).collect();
    let (known, listed): (Value, Value) = (
        serde_json::to_value(api_client.call(api::local_volumes()).await?)?,
        api_client.get("/volumes").await?,
    );
    let volumes = [&known, &listed["Volumes"]]
        .into_iter()
        .filter_map(Value::as_array)
        .flatten();
    for name in volumes.filter_map(|volume| volume["Name"].as_str()) {
        names.remove(name);
    }
    if listing.snapshots.iter().any(|one| one.image().is_some()) {
        let images: Vec<Value> = api_client.get("/images/json").await?;
        let tags = images
            .iter()
            .filter_map(|image| image["RepoTags"].as_array())
            .flatten();
        for name in tags.filter_map(Value::as_str) {
            names.remove(name);
        }
    }
    Ok(names.into_iter().map(str::to_owned).collect())
}

pub(super) async fn run(api_client: &ApiClient, arguments: &Forget) -> anyhow::Result<()> {
    let mut places = Vec::new();
    for settings in Settings::all(api_client).await? {
        let listing = snapshots(api_client, &settings).await?;
        let is_chosen = |one: &&Snapshot| match listing.is_own(one) {
            true => one
                .volume()
                .or(one.image())
                .is_some_and(|name| arguments.names.iter().any(|named| named == name)),
            false => arguments.other_clusters && settings.place.is_first(),
        };
        let chosen: Vec<Snapshot> = listing.snapshots.iter().filter(is_chosen).cloned().collect();
        let gone = gone(api_client, &listing).await?;
        if let Some(kept) = chosen
            .iter()
            .find(|one| listing.is_own(one) && !gone.iter().any(|name| name == one.subject()))
        {
            bail!(
                "{} still exists: only the backups of removed volumes and images can be forgotten",
                kept.subject()
            );
        }
        places.push((settings, chosen));
    }
    for name in &arguments.names {
        let is_saved = places
            .iter()
            .flat_map(|(_, chosen)| chosen)
            .any(|one| one.subject() == name);
        ensure!(
            is_saved,
            "this cluster has no backup of {name}: see bramble backup ls"
        );
    }
    places.retain(|(_, chosen)| !chosen.is_empty());
    ensure!(!places.is_empty(), "no other cluster has backups there");
    for (settings, chosen) in &places {
        let (last, largest) = (
            chosen.iter().map(Snapshot::timestamp).max(),
            chosen.iter().map(|one| one.size).max(),
        );
        let last = last.unwrap_or_default().strftime("%Y-%m-%d");
        println!(
            "{}: {} backups of up to {}, the last from {last}",
            settings.public_location(),
            chosen.len(),
            size(largest.unwrap_or_default())
        );
    }
    if !arguments.yes {
        confirm("Remove them for good?")?;
    }
    for (settings, chosen) in &places {
        remove(
            api_client,
            settings,
            &Vec::from_iter(chosen.iter().map(|one| one.id.as_str())),
        )
        .await?;
    }
    let removed = places.iter().flat_map(|(_, chosen)| chosen);
    let ids = Vec::from_iter(removed.map(|one| one.id.clone()));
    held::release(api_client, &HoldRelease::Removed(ids.clone())).await?;
    println!("They are removed. The next scheduled backups free their space.");
    Ok(())
}

//! `bramble backup init`: creates a repository, or adopts an existing one.

use super::access::{S3Options, ask};
use super::{key, schedule};
use crate::question;
use anyhow::Context as _;
use client::ApiClient;
use management::places::PlaceStatus;
use model::BackupPlace;
use serde_json::Value;
use workflows::backup::Settings;
use workflows::backup::repository::{attach, open, settings_for};

/// Sets the cluster's backup repository.
///
/// # Errors
/// If the repository cannot be used. Nothing is changed then.
pub(super) async fn init(
    api_client: &ApiClient,
    place: &str,
    s3: &S3Options,
    which: BackupPlace,
    no_schedule: bool,
) -> anyhow::Result<()> {
    if (which, place) == (BackupPlace::Second, "off") {
        let second = Settings::of(api_client, which).await?;
        second.remove(api_client).await?;
        println!(
            "No more backups go to {}. Those that are there open with the key {}",
            second.public_location(),
            second.key
        );
        return Ok(());
    }
    let repository = match place.starts_with('/') {
        true => {
            let info: Value = api_client.get("/info").await?;
            format!("{}:{place}", info["Name"].as_str().unwrap_or_default())
        }
        false => place.to_owned(),
    };
    let mut settings = settings_for(api_client, which, repository.clone()).await?;
    ask(api_client, &mut settings, s3).await?;
    let ask_key = || {
        question::ask(&format!(
            "There is already a repository at {repository}. Enter its key: "
        ))
    };
    let opened = open(api_client, &mut settings, ask_key)
        .await?
        .context("wrong key for this repository; nothing was changed")?;
    let stranger = opened.of_others.as_ref().and_then(|listing| listing.stranger());
    PlaceStatus::edit_labels(&mut settings.labels, |status| {
        status.foreign_backup = stranger.map(|last| last.time.clone());
    });
    // New credentials for the same place don't turn on a schedule that the owner has turned off.
    let is_known = Settings::read(api_client)
        .await
        .is_ok_and(|first| first.repository == repository);
    if let Some(keep) = Box::pin(attach(api_client, &settings, &opened)).await? {
        println!(
            "This place has earlier backups of this cluster, so no place is pruned until you set --keep again. It was {keep}.\n"
        );
    }
    let wants_schedule = which.is_first() && !no_schedule && (opened.is_new || !is_known);
    // The key is printed even if this fails.
    let scheduled = Box::pin(schedule::set_up(api_client, &opened, wants_schedule))
        .await
        .context("the place is set up, but has no schedule: run bramble backup --schedule 03:00");
    if let Some(listing) = &opened.of_others {
        println!(
            "{repository} has the backups of another cluster. Nothing was written there, and no scheduled backup starts yet.\n"
        );
        super::restore_cluster::print_states(&listing.snapshots);
        println!(
            "\nTo bring that cluster back on these boards: bramble restore --cluster {}",
            settings.public_location()
        );
        println!("To keep this cluster, and save it beside the other one: bramble backup");
        return scheduled.map(drop);
    }
    match (opened.is_new, which) {
        (true, BackupPlace::First) => println!(
            "Backups go to {repository}. Their key:\n\n    {}\n\n{}",
            settings.key,
            key::KEEP
        ),
        (true, BackupPlace::Second) => println!(
            "Backups also go to {repository}, with the same key. Print the sheet again: bramble backup sheet"
        ),
        (false, _) => {
            println!("Backups go to {repository}, which already contains backups: see bramble backup ls")
        }
    }
    super::prune::print_advice(&settings);
    if opened.is_on_system_disk {
        println!(
            "\nThis folder is on the board's own card: if the card fails, the backups are lost too. If you \
             meant to mount a disk there, remove the folder, mount the disk, and run this command again."
        );
    }
    println!("\n{}\n\nTo back up all volumes now: bramble backup", scheduled?);
    Ok(())
}

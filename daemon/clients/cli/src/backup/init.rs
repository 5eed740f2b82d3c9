//! `bramble backup init`: creates a repository, or adopts an existing one.

use super::access::{S3Options, ask};
use super::key;
use crate::question;
use anyhow::bail;
use client::ApiClient;
use serde_json::Value;
use workflows::backup::repository::{SetUp, set_up, settings_for};

/// Sets the cluster's backup repository.
///
/// # Errors
/// If the repository cannot be used. Nothing is changed then.
pub(super) async fn init(api_client: &ApiClient, place: &str, s3: &S3Options) -> anyhow::Result<()> {
    let repository = match place.starts_with('/') {
        true => {
            let info: Value = api_client.get("/info").await?;
            format!("{}:{place}", info["Name"].as_str().unwrap_or_default())
        }
        false => place.to_owned(),
    };
    let mut settings = settings_for(api_client, repository.clone()).await?;
    ask(api_client, &mut settings, s3).await?;
    let ask_key = || {
        question::ask(&format!(
            "There is already a repository at {repository}. Enter its key: "
        ))
    };
    let outcome = set_up(api_client, &mut settings, ask_key).await?;
    match outcome {
        SetUp::NeedsKey => bail!("wrong key for this repository; nothing was changed"),
        SetUp::Created { .. } => println!(
            "Backups go to {repository}. Their key:\n\n    {}\n\n{}",
            settings.key,
            key::KEEP
        ),
        SetUp::Adopted { .. } => {
            println!("Backups go to {repository}, which already contains backups: see bramble backup ls");
        }
    }
    if let SetUp::Created { on_system_disk: true } | SetUp::Adopted { on_system_disk: true } = outcome {
        println!(
            "\nThis folder is on the board's own card: if the card fails, the backups are lost too. If you \
             meant to mount a disk there, remove the folder, mount the disk, and run this command again."
        );
    }
    println!("\nTo back up all volumes now: bramble backup. Every night: bramble backup --schedule 03:00");
    Ok(())
}

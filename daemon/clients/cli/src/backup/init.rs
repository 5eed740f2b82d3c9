//! `bramble backup init`: creates a repository, or adopts an existing one.

use super::access::{S3Options, ask};
use super::settings::{self, Settings};
use super::{key, run_job};
use anyhow::bail;
use client::ApiClient;
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Made {
    pub created: bool,
    pub opens: bool,
    /// True if the folder is on the board's system disk.
    #[serde(default)]
    pub on_system_disk: bool,
}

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
    let mut settings = Settings::new(repository, key::new()?);
    if let Ok(before) = Settings::read(api_client).await
        && before.repository == settings.repository
    {
        // Same repository: only the server's credentials may have changed.
        settings.key = before.key;
    }
    ask(api_client, &mut settings, s3).await?;
    let made: Made = run_job(api_client, &settings, "create").await?;
    if !made.opens {
        let question = format!(
            "There is already a repository at {}. Enter its key: ",
            settings.repository
        );
        settings.key = key::ask_key(&question)?;
        if !run_job::<Made>(api_client, &settings, "create").await?.opens {
            bail!("wrong key for this repository; nothing was changed");
        }
    }
    settings::keep(api_client, &settings).await?;
    match made.created {
        true => println!(
            "Backups go to {}. Their key:\n\n    {}\n\n{}",
            settings.repository,
            settings.key,
            key::KEEP
        ),
        false => println!(
            "Backups go to {}, which already contains backups: see bramble backup ls",
            settings.repository
        ),
    }
    if made.on_system_disk {
        println!(
            "\nThis folder is on the board's own card: if the card fails, the backups are lost too. If you \
             meant to mount a disk there, remove the folder, mount the disk, and run this command again."
        );
    }
    println!("\nTo back up all volumes now: bramble backup. Every night: bramble backup --schedule 03:00");
    Ok(())
}

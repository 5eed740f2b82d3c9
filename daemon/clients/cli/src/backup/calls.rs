//! Work on backups without a terminal, for the web page: nothing here prompts or prints.

use super::access::Introduction;
use super::init::Made;
use super::settings::{self, Settings};
use super::{Answer, Snapshot, key, request, run_job, schedule};
use client::ApiClient;
use serde_json::{Value, json};

/// The outcome of [`set_up`].
#[derive(Debug, PartialEq, Eq)]
pub enum SetUp {
    /// The repository is new: the user must write its key down.
    Created {
        /// True if its folder is on the board's system disk.
        on_system_disk: bool,
    },
    /// The repository already existed, and is the cluster's now.
    Adopted,
    /// A repository exists there, and the key does not open it. Nothing was changed.
    NeedsKey,
}

/// Makes a repository the cluster's, and creates it if necessary. `access`: the server's credentials; null for a disk. `typed_key`: the key of
/// an existing repository, or empty.
///
/// # Errors
/// If the repository cannot be used. Nothing is changed then.
pub async fn set_up(
    api_client: &ApiClient,
    repository: &str,
    access: Value,
    typed_key: &str,
) -> anyhow::Result<SetUp> {
    let mut settings = Settings::new(repository.to_owned(), key::new()?);
    settings.access = access;
    if let Ok(before) = Settings::read(api_client).await
        && before.repository == repository
    {
        settings.key = before.key;
    }
    let made: Made = run_job(api_client, &settings, "create").await?;
    if !made.opens {
        settings.key = key::typed(typed_key);
        if settings.key.is_empty() || !run_job::<Made>(api_client, &settings, "create").await?.opens {
            return Ok(SetUp::NeedsKey);
        }
    }
    settings::keep(api_client, &settings).await?;
    Ok(match made.created {
        true => SetUp::Created {
            on_system_disk: made.on_system_disk,
        },
        false => SetUp::Adopted,
    })
}

/// Contacts an SFTP server. Returns new credentials, whose `PublicKey` the server must authorize, and its host key's fingerprint.
///
/// # Errors
/// If the server cannot be reached.
pub async fn introduce(api_client: &ApiClient, repository: &str) -> anyhow::Result<(Value, String)> {
    let settings = Settings::new(repository.to_owned(), String::new());
    let known: Introduction = run_job(api_client, &settings, "access").await?;
    Ok((known.access, known.fingerprint))
}

/// Schedules a daily backup at `HH:MM` in a time zone, or removes the schedule. `keep`: the retention in days.
///
/// # Errors
/// If the time is invalid, or backups are not set up.
pub async fn set_schedule(
    api_client: &ApiClient,
    daily: Option<(&str, &str)>,
    keep: Option<usize>,
) -> anyhow::Result<()> {
    let mut settings = Settings::read(api_client).await?;
    let cron = daily.map(|(time, zone)| schedule::cron(time, Some(zone)));
    schedule::change_labels(&mut settings.labels, cron.transpose()?, keep);
    settings.write_labels(api_client).await
}

/// The repository's key.
///
/// # Errors
/// If backups are not set up.
pub async fn key(api_client: &ApiClient) -> anyhow::Result<String> {
    Ok(Settings::read(api_client).await?.key)
}

/// All snapshots of the cluster and its volumes, the oldest first.
///
/// # Errors
/// If the repository cannot be read.
pub async fn snapshots(api_client: &ApiClient) -> anyhow::Result<Vec<Snapshot>> {
    super::snapshots(api_client, &Settings::read(api_client).await?).await
}

/// The `Entries` of a folder in a volume's snapshot, and the number of `More` that are left out. `path` is relative to the volume.
///
/// # Errors
/// If the snapshot has no such folder.
pub async fn folder(api_client: &ApiClient, snapshot: (&str, &str), path: &str) -> anyhow::Result<Value> {
    let request = read_request(api_client, "folder", snapshot, path).await?;
    let answer: Answer<Value> = api_client.work("/bramble/board/backup", &request).await?;
    Ok(answer.aux)
}

/// The body of a request that reads a `file` or a `folder` of a volume's snapshot. `path` is relative to the volume.
///
/// # Errors
/// If backups are not set up.
pub async fn read_request(
    api_client: &ApiClient,
    action: &str,
    (snapshot, volume): (&str, &str),
    path: &str,
) -> anyhow::Result<Value> {
    let path = format!("/volumes/{volume}/_data/{path}");
    let more = json!({ "Snapshot": snapshot, "Path": path.trim_end_matches('/') });
    Ok(request(&Settings::read(api_client).await?, action, more))
}

//! Creates a repository, or adopts an existing one.

use super::Settings;
use super::snapshots;
use super::{job, key};
use client::ApiClient;
use management::BackupListing;
use management::places::PlaceStatus;
use model::settings::backup::ID;
use model::{BackupPlace, Keep};
use serde::Deserialize;
use serde_json::{Value, json};

/// A repository that [`open`] has found or created.
pub struct Opened {
    /// True if it is new: the user must write its key down.
    pub is_new: bool,
    /// True if its folder is on the board's system disk.
    pub is_on_system_disk: bool,
    /// True if it has snapshots of this cluster, which a schedule would prune.
    pub has_own_backups: bool,
    /// Its snapshots, if they are all of other clusters.
    pub of_others: Option<BackupListing>,
}

/// The result of contacting an SFTP server.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Introduction {
    /// The cluster's credentials, whose `PublicKey` the server must authorize.
    pub access: Value,
    /// The fingerprint of the server's host key.
    pub fingerprint: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Made {
    created: bool,
    opens: bool,
    #[serde(default)]
    on_system_disk: bool,
    #[serde(default)]
    append_only: bool,
    id: Option<String>,
}

/// Settings for a repository, without credentials. The key is new, unless the repository is one of the cluster's already. A second
/// place gets the key of the first, so that one sheet of paper opens both.
///
/// # Errors
/// If the kernel gives no random bytes.
pub async fn settings_for(
    api_client: &ApiClient,
    place: BackupPlace,
    repository: String,
) -> anyhow::Result<Settings> {
    let known = match place {
        BackupPlace::First => Settings::all(api_client).await.unwrap_or_default(),
        BackupPlace::Second => Settings::all(api_client).await?,
    };
    let same = known.iter().find(|known| known.repository == repository);
    let key = match same.or(known.first().filter(|_| !place.is_first())) {
        Some(known) => known.key.clone(),
        None => key::new()?,
    };
    let mut settings = Settings::new(repository, key);
    settings.place = place;
    Ok(settings)
}

/// Opens a repository, or creates it, and completes the settings for [`Settings::store`]. `ask_key` is called if a repository exists
/// there with another key. None if that key is wrong too.
///
/// # Errors
/// If the repository cannot be used.
pub async fn open(
    api_client: &ApiClient,
    settings: &mut Settings,
    ask_key: impl FnOnce() -> anyhow::Result<String>,
) -> anyhow::Result<Option<Opened>> {
    let mut made = create(api_client, settings).await?;
    if !made.opens {
        settings.key = key::typed(&ask_key()?);
        if !settings.key.is_empty() {
            made = create(api_client, settings).await?;
        }
    }
    if !made.opens {
        return Ok(None);
    }
    ID.set(&mut settings.labels, made.id);
    PlaceStatus::edit_labels(&mut settings.labels, |status| {
        status.is_append_only = made.append_only
    });
    let listing = match made.created {
        true => None,
        false => Some(snapshots::list(api_client, settings).await?),
    };
    Ok(Some(Opened {
        is_new: made.created,
        is_on_system_disk: made.on_system_disk,
        has_own_backups: listing
            .as_ref()
            .is_some_and(|listing| listing.snapshots.iter().any(|one| listing.is_own(one))),
        of_others: listing.filter(|listing| listing.stranger().is_some()),
    }))
}

/// Makes an opened repository one of the cluster's places. If it brings backups that the retention would remove, the retention is
/// cleared, and returned.
///
/// # Errors
/// If the cluster rejects the change.
pub async fn attach(
    api_client: &ApiClient,
    settings: &Settings,
    opened: &Opened,
) -> anyhow::Result<Option<Keep>> {
    let places = Settings::all(api_client).await.unwrap_or_default();
    let is_known = places.iter().any(|known| match ID.get(&known.labels) {
        None => known.repository == settings.repository,
        id => id == ID.get(&settings.labels),
    });
    settings.store(api_client).await?;
    if is_known || !opened.has_own_backups {
        return Ok(None);
    }
    let mut first = Settings::read(api_client).await?;
    let keep = Keep::of(&first.labels);
    if keep.is_some() {
        Keep::store(None, &mut first.labels);
        first.write_labels(api_client).await?;
    }
    Ok(keep)
}

async fn create(api_client: &ApiClient, settings: &Settings) -> anyhow::Result<Made> {
    job(api_client, &settings.request("create", json!({}))).await
}

/// Contacts an SFTP server, and makes new credentials for it.
///
/// # Errors
/// If the server cannot be reached.
pub async fn introduce(api_client: &ApiClient, repository: &str) -> anyhow::Result<Introduction> {
    let settings = Settings::new(repository.to_owned(), String::new());
    job(api_client, &settings.request("access", json!({}))).await
}

/// Logs in to an SFTP server with the settings' credentials.
///
/// # Errors
/// If the server does not accept them.
pub async fn check_access(api_client: &ApiClient, settings: &Settings) -> anyhow::Result<()> {
    let _: Value = job(api_client, &settings.request("access", json!({}))).await?;
    Ok(())
}

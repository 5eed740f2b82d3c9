//! Creates a repository, or adopts an existing one.

use super::settings::{self, Settings};
use super::{job, key};
use client::ApiClient;
use serde::Deserialize;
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
    Adopted {
        /// True if its folder is on the board's system disk.
        on_system_disk: bool,
    },
    /// A repository exists there, and the key does not open it. Nothing was changed.
    NeedsKey,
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
}

/// Settings for a repository, without credentials. The key is new, unless the repository is the cluster's already.
///
/// # Errors
/// If the kernel gives no random bytes.
pub async fn settings_for(api_client: &ApiClient, repository: String) -> anyhow::Result<Settings> {
    let key = match Settings::read(api_client).await {
        Ok(before) if before.repository == repository => before.key,
        _ => key::new()?,
    };
    Ok(Settings::new(repository, key))
}

/// Makes a repository the cluster's, and creates it if necessary. `ask_key` is called if a repository exists there with another key.
///
/// # Errors
/// If the repository cannot be used. Nothing is changed then.
pub async fn set_up(
    api_client: &ApiClient,
    settings: &mut Settings,
    ask_key: impl FnOnce() -> anyhow::Result<String>,
) -> anyhow::Result<SetUp> {
    let made = create(api_client, settings).await?;
    if !made.opens {
        settings.key = key::typed(&ask_key()?);
        if settings.key.is_empty() || !create(api_client, settings).await?.opens {
            return Ok(SetUp::NeedsKey);
        }
    }
    settings::keep(api_client, settings).await?;
    let on_system_disk = made.on_system_disk;
    Ok(match made.created {
        true => SetUp::Created { on_system_disk },
        false => SetUp::Adopted { on_system_disk },
    })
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

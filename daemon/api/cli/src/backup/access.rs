//! Credentials for a repository's server: the keys of an S3 server, or a key for ssh. The cluster keeps them with the repository's key.

use super::settings::Settings;
use super::{Answer, request};
use crate::question;
use clap::{Args, ValueEnum};
use client::ApiClient;
use client::socket;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Options that the address of an S3 server lacks.
#[derive(Args, Debug, Default)]
pub struct S3Options {
    /// Region of the S3 server [default: the one that its name or its answers tell].
    #[arg(long, value_name = "REGION")]
    region: Option<String>,
    /// Place of the bucket's name in the server's URLs [default: dns for Amazon's servers, else path].
    #[arg(long, value_name = "PLACE")]
    bucket_lookup: Option<BucketLookup>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum BucketLookup {
    /// https://BUCKET.HOST/
    Dns,
    /// https://HOST/BUCKET/
    Path,
}

impl S3Options {
    /// Asks for the keys, unless the variables have them that restic reads too.
    fn ask(&self) -> anyhow::Result<Value> {
        let key = |variable: &str, text: &str| match std::env::var(variable) {
            Ok(key) if !key.is_empty() => Ok(key),
            _ => question::ask(text),
        };
        let bucket_lookup = self.bucket_lookup.map(|lookup| match lookup {
            BucketLookup::Dns => "dns",
            BucketLookup::Path => "path",
        });
        Ok(json!({
            "AccessKey": key("AWS_ACCESS_KEY_ID", "Access key of the S3 server: ")?,
            "SecretKey": key("AWS_SECRET_ACCESS_KEY", "Secret key: ")?,
            "Region": self.region.as_deref().unwrap_or_default(),
            "BucketLookup": bucket_lookup,
        }))
    }
}

/// A server that the cluster did not know.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Introduction {
    access: Value,
    fingerprint: String,
}

/// Asks a person for what the server of a repository needs; nothing for a disk, and for a server of restic's REST protocol.
///
/// # Errors
/// If there is no answer, or the server can't be reached.
pub fn ask_access(repository: &str, options: &S3Options) -> anyhow::Result<Value> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let mut settings = Settings::new(repository.to_owned(), String::new());
        ask(&ApiClient::new(socket()), &mut settings, options).await?;
        Ok(settings.access)
    })
}

/// Asks for the same, and adds it to the settings.
pub(super) async fn ask(
    api_client: &ApiClient,
    settings: &mut Settings,
    options: &S3Options,
) -> anyhow::Result<()> {
    if settings.repository.starts_with("s3:") {
        settings.access = options.ask()?;
    } else if settings.repository.starts_with("sftp:") {
        log_in(api_client, settings).await?;
    }
    Ok(())
}

/// Has a person compare the server's host key, and add the cluster's key to the server.
async fn log_in(api_client: &ApiClient, settings: &mut Settings) -> anyhow::Result<()> {
    let known: Introduction = try_access(api_client, settings).await?;
    eprintln!("The server shows this host key: {}", known.fingerprint);
    question::confirm("Is that its own?")?;
    settings.access = known.access;
    eprintln!(
        "\nAdd this line to .ssh/authorized_keys of the user there, which lets the cluster in:\n\n{}\n",
        settings.access["PublicKey"].as_str().unwrap_or_default()
    );
    loop {
        let may_try_again = question::wait_for_enter("Press Enter when it is there: ")?;
        match try_access::<Value>(api_client, settings).await {
            Err(error) if may_try_again => eprintln!("{error:#}\n"),
            tried => return tried.map(drop),
        }
    }
}

/// Has this board ask the server.
async fn try_access<T: DeserializeOwned>(api_client: &ApiClient, settings: &Settings) -> anyhow::Result<T> {
    let request = request(settings, "access", json!({}));
    let answer: Answer<T> = api_client.work("/bramble/board/backup", &request).await?;
    Ok(answer.aux)
}

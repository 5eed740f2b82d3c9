//! Credentials for a repository's server: S3 keys, or an SSH key. The cluster stores them with the repository's key.

use crate::question;
use clap::{Args, ValueEnum};
use client::ApiClient;
use serde_json::{Value, json};
use workflows::backup::{Settings, repository};

/// S3 options that are not part of the server's address.
#[derive(Args, Debug, Default)]
pub struct S3Options {
    /// Region of the S3 server [default: detected from its name or its responses].
    #[arg(long, value_name = "REGION")]
    region: Option<String>,
    /// Where the bucket name goes in URLs [default: dns for Amazon's servers, otherwise path].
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
    /// Prompts for the keys, unless they are in the environment variables that restic also reads.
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

/// Prompts for the credentials, and adds them to the settings.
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

/// Asks the user to verify the server's host key, and to authorize the cluster's key on the server.
async fn log_in(api_client: &ApiClient, settings: &mut Settings) -> anyhow::Result<()> {
    let known = repository::introduce(api_client, &settings.repository).await?;
    eprintln!("The server's host key is {}", known.fingerprint);
    question::confirm("Is this the correct key?")?;
    settings.access = known.access;
    eprintln!(
        "\nTo give the cluster access, add this line to .ssh/authorized_keys of the user on the \
         server:\n\n{}\n",
        settings.access["PublicKey"].as_str().unwrap_or_default()
    );
    loop {
        let may_try_again = question::wait_for_enter("Press Enter when you have added it: ")?;
        match repository::check_access(api_client, settings).await {
            Err(error) if may_try_again => eprintln!("{error:#}\n"),
            tried => return tried,
        }
    }
}

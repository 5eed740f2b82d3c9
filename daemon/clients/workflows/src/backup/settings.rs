//! The cluster's repository and its key: a secret of the cluster, with the settings in its labels.

use anyhow::Context as _;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use client::{ApiClient, status};
use http::Method;
use model::backup_secret::{NAME as SECRET, REPOSITORY};
use model::{Hidden, Labels, Secret};
use serde_json::{Value, json};
use std::time::Duration;

/// Delays before each attempt to restore the old secret: the managers may be electing a leader.
const RETRY_SECONDS: [u64; 4] = [0, 2, 5, 10];

/// The cluster's repository.
pub struct Settings {
    /// Its location, as restic writes it; a folder is `BOARD:PATH`.
    pub repository: String,
    /// Its key.
    pub key: String,
    /// The credentials for the repository's server; null for a disk.
    pub access: Value,
    /// The secret's labels, with the schedule and its state.
    pub labels: Labels,
    secret: Secret,
}

impl Settings {
    /// Settings for a repository that the cluster may not know yet.
    pub fn new(repository: String, key: String) -> Self {
        Self {
            repository,
            key,
            access: Value::Null,
            labels: Labels::new(),
            secret: Secret::default(),
        }
    }

    /// Asks the leader.
    ///
    /// # Errors
    /// If backups are not set up. The error says what to do.
    pub async fn read(api_client: &ApiClient) -> anyhow::Result<Self> {
        let secret: Secret = api_client.get("/bramble/backup").await?;
        let labels = secret.spec.labels.clone().unwrap_or_default();
        let data = secret.spec.data.as_ref().map(Hidden::reveal);
        let data = data.and_then(|data| String::from_utf8(BASE64_STANDARD.decode(data).ok()?).ok());
        let (key, access) = parted(&data.context("the backup secret contains no key")?);
        Ok(Self {
            repository: labels.get(REPOSITORY).cloned().unwrap_or_default(),
            key,
            access,
            labels,
            secret,
        })
    }

    /// The body of a request for work on the repository. `more`: the action's arguments.
    pub fn request(&self, action: &str, more: Value) -> Value {
        let mut request = json!({
            "Repository": self.repository, "Key": self.key, "Access": self.access, "Action": action,
        });
        if let (Some(all), Value::Object(more)) = (request.as_object_mut(), more) {
            all.extend(more);
        }
        request
    }

    /// Changes the labels.
    ///
    /// # Errors
    /// If the leader rejects the change.
    pub(super) async fn write_labels(&self, api_client: &ApiClient) -> anyhow::Result<()> {
        let Secret { id, meta, .. } = &self.secret;
        let path = format!("/secrets/{id}/update?version={}", meta.version.index);
        let spec = json!({ "Name": SECRET, "Labels": self.labels });
        api_client.ask(Method::POST, &path, Some(spec)).await.map(drop)
    }
}

/// The secret's data: the key and, on a second line, the server's credentials.
fn joined(key: &str, access: &Value) -> String {
    match access {
        Value::Null => key.to_owned(),
        access => format!("{key}\n{access}"),
    }
}

fn parted(text: &str) -> (String, Value) {
    let (key, access) = text.split_once('\n').unwrap_or((text, ""));
    (key.to_owned(), serde_json::from_str(access).unwrap_or_default())
}

/// Replaces the cluster's settings, and keeps its schedule.
///
/// # Errors
/// If the cluster rejects the new settings. The old settings are restored then.
pub(super) async fn keep(api_client: &ApiClient, settings: &Settings) -> anyhow::Result<()> {
    let before = Settings::read(api_client).await.ok();
    let mut labels = before
        .as_ref()
        .map(|before| before.labels.clone())
        .unwrap_or_default();
    if labels.get(REPOSITORY) != Some(&settings.repository) {
        labels.remove(model::backup_secret::DAMAGED);
    }
    labels.insert(REPOSITORY.to_owned(), settings.repository.clone());
    let old = before.as_ref().map(|before| spec(before, &before.labels));
    let remove = async {
        let Some(before) = &before else { return Ok(()) };
        let path = format!("/secrets/{}", before.secret.id);
        api_client.ask(Method::DELETE, &path, None).await.map(drop)
    };
    // The compiler cannot prove the future of an async closure Send, which the web page needs.
    let create = |spec: Value| async move {
        let created = api_client.ask(Method::POST, "/secrets/create", Some(spec)).await;
        created.map(drop)
    };
    let replaced = replace(old, spec(settings, &labels), remove, create).await;
    replaced.map_err(|failed| {
        let text = format!("cannot store the key {} in the cluster: try again", settings.key);
        match before.filter(|_| failed.is_lost) {
            None => failed.error.context(text),
            Some(before) => failed.error.context(format!(
                "{text}. The cluster has also lost the key {} of {}, and the backup schedule",
                before.key, before.repository
            )),
        }
    })
}

fn spec(settings: &Settings, labels: &Labels) -> Value {
    let data = joined(&settings.key, &settings.access);
    json!({ "Name": SECRET, "Labels": labels, "Data": BASE64_STANDARD.encode(data) })
}

/// A secret that was not replaced.
#[derive(Debug)]
struct Failed {
    error: anyhow::Error,
    /// True if the old secret was removed and could not be recreated.
    is_lost: bool,
}

/// Replaces a secret. Both secrets have the same name, so the old secret is removed first, and recreated if creating the new one fails.
async fn replace<Created: Future<Output = anyhow::Result<()>>>(
    old: Option<Value>,
    new: Value,
    remove: impl Future<Output = anyhow::Result<()>>,
    create: impl Fn(Value) -> Created,
) -> Result<(), Failed> {
    let replaced = match remove.await {
        Ok(()) => create(new).await,
        Err(error) if status(&error).is_some_and(|status| status < 500) => {
            return Err(Failed {
                error,
                is_lost: false,
            });
        }
        // The secret may have been removed anyway.
        Err(error) => Err(error),
    };
    let Err(error) = replaced else { return Ok(()) };
    let mut is_lost = old.is_some();
    for seconds in RETRY_SECONDS {
        let Some(old) = old.clone().filter(|_| is_lost) else {
            break;
        };
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        let again = create(old).await;
        // A name conflict means that one of the two secrets exists, and only the response was lost.
        is_lost = again.is_err_and(|error| status(&error) != Some(409));
    }
    Err(Failed { error, is_lost })
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::bail;
    use std::cell::RefCell;

    #[test]
    fn the_secret_has_the_key_and_what_the_server_asks_for() {
        let access = json!({ "PrivateKey": "one\ntwo\n" });
        for access in [Value::Null, access] {
            let text = joined("A-KEY", &access);
            assert_eq!(parted(&text), ("A-KEY".to_owned(), access));
        }
        // The format of earlier releases.
        assert_eq!(joined("A-KEY", &Value::Null), "A-KEY");
    }

    #[tokio::test]
    async fn a_key_that_can_not_be_replaced_stays() {
        let kept = &RefCell::new(Some(json!("old")));
        let remove = async || {
            *kept.borrow_mut() = None;
            anyhow::Ok(())
        };
        let create = |spec: Value| async move {
            if spec == "new" {
                bail!("the swarm does not have a leader");
            }
            *kept.borrow_mut() = Some(spec);
            anyhow::Ok(())
        };
        let failed = replace(Some(json!("old")), json!("new"), remove(), create).await;
        assert!(!failed.unwrap_err().is_lost);
        assert_eq!(kept.take(), Some(json!("old")));
        replace(None, json!("first"), remove(), create).await.unwrap();
        assert_eq!(kept.take(), Some(json!("first")));
    }
}

//! New replicated volumes that are filled before anything else uses them. Each is kept open by a container of the same name, which never
//! runs.

use anyhow::Context as _;
use client::{ApiClient, is_missing, status};
use http::Method;
use serde_json::Value;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for a volume to close.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Between two tries.
const RETRY_INTERVAL: Duration = Duration::from_millis(300);

/// Creates the container that keeps a volume open. If its image is unset or on no board, any available image is used.
pub(crate) async fn keep_open(
    api_client: &ApiClient,
    name: &str,
    mut container: Value,
) -> anyhow::Result<()> {
    let path = format!("/containers/create?name={name}");
    if !container["Image"].is_null() {
        match api_client.work::<Value>(&path, &container).await {
            // The image was built locally, and only lost boards had it.
            Err(error) if status(&error) == Some(404) => {}
            made => return made.map(drop),
        }
    }
    container["Image"] = any_image(api_client).await?.into();
    api_client.work::<Value>(&path, &container).await.map(drop)
}

/// An image that a board has.
async fn any_image(api_client: &ApiClient) -> anyhow::Result<String> {
    let images: Value = api_client.get("/images/json").await?;
    let mut tags = images
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|image| image["RepoTags"][0].as_str());
    let image = tags
        .next()
        .context("this needs at least one image on the board: run docker pull busybox")?;
    Ok(image.to_owned())
}

/// Asks the managers to rename a volume as soon as it is closed. `check` is called before each attempt, with true if an earlier attempt may
/// have succeeded without a response.
pub(crate) async fn when_closed(
    api_client: &ApiClient,
    path: &str,
    check: impl AsyncFn(bool) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let (until, mut may_be_done) = (Instant::now() + TIMEOUT, false);
    loop {
        check(may_be_done).await?;
        let Err(error) = api_client.ask(Method::POST, path, None).await else {
            return Ok(());
        };
        match status(&error) {
            // The managers are electing a leader, and the previous leader may have made the change.
            Some(503) => may_be_done = true,
            Some(404) if may_be_done && is_missing(&error) => return Ok(()),
            // The volume is still open.
            Some(409) => {}
            _ => return Err(error),
        }
        if Instant::now() > until {
            return Err(error);
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Removes a container, running or not.
pub(crate) async fn remove(api_client: &ApiClient, id: &str) -> anyhow::Result<()> {
    let path = format!("/containers/{id}?force=1");
    api_client.ask(Method::DELETE, &path, None).await.map(drop)
}

/// Removes a volume, and the container of the same name that keeps it open, if they are there.
pub(crate) async fn discard(api_client: &ApiClient, name: &str) {
    let _ = remove(api_client, name).await;
    let path = format!("/volumes/{name}");
    if let Err(error) = api_client.ask(Method::DELETE, &path, None).await
        && status(&error) != Some(404)
    {
        eprintln!("docker volume rm {name}: {error:#}");
    }
}

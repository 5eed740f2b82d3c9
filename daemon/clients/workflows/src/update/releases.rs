//! The cluster's settings for new releases.

use super::source::Source;
use anyhow::Context as _;
use client::ApiClient;
use management::rollout::ReleasePolicy;
use model::{Cluster, Node};

/// What the cluster does about new releases.
///
/// # Errors
/// The API's error.
pub async fn release_policy(api_client: &ApiClient) -> anyhow::Result<ReleasePolicy> {
    let (cluster, nodes): (Cluster, Vec<Node>) =
        (api_client.get("/swarm").await?, api_client.get("/nodes").await?);
    Ok(ReleasePolicy::of(&cluster.spec, nodes.iter()))
}

/// The bundle of the latest release.
///
/// # Errors
/// If the cluster knows no source of releases.
pub async fn latest_release(api_client: &ApiClient) -> anyhow::Result<Source> {
    let url = release_policy(api_client).await?.url;
    url.map(Source::Url).context(
        "the boards' image names no source of releases: set one with bramble update --releases-url URL",
    )
}

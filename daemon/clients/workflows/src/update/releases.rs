//! The cluster's settings for new releases.

use super::source::Source;
use anyhow::Context as _;
use client::{ApiClient, change};
use model::{Cluster, ClusterSpec, Node};
use spec::rollout::ReleasePolicy;

/// What the cluster does about new releases.
///
/// # Errors
/// The API's error.
pub async fn release_policy(api_client: &ApiClient) -> anyhow::Result<ReleasePolicy> {
    let (cluster, nodes): (Cluster, Vec<Node>) =
        (api_client.get("/swarm").await?, api_client.get("/nodes").await?);
    Ok(ReleasePolicy::of(&cluster.spec, nodes.iter()))
}

/// Sets labels of the cluster; an empty value removes one.
///
/// # Errors
/// If a value is invalid.
pub async fn set_release_policy(api_client: &ApiClient, labels: &[(&str, &str)]) -> anyhow::Result<()> {
    change(api_client, "/swarm", |spec: &mut ClusterSpec| {
        let all = spec.labels.get_or_insert_default();
        for (name, value) in labels {
            all.remove(*name);
            all.extend((!value.is_empty()).then(|| ((*name).to_owned(), (*value).to_owned())));
        }
    })
    .await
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

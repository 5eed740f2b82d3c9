//! The cluster's settings for new releases.

use super::cluster_info;
use super::source::Source;
use anyhow::{Context as _, bail};
use client::ApiClient;
use management::api;
use management::rollout::ReleasePolicy;
use management::rollout::catch_up::{self, Search};
use model::{Cluster, Node};
use std::collections::BTreeSet;

/// What the cluster does about new releases.
///
/// # Errors
/// The API's error.
pub async fn release_policy(api_client: &ApiClient) -> anyhow::Result<ReleasePolicy> {
    let (cluster, nodes): (Cluster, Vec<Node>) =
        (api_client.get("/swarm").await?, api_client.get("/nodes").await?);
    Ok(ReleasePolicy::of(&cluster.spec, nodes.iter()))
}

/// The bundle of the latest release, or that of the next release on the way to it.
///
/// # Errors
/// If the cluster knows no source of releases, or the source has no bundle that the boards can install.
pub async fn latest_release(api_client: &ApiClient) -> anyhow::Result<Source> {
    let latest = release_policy(api_client).await?.url.context(
        "the boards' image names no source of releases: set one with bramble update --releases-url URL",
    )?;
    let cluster = cluster_info::look(api_client, &BTreeSet::new()).await?;

    let mut answers = Vec::new();
    let next = loop {
        match catch_up::search(&latest, &cluster, &answers) {
            Search::Ask(url) => {
                let answer = api_client.call(api::bundle_manifest(&url)).await;
                answers.push(answer.map_err(|error| error.to_string()));
            }
            Search::Done(next) => break next,
        }
    };

    let bundle = next.found.map_err(anyhow::Error::msg)?;
    if let Some(gap) = catch_up::protocol_gap(&latest, &cluster, &bundle) {
        bail!("the update was not started:\n  {gap}");
    }
    Ok(next.via.map_or(Source::Url(latest), Source::OnTheWay))
}

//! New releases: where the cluster looks for them, and whether one is newer than its boards' systems.

use crate::ReleaseCheck;
use model::settings::{RELEASES, RELEASES_URL, RELEASES_WINDOW};
use model::{AppUpdateMode, ClusterSpec, Meta, Node, NodeRole, SYSTEM_LABEL};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

const DEFAULT_WINDOW: &str = "03:00-05:00";

/// A release whose installation has begun. If boards still have an older system afterwards, the release has
/// failed, or the owner has cancelled or reverted it. The cluster never installs it by itself again.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct TriedRelease {
    /// The release's version.
    pub release: String,
    /// Version and times of this object.
    #[serde(flatten)]
    pub meta: Meta,
    /// The error of the last attempt, if the cluster began that attempt by itself.
    pub failure: Option<String>,
}

/// What a cluster does about new releases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleasePolicy {
    /// The reaction to a new release.
    pub mode: AppUpdateMode,
    /// The times at which an automatic update may begin, for `spec::UpdateWindow`.
    pub window: String,
    /// The URL of the latest release's bundle. Images that owners build themselves have none.
    pub url: Option<String>,
}

impl ReleasePolicy {
    /// The policy by the cluster's labels and its boards' images.
    pub fn of<'a>(cluster: &ClusterSpec, mut nodes: impl Iterator<Item = &'a Node>) -> Self {
        // A node chooses its own engine labels, so a worker could make the leader fetch any URL.
        let mut of_image = || {
            nodes.find_map(|node| {
                node.description
                    .engine_label(model::RELEASES_URL)
                    .filter(|_| node.spec.role == NodeRole::Manager)
            })
        };
        Self {
            mode: RELEASES.get(cluster).unwrap_or(AppUpdateMode::Notify),
            window: RELEASES_WINDOW
                .get(cluster)
                .unwrap_or_else(|| DEFAULT_WINDOW.to_owned()),
            url: RELEASES_URL
                .get(cluster)
                .map(|url| url.0)
                .or_else(|| of_image().cloned()),
        }
    }

    /// The URL to poll; none if the cluster does not look for releases.
    pub fn polled_url(&self) -> Option<&str> {
        self.url.as_deref().filter(|_| self.mode != AppUpdateMode::Off)
    }
}

/// The version that a check has found, if a board has an older system and none has a newer one.
pub fn newer_release<'a, 'n>(
    check: &'a ReleaseCheck,
    nodes: impl Iterator<Item = &'n Node>,
) -> Option<&'a str> {
    let found = check.found.as_ref().ok()?.version.as_deref()?;
    let running = nodes.filter_map(|node| node.description.engine_label(SYSTEM_LABEL));
    is_upgrade(found, running.map(String::as_str)).then_some(found)
}

/// True if a version is newer than a running one, and older than none.
pub(super) fn is_upgrade<'a>(found: &str, running: impl Iterator<Item = &'a str>) -> bool {
    let running: Vec<&str> = running.collect();
    let is_due = running.iter().any(|version| is_newer(found, version));
    is_due && !running.iter().any(|version| is_newer(version, found))
}

/// True if a version is known to be newer than another. `1.2.0-rc1` is before `1.2.0`, and that before its rebuild `1.2.0.20270104`.
/// Versions with the same numbers and different suffixes have no order, nor have names such as `next`.
pub fn is_newer(version: &str, other: &str) -> bool {
    let key = |text: &str| {
        let numbers = text.split(['-', '+']).next()?.split('.');
        let numbers: Vec<u64> = numbers.map(|number| number.parse().ok()).collect::<Option<_>>()?;
        Some((numbers, !text.contains('-')))
    };
    key(version)
        .zip(key(other))
        .is_some_and(|(one, other)| one > other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_ordered_by_their_numbers() {
        let ordered = [
            "0.9.9",
            "0.10.0-20261226-2d4d1b0d",
            "0.10.0",
            "0.10.0.20270104",
            "0.10.1-rc1",
            "1",
        ];
        for (at, version) in ordered.iter().enumerate() {
            for (other_at, other) in ordered.iter().enumerate() {
                assert_eq!(is_newer(version, other), at > other_at, "{version} {other}");
            }
        }
        for (one, other) in [
            ("next", "1"),
            ("1-a", "1-b"),
            ("", "1"),
            ("99999999999999999999999", "1"),
        ] {
            assert!(!is_newer(one, other) && !is_newer(other, one), "{one} {other}");
        }
    }
}

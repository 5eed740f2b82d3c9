//! The release of a board that a cluster adopts.

use super::catch_up::version_url;
use super::releases::is_newer;
use crate::BundlePlaces;
use model::{Node, NodeState, SYSTEM_LABEL};
use std::collections::BTreeSet;

/// How an adopted board's release relates to the cluster's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NewcomerRelease {
    /// The board has the cluster's release, or the cluster's boards have no common release.
    Same,
    /// The board's release is newer. It is never downgraded.
    Newer,
    /// The board gets this bundle.
    Gets(BundlePlaces),
    /// The cluster has this release, and knows no bundle of it.
    Lacks(String),
}

/// Decides for a board whose image has `version`. `latest`: the URL of the latest release's bundle.
pub fn for_newcomer<'a>(
    version: &str,
    nodes: impl Iterator<Item = &'a Node>,
    latest: Option<&str>,
) -> NewcomerRelease {
    let working = nodes.filter(|node| node.status.state != NodeState::Down);
    let releases: BTreeSet<&String> = working
        .filter_map(|node| node.description.engine_label(SYSTEM_LABEL))
        .collect();

    // The update would reach every board that lacks its release, and the owner has confirmed only this board.
    let [release] = Vec::from_iter(releases)[..] else {
        return NewcomerRelease::Same;
    };

    match latest {
        _ if release == version => NewcomerRelease::Same,
        _ if is_newer(version, release) => NewcomerRelease::Newer,
        Some(latest) if is_newer(release, version) => NewcomerRelease::Gets(BundlePlaces {
            version: release.clone(),
            holders: Vec::new(),
            url: Some(version_url(latest, release)),
        }),
        _ => NewcomerRelease::Lacks(release.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LATEST: &str = "https://example.org/bramble/releases/latest/download/bramble.raucb";

    fn decide(version: &str, releases: &[&str], latest: Option<&str>) -> NewcomerRelease {
        let node = |release: &&str| {
            let mut node = Node::default();
            node.status.state = NodeState::Ready;
            node.description.engine.labels = Some([(SYSTEM_LABEL.to_owned(), (*release).to_owned())].into());
            node
        };
        for_newcomer(version, Vec::from_iter(releases.iter().map(node)).iter(), latest)
    }

    #[test]
    fn an_older_board_gets_the_clusters_release_and_not_the_latest() {
        let NewcomerRelease::Gets(bundle) = decide("0.5.0", &["0.6.1", "0.6.1"], Some(LATEST)) else {
            panic!("no update");
        };
        let url = "https://example.org/bramble/releases/download/v0.6.1/bramble.raucb";
        assert_eq!(
            (bundle.version.as_str(), bundle.url.as_deref()),
            ("0.6.1", Some(url))
        );
    }

    #[test]
    fn no_other_board_is_updated_and_none_is_downgraded() {
        assert_eq!(decide("0.6.1", &["0.6.1"], Some(LATEST)), NewcomerRelease::Same);
        assert_eq!(
            decide("0.5.0", &["0.6.0", "0.6.1"], Some(LATEST)),
            NewcomerRelease::Same
        );
        assert_eq!(decide("0.7.0", &["0.6.1"], Some(LATEST)), NewcomerRelease::Newer);
        assert_eq!(
            decide("0.5.0", &["0.6.1"], None),
            NewcomerRelease::Lacks("0.6.1".into())
        );
        assert_eq!(
            decide("first", &["second"], Some(LATEST)),
            NewcomerRelease::Lacks("second".into())
        );
    }
}

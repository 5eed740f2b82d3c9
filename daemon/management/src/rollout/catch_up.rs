//! The way to the latest release for boards that can't install it directly.
//!
//! Boards work together only across one protocol, and accept only bundles that match their signing keys. So a
//! server keeps the last release of each protocol at a fixed address, and boards install those in turn. Cards in
//! the field rely on these addresses: never change them.

use super::releases::is_upgrade;
use super::{Cluster, blockers, protocol_blocker};
use crate::{BundleManifest, Operation, OperationSpec, OperationState};
use model::{Protocol, Timestamp};

/// The part of GitHub's address of a file of the latest release.
const GITHUB_LATEST: &str = "/releases/latest/download/";
/// How long after an update the owner's wish for the latest release still counts, in seconds.
const WISH_LIFETIME: u64 = 24 * 3600;

/// The next step of the search for the release to install.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Search {
    /// Read the manifest at this URL, and search again with the answer added.
    Ask(String),
    /// The search has ended.
    Done(NextRelease),
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NextRelease {
    /// The bundle's URL, if it is a release on the way to the latest one.
    pub via: Option<String>,
    /// The bundle, whose signature a board has verified; or why there is none.
    pub found: Result<BundleManifest, String>,
}

/// The address of the last release of a protocol, given that of the latest release.
pub fn protocol_url(latest: &str, protocol: Protocol) -> String {
    if let Some((repository, file)) = latest.rsplit_once(GITHUB_LATEST) {
        return format!("{repository}/releases/download/protocol-{protocol}/{file}");
    }

    let (folder, file) = latest.rsplit_once('/').unwrap_or((latest, ""));
    format!("{folder}/protocol-{protocol}/{file}")
}

/// The address of a release, given that of the latest release. Other servers than GitHub have only the latest.
pub(super) fn version_url(latest: &str, version: &str) -> String {
    match latest.rsplit_once(GITHUB_LATEST) {
        Some((repository, file)) => format!("{repository}/releases/download/v{version}/{file}"),
        None => latest.to_owned(),
    }
}

/// Decides which release to install next. `answers` are those to the earlier [`Search::Ask`]s, in order.
pub fn search(latest: &str, cluster: &Cluster, answers: &[Result<BundleManifest, String>]) -> Search {
    let Some((of_latest, of_earlier)) = answers.split_first() else {
        return Search::Ask(latest.to_owned());
    };
    let direct = Search::Done(NextRelease {
        via: None,
        found: of_latest.clone(),
    });

    let Some(own) = oldest_protocol(cluster) else {
        return direct;
    };
    let next = Protocol(own.0.saturating_add(1));
    let is_in_reach = |bundle: &BundleManifest| cluster.boards.len() == 1 || bundle.protocol <= Some(next);
    if of_latest.as_ref().is_ok_and(is_in_reach) {
        return direct;
    }

    // The last release of the boards' own protocol may bring the key that the next protocol is signed with.
    let running = || cluster.boards.iter().filter_map(|board| board.version.as_deref());
    for (number, protocol) in [next, own].into_iter().enumerate() {
        let url = protocol_url(latest, protocol);
        let Some(answer) = of_earlier.get(number) else {
            return Search::Ask(url);
        };

        let is_progress = answer.as_ref().is_ok_and(|bundle| {
            let version = bundle.version.as_deref();
            is_in_reach(bundle) && version.is_some_and(|version| is_upgrade(version, running()))
        });
        if is_progress {
            return Search::Done(NextRelease {
                via: Some(url),
                found: answer.clone(),
            });
        }
    }
    direct
}

/// Boards that are too old for the leader don't count: an update takes them to the cluster's release at once.
fn oldest_protocol(cluster: &Cluster) -> Option<Protocol> {
    let members = cluster
        .boards
        .iter()
        .filter(|board| !cluster.is_incompatible(board));
    members.map(|board| board.protocol).min()
}

/// Explains why the boards can't get to a bundle's protocol, with the address of the release that is missing.
pub fn protocol_gap(latest: &str, cluster: &Cluster, bundle: &BundleManifest) -> Option<String> {
    let blocker = protocol_blocker(cluster, bundle.protocol)?;
    let next = Protocol(oldest_protocol(cluster)?.0.saturating_add(1));

    if bundle.protocol <= Some(next) {
        return Some(blocker);
    }
    Some(format!(
        "{blocker} (looked for at {})",
        protocol_url(latest, next)
    ))
}

/// Everything that keeps the boards from installing a bundle which [`search`] has found.
pub fn obstacles(latest: &str, cluster: &Cluster, bundle: &BundleManifest) -> Vec<String> {
    let mut all = blockers(cluster, bundle.version.as_deref().unwrap_or_default());
    all.extend(protocol_gap(latest, cluster, bundle));
    all
}

/// True if the owner has asked for the latest release, and the last update was a step on the way to it.
pub fn is_catching_up<'a>(operations: impl Iterator<Item = &'a Operation>, now: Timestamp) -> bool {
    let updates = operations.filter_map(|operation| match &operation.spec {
        OperationSpec::UpdateSystem(spec) => Some((operation, spec)),
        _ => None,
    });
    let last = updates.max_by_key(|(operation, _)| operation.meta.created_at);

    last.is_some_and(|(operation, spec)| {
        let age = now.duration_since(operation.meta.created_at).unsigned_abs();
        spec.to_latest && operation.status.state == OperationState::Done && age.as_secs() < WISH_LIFETIME
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rollout::ClusterNode;
    use model::Node;

    const LATEST: &str = "http://nas/bramble.raucb";

    fn boards(count: usize, version: &str, protocol: u32) -> Cluster {
        let board = ClusterNode {
            ready: true,
            version: Some(version.to_owned()),
            protocol: Protocol(protocol),
            ..ClusterNode::of(&Node::default())
        };
        Cluster {
            boards: vec![board; count],
            lacking: Vec::new(),
        }
    }

    /// Searches a server that has these bundles: each with its folder, version and protocol.
    fn find(cluster: &Cluster, server: &[(&str, &str, u32)]) -> NextRelease {
        let mut answers = Vec::new();
        loop {
            let url = match search(LATEST, cluster, &answers) {
                Search::Ask(url) => url,
                Search::Done(next) => return next,
            };

            let mut bundles = server.iter();
            let found = bundles.find(|(folder, ..)| url == format!("http://nas/{folder}bramble.raucb"));
            let found = found.map(|(_, version, protocol)| BundleManifest {
                version: Some((*version).to_owned()),
                protocol: Some(Protocol(*protocol)),
                ..BundleManifest::default()
            });
            answers.push(found.ok_or(url));
        }
    }

    fn version(next: &NextRelease) -> Option<&str> {
        next.found.as_ref().ok()?.version.as_deref()
    }

    #[test]
    fn addresses_of_protocols_follow_from_the_latest_one() {
        let github = "https://github.com/o/r/releases/latest/download/bramble.raucb";
        assert_eq!(
            protocol_url(github, Protocol(6)),
            "https://github.com/o/r/releases/download/protocol-6/bramble.raucb"
        );
        assert_eq!(
            protocol_url(LATEST, Protocol(6)),
            "http://nas/protocol-6/bramble.raucb"
        );
    }

    #[test]
    fn a_cluster_goes_through_each_protocol_and_a_single_board_skips_them() {
        let server = [("", "4", 8), ("protocol-6/", "2", 6), ("protocol-7/", "3", 7)];
        for (cluster, expected, is_on_the_way) in [
            (boards(3, "1", 5), "2", true),
            (boards(3, "2", 6), "3", true),
            (boards(3, "3", 7), "4", false),
            (boards(1, "1", 5), "4", false),
        ] {
            let next = find(&cluster, &server);
            assert_eq!(
                (version(&next), next.via.is_some()),
                (Some(expected), is_on_the_way)
            );
        }
    }

    #[test]
    fn a_new_signing_key_comes_with_the_last_release_of_the_own_protocol() {
        let verifiable = [("protocol-5/", "1.9", 5)];
        assert_eq!(version(&find(&boards(1, "1", 5), &verifiable)), Some("1.9"));
        assert_eq!(
            find(&boards(1, "1.9", 5), &verifiable).found,
            Err(LATEST.to_owned())
        );
    }

    #[test]
    fn a_gap_names_the_missing_address() {
        let cluster = boards(3, "1", 5);
        let next = find(&cluster, &[("", "4", 8), ("protocol-6/", "4", 8)]);
        assert_eq!(next.via, None);

        let said = obstacles(LATEST, &cluster, &next.found.unwrap()).join("; ");
        assert!(said.contains("http://nas/protocol-6/bramble.raucb"), "{said}");
    }
}

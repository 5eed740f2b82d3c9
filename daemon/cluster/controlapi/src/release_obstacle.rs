//! What keeps the cluster from new releases, and since when. The start is stored, so that it outlasts leaders.

use crate::ClusterView;
use crate::polls;
use management::rollout::{self, ClusterNode, catch_up, newer_release};
use management::{OperationSpec, ReleaseCheck};
use model::{Node, NodeRole, Timestamp};
use state::{Transaction, View};
use std::sync::Arc;

/// The boards, as far as the choice of a release depends on them.
pub fn boards(cluster: &ClusterView) -> rollout::Cluster {
    let board = |node: &Arc<Node>| ClusterNode {
        manager: node.membership.role == NodeRole::Manager,
        ..ClusterNode::of(&cluster.node(node))
    };
    rollout::Cluster {
        boards: cluster.view.nodes().map(board).collect(),
        lacking: Vec::new(),
    }
}

/// This leader's last look at the URL that the cluster polls.
pub(crate) fn last_check(cluster: &ClusterView) -> Option<&ReleaseCheck> {
    let check = cluster.reports.release.as_deref()?;
    (polls::releases_url(cluster)? == check.url).then_some(check)
}

/// The reasons why a newer release that was found can't be installed; none while an update is under way.
pub(crate) fn of(cluster: &ClusterView, check: &ReleaseCheck) -> Option<String> {
    newer_release(check, cluster.view.nodes().map(AsRef::as_ref))?;

    let mut open = cluster
        .view
        .operations()
        .filter(|one| !one.status.state.has_ended());
    if open.any(|one| matches!(one.spec, OperationSpec::UpdateSystem(_))) {
        return None;
    }

    let all = catch_up::obstacles(&check.url, &boards(cluster), check.found.as_ref().ok()?);
    (!all.is_empty()).then(|| all.join("; "))
}

/// The start to store, if the stored one is out of date.
pub fn news(cluster: &ClusterView) -> Option<Option<Timestamp>> {
    let stored = cluster.view.cluster()?.release_blocked_since;
    let is_blocked = match last_check(cluster) {
        Some(check) => check.found.is_err() || of(cluster, check).is_some(),
        // A new leader has not looked yet.
        None if polls::releases_url(cluster).is_some() => return None,
        None => false,
    };

    // A start in the future comes from a wrong clock.
    let since = is_blocked.then(|| stored.map_or(cluster.now, |since| since.min(cluster.now)));
    (since != stored).then_some(since)
}

/// Stores the start.
pub fn record(view: &View, since: Option<Timestamp>) -> Transaction {
    let mut transaction = Transaction::new();
    if let Some(cluster) = view.cluster() {
        transaction.update(model::Cluster {
            release_blocked_since: since,
            ..(**cluster).clone()
        });
    }
    transaction
}

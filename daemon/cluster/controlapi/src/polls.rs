//! When the leader asks servers outside for news: registries for the tags that services follow, and a URL for the latest release.

use crate::ClusterView;
use management::rollout::catch_up::is_catching_up;
use management::rollout::{ReleasePolicy, newer_release};
use model::{Node, NodeRole, NodeState, Service, UPDATE_LABEL, tag_and_digest};
use spec::LabelOptions;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const RELEASE_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// The interval after a failure.
const RELEASE_RETRY: Duration = Duration::from_secs(3600);

/// The services to poll, each with the time until its next check. The service with the oldest answer comes first.
pub fn tags(cluster: &ClusterView) -> Vec<(Duration, Arc<Service>)> {
    if cluster.reports.leader.is_none() {
        return Vec::new();
    }
    let mut by_age = BTreeMap::new();
    let services = cluster.view.services();
    for service in services.filter(|service| service.spec.labels.contains_key(UPDATE_LABEL)) {
        let (policy, image) = (
            LabelOptions::checked(&service.spec.labels).update,
            service.spec.image(),
        );
        if policy.is_on() && tag_and_digest(image).is_some() {
            let last = cluster.reports.image_checks.get(&service.id);
            let last = last.filter(|last| last.image == image);
            let wait = last.map_or(Duration::ZERO, |last| policy.next_check(last, cluster.now));
            by_age.insert((last.map(|last| last.at), &service.id), (wait, service.clone()));
        }
    }
    by_age.into_values().collect()
}

/// The URL of the latest release, if the cluster looks for releases, or is on its way to that release.
pub(crate) fn releases_url(cluster: &ClusterView) -> Option<String> {
    let nodes = cluster.view.nodes().map(AsRef::as_ref);
    let policy = ReleasePolicy::of(&cluster.view.cluster()?.spec, nodes);

    let operations = cluster.view.operations().map(AsRef::as_ref);
    let is_polled = policy.polled_url().is_some() || is_catching_up(operations, cluster.now);
    policy.url.filter(|_| is_polled)
}

/// The releases' URL if it is due, and a board that can verify its bundle.
pub fn release(cluster: &ClusterView) -> Option<(String, Node)> {
    let url = releases_url(cluster)?;
    let is_fresh = cluster.reports.release.as_ref().is_some_and(|last| {
        let interval = if last.found.is_ok() {
            RELEASE_INTERVAL
        } else {
            RELEASE_RETRY
        };
        // Once a release on the way is installed, the next one is due.
        let nodes = cluster.view.nodes().map(AsRef::as_ref);
        let is_passed = last.via.is_some() && newer_release(last, nodes).is_none();

        last.url == url && !is_passed && cluster.now.duration_since(last.at).unsigned_abs() < interval
    });

    let boards = cluster.view.nodes().filter(|node| !is_fresh && node.runs_image());
    let ready = boards
        .map(|node| cluster.node(node))
        .filter(|node| node.status.state == NodeState::Ready);
    Some((url, ready.max_by_key(|node| node.spec.role == NodeRole::Manager)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use management::{BundleManifest, ReleaseCheck};
    use model::{Cluster, ImageCheck, Timestamp};
    use plan::{NodeReport, Reports};
    use serde_json::json;
    use state::{Transaction, View};

    const HOUR: Duration = Duration::from_secs(3600);
    const URL: &str = "https://example.org/latest.raucb";

    /// The cluster so many hours after the answers in `reports`.
    fn after(hours: u32, objects: &Transaction, reports: &Reports) -> ClusterView {
        ClusterView {
            view: View::default().apply(1, objects).unwrap(),
            reports: Arc::new(reports.clone()),
            now: Timestamp::default() + HOUR * hours,
            ..ClusterView::default()
        }
    }

    #[test]
    fn only_the_leader_polls_tags_and_an_answer_counts_only_for_its_image() {
        let (mut objects, mut reports) = (Transaction::new(), Reports::default());
        for (name, mode, answered) in [
            ("fresh", "auto", "app:1@sha256:2"),
            ("redeployed", "notify", "app:1@sha256:1"),
            ("off", "off", ""),
        ] {
            let spec = json!({ "Name": name, "Labels": { UPDATE_LABEL: mode }, "TaskTemplate": { "ContainerSpec": { "Image": "app:1@sha256:2" } } });
            objects.create(serde_json::from_value::<Service>(json!({ "ID": name, "Spec": spec })).unwrap());
            let check = ImageCheck {
                image: answered.to_owned(),
                ..ImageCheck::default()
            };
            reports.image_checks.insert(name.into(), check);
        }
        assert!(tags(&after(1, &objects, &reports)).is_empty());
        reports.leader = Some("leader".into());
        let due = tags(&after(1, &objects, &reports));
        let due = Vec::from_iter(due.iter().map(|(wait, service)| (service.id.as_str(), *wait)));
        assert_eq!(due, [("redeployed", Duration::ZERO), ("fresh", HOUR * 5)]);
    }

    #[test]
    fn a_release_is_looked_for_daily_and_hourly_after_a_failure() {
        let (mut objects, mut reports) = (Transaction::new(), Reports::default());
        let mut cluster = Cluster::default();
        model::settings::RELEASES_URL.set(&mut cluster.spec, model::settings::Value::parse(URL));
        let board = json!({ "ID": "board", "Description": { "Engine": { "Labels": { model::SYSTEM_LABEL: "1.0" } } } });
        objects
            .create(cluster)
            .create(serde_json::from_value::<Node>(board).unwrap());
        assert_eq!(release(&after(0, &objects, &reports)), None, "no board is ready");
        let report = NodeReport {
            state: NodeState::Ready,
            ..NodeReport::default()
        };
        reports.nodes.insert("board".into(), report);
        assert_eq!(release(&after(0, &objects, &reports)).unwrap().0, URL);

        let (found, failed) = (Ok(BundleManifest::default()), Err("timed out".to_owned()));
        for (url, found, hours, is_due) in [
            (URL, &found, 23, false),
            (URL, &found, 24, true),
            (URL, &failed, 0, false),
            (URL, &failed, 1, true),
            ("https://example.org/earlier.raucb", &found, 0, true),
        ] {
            reports.release = Some(Arc::new(ReleaseCheck {
                url: url.to_owned(),
                via: None,
                at: Timestamp::default(),
                found: found.clone(),
            }));
            assert_eq!(
                release(&after(hours, &objects, &reports)).is_some(),
                is_due,
                "{url} {found:?} {hours}"
            );
        }
    }
}

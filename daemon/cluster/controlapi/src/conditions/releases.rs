//! The condition that tells of a new release, or of what keeps the cluster from it.

use crate::{ClusterView, release_obstacle};
use management::rollout::{ReleasePolicy, newer_release};
use management::{OperationSpec, ReleaseCheck};
use model::{AppUpdateMode, Condition, ConditionKind, Subject};

/// An obstacle that has lasted this many seconds is a warning.
const PATIENCE: i64 = 7 * 24 * 3600;

pub(super) fn condition(cluster: &ClusterView) -> Option<Condition> {
    let check = release_obstacle::last_check(cluster)?;
    let condition = match &check.found {
        Ok(_) => of_release(cluster, check)?,
        Err(error) => {
            let message = format!("looking for a new release failed: {error}");
            let advice = "it is retried every hour; bramble update --releases off stops that";
            of_obstacle(cluster, ConditionKind::ReleaseCheckFailed, &message).advise(advice)
        }
    };
    Some(condition.about(Subject::cluster()))
}

/// A hint of this kind at first, and a warning after a week.
fn of_obstacle(cluster: &ClusterView, hint: ConditionKind, message: &str) -> Condition {
    let since = cluster
        .view
        .cluster()
        .and_then(|stored| stored.release_blocked_since);
    let Some(since) = since.filter(|since| cluster.seconds_since(*since) >= PATIENCE) else {
        return Condition::new(hint, message);
    };

    let date = since.strftime("%Y-%m-%d");
    let message = format!("updates have been blocked since {date}: {message}");
    Condition::new(ConditionKind::ReleaseBlocked, message).since(since)
}

fn of_release(cluster: &ClusterView, check: &ReleaseCheck) -> Option<Condition> {
    let nodes = || cluster.view.nodes().map(AsRef::as_ref);
    let version = newer_release(check, nodes())?;

    let attempts = cluster.view.operations().filter(
        |one| matches!(&one.spec, OperationSpec::UpdateSystem(spec) if spec.bundle.version == version),
    );
    let last = attempts.max_by_key(|one| one.meta.created_at);
    let tried = cluster.view.tried_release(version);
    let failure = match last {
        Some(last) if last.is_automatic => last.status.error.as_ref(),
        Some(_) => None,
        None => tried.and_then(|tried| tried.failure.as_ref()),
    };
    if let Some(error) = failure {
        let message = format!("installing Bramble {version} failed: {error}");
        let failed = Condition::new(ConditionKind::ReleaseFailed, message);
        return Some(failed.advise("remove the cause, and run bramble update --latest"));
    }
    if last.is_some_and(|last| !last.status.state.has_ended()) {
        return None;
    }

    if let Some(obstacle) = release_obstacle::of(cluster, check) {
        let message = format!("Bramble {version} is out, but can't be installed: {obstacle}");
        let advice = "remove the obstacle; bramble update --latest --dry-run checks again";
        return Some(of_obstacle(cluster, ConditionKind::ReleaseAvailable, &message).advise(advice));
    }

    let policy = ReleasePolicy::of(&cluster.view.cluster()?.spec, nodes());
    let advice = match policy.mode {
        AppUpdateMode::Auto if last.is_none() && tried.is_none() => format!(
            "it is installed in the window {}, or now by bramble update --latest",
            policy.window
        ),
        _ => "install it with bramble update --latest".to_owned(),
    };
    let message = match check.via {
        Some(_) => format!("Bramble {version} is the next step to the latest release"),
        None => format!("Bramble {version} is out"),
    };
    Some(Condition::new(ConditionKind::ReleaseAvailable, message).advise(advice))
}

#[cfg(test)]
mod tests {
    use super::*;
    use management::BundleManifest;
    use model::settings::{RELEASES, RELEASES_URL, Value};
    use model::{Cluster, Node, NodeState, Protocol, Timestamp};
    use serde_json::json;
    use state::{Transaction, View};
    use std::sync::Arc;

    const URL: &str = "http://nas/bramble.raucb";

    /// Two boards with version 1 that install releases by themselves, and have found this.
    fn with_check(found: Result<BundleManifest, String>) -> ClusterView {
        let (mut objects, mut reports) = (Transaction::new(), plan::Reports::default());
        let mut cluster = Cluster::default();
        RELEASES_URL.set(&mut cluster.spec, Value::parse(URL));
        RELEASES.set(&mut cluster.spec, Some(AppUpdateMode::Auto));
        objects.create(cluster);

        for id in ["a", "b"] {
            let engine = json!({ "Labels": { model::SYSTEM_LABEL: "1" } });
            let node = json!({ "ID": id, "Description": { "Hostname": id, "Engine": engine } });
            objects.create(serde_json::from_value::<Node>(node).unwrap());
            reports.nodes.entry(id.into()).or_default().state = NodeState::Ready;
        }

        reports.release = Some(Arc::new(ReleaseCheck {
            url: URL.to_owned(),
            via: None,
            at: Timestamp::default(),
            found,
        }));
        ClusterView {
            view: View::default().apply(1, &objects).unwrap(),
            reports: Arc::new(reports),
            ..ClusterView::default()
        }
    }

    fn bundle(protocol: u32) -> Result<BundleManifest, String> {
        Ok(BundleManifest {
            version: Some("2".to_owned()),
            protocol: Some(Protocol(protocol)),
            ..BundleManifest::default()
        })
    }

    #[test]
    fn an_obstacle_is_named_at_once_and_is_a_warning_after_a_week() {
        for (found, says) in [
            (bundle(9), "too new"),
            (Err("bad signature".to_owned()), "bad signature"),
        ] {
            let mut cluster = with_check(found);
            let hint = condition(&cluster).unwrap();
            assert!(!hint.is_warning() && hint.message.contains(says), "{hint:?}");
            assert!(!hint.advice.contains("it is installed"), "{hint:?}");

            let start = release_obstacle::record(&cluster.view, release_obstacle::news(&cluster).unwrap());
            cluster.view = cluster.view.apply(2, &start).unwrap();
            cluster.now = Timestamp::from_second(PATIENCE).unwrap();
            assert_eq!(
                release_obstacle::news(&cluster),
                None,
                "the start is written once"
            );
            assert_eq!(condition(&cluster).unwrap().kind, ConditionKind::ReleaseBlocked);

            cluster.reports = Arc::default();
            assert_eq!(
                release_obstacle::news(&cluster),
                None,
                "a new leader keeps the start"
            );

            cluster.reports = with_check(bundle(2)).reports;
            assert_eq!(release_obstacle::news(&cluster), Some(None));
            assert!(condition(&cluster).unwrap().advice.contains("it is installed"));
        }
    }
}

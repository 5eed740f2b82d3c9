//! The condition that tells of a new release.

use crate::ClusterView;
use management::OperationSpec;
use management::rollout::{ReleasePolicy, newer_release};
use model::{AppUpdateMode, Condition, ConditionKind, Subject};

pub(super) fn condition(cluster: &ClusterView) -> Option<Condition> {
    let (check, nodes) = (cluster.reports.release.as_ref()?, || {
        cluster.view.nodes().map(AsRef::as_ref)
    });
    let policy = ReleasePolicy::of(&cluster.view.cluster()?.spec, nodes());
    policy.polled_url().filter(|url| *url == check.url)?;
    let about = |kind, message| Condition::new(kind, message).about(Subject::cluster());
    if let Err(error) = &check.found {
        let failed = about(
            ConditionKind::ReleaseCheckFailed,
            format!("looking for a new release failed: {error}"),
        );
        return Some(failed.advise("it is retried every hour; bramble update --releases off stops that"));
    }
    let version = newer_release(check, nodes())?;
    let attempts = cluster.view.operations();
    let attempts = attempts.filter(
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
        let failed = about(
            ConditionKind::ReleaseFailed,
            format!("installing Bramble {version} failed: {error}"),
        );
        return Some(failed.advise("remove the cause, and run bramble update --latest"));
    }
    let advice = match policy.mode {
        AppUpdateMode::Auto if last.is_none() && tried.is_none() => format!(
            "it is installed in the window {}, or now by bramble update --latest",
            policy.window
        ),
        _ => "install it with bramble update --latest".to_owned(),
    };
    let is_being_installed = last.is_some_and(|last| !last.status.state.has_ended());
    (!is_being_installed).then(|| {
        about(
            ConditionKind::ReleaseAvailable,
            format!("Bramble {version} is out"),
        )
        .advise(advice)
    })
}

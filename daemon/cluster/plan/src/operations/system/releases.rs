//! Installs a new release in the owner's time window, if the owner has asked for that.

use crate::draft::Draft;
use crate::operations::begin_automatic;
use management::rollout::{ReleasePolicy, newer_release, protocol_blocker};
use management::{BundlePlaces, OperationSpec, UPDATE_STEP_MINUTES, UpdateSystem};
use model::{AppUpdateMode, Protocol, UPDATE_FAILED_LABEL};
use spec::UpdateWindow;

pub(in crate::operations) fn apply(draft: &mut Draft<'_>) {
    let Some((check, cluster)) = draft.reports.release.clone().zip(draft.cluster()) else {
        return;
    };
    let nodes = || draft.nodes().map(AsRef::as_ref);
    let policy = ReleasePolicy::of(&cluster.spec, nodes());
    let is_wanted = policy.mode == AppUpdateMode::Auto && policy.url.as_ref() == Some(&check.url);
    let Some(version) =
        newer_release(&check, nodes()).filter(|version| is_wanted && !was_tried(draft, version))
    else {
        return;
    };
    let Ok(window) = UpdateWindow::parse(&policy.window) else {
        return;
    };
    if let Some(opening) = window.closed_until(draft.now) {
        return draft.wake(opening);
    }
    let spec = UpdateSystem {
        bundle: BundlePlaces {
            version: version.to_owned(),
            holders: Vec::new(),
            url: policy.url,
        },
        minutes: UPDATE_STEP_MINUTES,
    };
    let protocol = check.found.as_ref().ok().and_then(|found| found.protocol);
    let fits = protocol >= Some(Protocol::V3) && protocol_blocker(&super::look(draft), protocol).is_none();
    match super::check(draft, &spec) {
        Ok(title) if fits => begin_automatic(
            draft,
            OperationSpec::UpdateSystem(spec),
            title,
            "a new release is out",
        ),
        // A board that is off may return within the window.
        _ => draft.retry(crate::draft::Subject::Volumes),
    }
}

/// A release that failed or was cancelled is left to the owner. Boards remember a failed trial for longer than the list of operations does.
fn was_tried(draft: &Draft<'_>, version: &str) -> bool {
    let mut failures = draft
        .nodes()
        .filter_map(|node| node.description.engine_label(UPDATE_FAILED_LABEL));
    failures.any(|why| why.contains(&format!(" with {version} ")))
        || draft.operations().any(
            |one| matches!(&one.spec, OperationSpec::UpdateSystem(spec) if spec.bundle.version == version),
        )
}

//! Installs a new release in the owner's time window, or at once on the way to the latest release, if the owner
//! has asked for that. Remembers the releases that were tried.

use crate::draft::Draft;
use crate::operations::begin_automatic;
use crate::previous_release;
use management::rollout::catch_up::is_catching_up;
use management::rollout::{ReleasePolicy, TriedRelease, is_newer, newer_release, protocol_blocker};
use management::{BundlePlaces, Operation, OperationSpec, UPDATE_STEP_MINUTES, UpdateSystem};
use model::{AppUpdateMode, Meta, Node, NodeRole, Protocol, SYSTEM_LABEL, UPDATE_FAILED_VERSION_LABEL};
use spec::UpdateWindow;
use state::Format;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The tried releases that are remembered.
const MAX_TRIED: usize = 32;

pub(in crate::operations) fn apply(draft: &mut Draft<'_>) {
    let Some((check, cluster)) = draft.reports.release.clone().zip(draft.cluster()) else {
        return;
    };
    let nodes = || draft.nodes().map(AsRef::as_ref);
    let policy = ReleasePolicy::of(&cluster.spec, nodes());
    let is_asked_for = is_catching_up(draft.operations().map(AsRef::as_ref), draft.now);
    let is_wanted =
        (is_asked_for || policy.mode == AppUpdateMode::Auto) && policy.url.as_ref() == Some(&check.url);
    let Some(version) =
        newer_release(&check, nodes()).filter(|version| is_wanted && !was_tried(draft, version))
    else {
        return;
    };
    let Ok(window) = UpdateWindow::parse(&policy.window) else {
        return;
    };
    if let Some(opening) = window.closed_until(draft.now).filter(|_| !is_asked_for) {
        return draft.wake(opening);
    }
    let spec = UpdateSystem {
        bundle: BundlePlaces {
            version: version.to_owned(),
            holders: Vec::new(),
            url: check.via.clone().or(policy.url),
        },
        minutes: UPDATE_STEP_MINUTES,
        to_latest: is_asked_for && check.via.is_some(),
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

/// A release that failed, or that the owner has cancelled or reverted, is left to the owner.
fn was_tried(draft: &Draft<'_>, version: &str) -> bool {
    // An owner may have tried the release on a single board, without an operation.
    let has_failed_trial = |node: &Node| {
        let failed = node.description.engine_label(UPDATE_FAILED_VERSION_LABEL);
        failed.is_some_and(|failed| failed == version) || previous_release::has_failed_trial(node, version)
    };

    draft.tried_release(version).is_some()
        || updates(draft).iter().any(|(_, tried)| *tried == version)
        || draft.nodes().any(|node| has_failed_trial(node))
}

/// The system updates with their versions, the oldest first.
fn updates<'d>(draft: &'d Draft<'_>) -> Vec<(&'d Operation, &'d str)> {
    let all = draft.operations().filter_map(|operation| match &operation.spec {
        OperationSpec::UpdateSystem(spec) => Some((&**operation, spec.bundle.version.as_str())),
        _ => None,
    });

    let mut all: Vec<_> = all.collect();
    all.sort_by_key(|(operation, _)| operation.meta.created_at);
    all
}

/// Stores the releases of the system updates, and forgets those that all boards have left behind.
pub(in crate::operations) fn remember(draft: &mut Draft<'_>) {
    let updates = updates(draft);
    let is_unused = updates.is_empty() && draft.tried_releases().next().is_none();
    if is_unused || draft.manager_before(Format::Facts).is_some() {
        return;
    }

    let stored = draft.tried_releases();
    let mut all: BTreeMap<&str, TriedRelease> = stored
        .map(|tried| (tried.release.as_str(), TriedRelease::clone(tried)))
        .collect();

    for (operation, version) in updates {
        // The update that brought this release to the managers stores nothing: the new format would keep
        // them from returning to their other slot.
        if !all.contains_key(version) && !is_ahead_of_managers(draft, version) {
            continue;
        }

        let tried = all.entry(version).or_insert_with(|| TriedRelease {
            release: version.to_owned(),
            meta: Meta::new(operation.meta.created_at),
            failure: None,
        });
        tried.failure = if operation.is_automatic {
            operation.status.error.clone()
        } else {
            None
        };
    }

    let mut all: Vec<TriedRelease> = all.into_values().collect();
    all.retain(|tried| !is_left_behind(draft, &tried.release));
    all.sort_by_key(|tried| Reverse(tried.meta.created_at));
    all.truncate(MAX_TRIED);
    draft.set_tried_releases(all);
}

/// True of the last system update while it is the only record of its release.
pub(in crate::operations) fn is_only_record(draft: &Draft<'_>, operation: &Operation) -> bool {
    let last = updates(draft).pop();
    last.is_some_and(|(last, version)| last.id == operation.id && draft.tried_release(version).is_none())
}

fn is_ahead_of_managers(draft: &Draft<'_>, version: &str) -> bool {
    let managers = draft.nodes().filter(|node| node.spec.role == NodeRole::Manager);
    let mut systems = managers.filter_map(|node| node.description.engine_label(SYSTEM_LABEL));
    systems.all(|system| is_newer(version, system))
}

fn is_left_behind(draft: &Draft<'_>, version: &str) -> bool {
    let mut systems = draft
        .nodes()
        .filter_map(|node| node.description.engine_label(SYSTEM_LABEL));
    systems.all(|system| is_newer(system, version))
}

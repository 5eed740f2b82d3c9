//! The stored state of a service's updates. It changes only for news, so a check that finds nothing writes nothing.

use crate::draft::Draft;
use crate::draft::time::{SKEW, after};
use model::{AppFailure, AppUpdates, ImageCheck, NewerImage, Service, ServiceId, tag_and_digest};

/// Digests that are remembered as tried.
const MAX_TRIED: usize = 16;
/// Characters of an error that are stored.
const MAX_ERROR: usize = 1000;

/// The last check, if it was made for the image that the service has now.
pub(super) fn check<'d>(draft: &'d Draft<'_>, service: &Service) -> Option<&'d ImageCheck> {
    let check = draft.reports.image_checks.get(&service.id);
    check.filter(|check| check.image == service.spec.image())
}

pub(in crate::operations) fn failure(service: &Service) -> Option<&AppFailure> {
    service.updates.as_ref()?.failure.as_ref()
}

/// The stored state, brought up to date with the service's image and the last check.
pub(super) fn current(draft: &Draft<'_>, service: &Service) -> AppUpdates {
    let mut updates = service.updates.as_deref().cloned().unwrap_or_default();
    let image = service.spec.image();
    let known = updates.newer.take().filter(|newer| newer.replaces == image);
    // A time in the future comes from clock skew, and would delay the minimum age.
    let known = known.filter(|newer| newer.since <= after(draft.now, SKEW));
    let answer = check(draft, service).and_then(|check| Some((check.digest.as_ref()?, check.at)));
    updates.newer = match answer {
        Some((digest, _)) if digest_of(image) == Some(digest.as_str()) => None,
        Some((digest, at)) if known.as_ref().is_none_or(|known| known.digest != *digest) => {
            Some(NewerImage {
                digest: digest.clone(),
                replaces: image.to_owned(),
                since: at.min(draft.now),
            })
        }
        _ => known.clone(),
    };
    if updates.newer.is_none() || updates.newer != known {
        updates.postponed = None;
    }
    // A user has gone back from that image.
    let previous = service.previous_spec.as_ref();
    let previous = previous.and_then(|previous| digest_of(previous.image()));
    let newer = updates.newer.as_ref().map(|newer| newer.digest.as_str());
    if let Some(digest) = previous.filter(|_| previous == newer) {
        add_tried(&mut updates, digest);
    }
    updates
}

pub(super) fn digest_of(image: &str) -> Option<&str> {
    tag_and_digest(image).map(|(_, digest)| digest)
}

/// An image's digest, or its name if it has none.
pub(super) fn name_of(image: &str) -> &str {
    image.split_once('@').map_or(image, |(_, digest)| digest)
}

pub(super) fn add_tried(updates: &mut AppUpdates, digest: &str) {
    if !updates.tried.iter().any(|tried| tried == digest) {
        updates.tried.insert(0, digest.to_owned());
        updates.tried.truncate(MAX_TRIED);
    }
}

pub(super) fn shortened(error: &str) -> String {
    error.chars().take(MAX_ERROR).collect()
}

pub(super) fn edit(draft: &mut Draft<'_>, id: &ServiceId, change: impl FnOnce(&mut AppUpdates)) {
    draft.edit_service(id, |service| {
        let mut updates = service.updates.take().unwrap_or_default();
        change(&mut updates);
        service.updates = Some(updates).filter(|updates| **updates != AppUpdates::default());
    });
}

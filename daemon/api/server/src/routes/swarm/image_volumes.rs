//! The volumes that an image declares, for Docker's update of a service. That update may run without an
//! operation, so the leader reads the image's config before the commit.

use crate::registry_auth;
use crate::state::ApiState;
use crate::unconfirmed_images::printable;
use axum::http::HeaderMap;
use controlapi::PublicView;
use model::{Service, ServiceSpec};
use std::time::Duration;

/// For the image's config. Docker's client waits meanwhile.
const TIMEOUT: Duration = Duration::from_secs(15);

/// Mounts a named volume at each declared path that has no mount. Returns the warnings.
pub(super) async fn add(
    state: &ApiState,
    view: &PublicView,
    headers: &HeaderMap,
    spec: &mut ServiceSpec,
    current: &Service,
) -> Vec<String> {
    // A stack's file lacks the mounts that an earlier update has added.
    let named = spec::named_image_volumes(&current.spec).filter_map(|mount| mount.target.clone());
    let dropped = spec::missing_image_volumes(spec, &Vec::from_iter(named));
    let is_due = spec.image() != current.spec.image() || !dropped.is_empty();
    if !is_due || !spec::keeps_image_volumes(spec, view.is_app_deployed(current)) {
        return Vec::new();
    }

    let declared = tokio::time::timeout(TIMEOUT, declared(state, view, headers, spec)).await;
    let missing = match declared {
        Ok(Some(declared)) => spec::missing_image_volumes(spec, &declared),
        // The same image has declared these paths before.
        _ if spec.image() == current.spec.image() => dropped,
        _ => return Vec::new(),
    };
    if missing.is_empty() {
        return Vec::new();
    }

    let places = missing
        .iter()
        .filter_map(|mount| mount.source.as_ref().zip(mount.target.as_ref()));
    let warnings = places.map(|(name, target)| {
        printable(&format!(
            "the image keeps files at {target}, so the volume {name} is mounted there. If the files are \
             disposable, mount a tmpfs instead"
        ))
    });
    let warnings = warnings.collect();

    let container = spec.task_template.container_spec.get_or_insert_default();
    container.mounts.get_or_insert_default().extend(missing);
    warnings
}

/// None if the image has no digest, or neither a board nor its registry has the image.
async fn declared(
    state: &ApiState,
    view: &PublicView,
    headers: &HeaderMap,
    spec: &ServiceSpec,
) -> Option<Vec<String>> {
    let stored = view.reveal_registry_login(spec.registry());
    if let Ok(declared) = state
        .backend
        .image_volumes(spec.image(), registry_auth(headers))
        .await
    {
        return Some(declared);
    }
    state
        .backend
        .image_volumes(spec.image(), Some(stored?))
        .await
        .ok()
}

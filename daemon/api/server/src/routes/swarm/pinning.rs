//! Digests for `docker service update --image` of release 29.
//!
//! That command doesn't ask for the tag's digest, with or without `--no-resolve-image` (docker/cli issue 7302). The service would keep whichever
//! image a board has under the tag, so the leader does what earlier releases of the command do.

use crate::state::ApiState;
use crate::unconfirmed_images::{self, image_of};
use crate::{Error, registry_auth};
use axum::http::HeaderMap;
use model::distribution::Fallback;
use model::{Service, ServiceSpec};

/// Adds the digest and the platforms to an update that names a new image by its tag alone. Returns a warning if no registry has confirmed the image.
pub(super) async fn pin(
    state: &ApiState,
    headers: &HeaderMap,
    spec: &mut ServiceSpec,
    current: &Service,
) -> Option<String> {
    let name = new_tag(spec, &current.spec)?.to_owned();
    let fallback = match state.backend.resolve_image(&name, registry_auth(headers)).await {
        Ok(mut found) => {
            let tasks = &mut spec.task_template;
            tasks.container_spec.as_mut()?.image = Some(format!("{name}@{}", found.digest));
            found.platforms.retain(|platform| {
                platform
                    .architecture
                    .as_ref()
                    .is_some_and(|name| !name.is_empty())
            });
            if !found.platforms.is_empty() {
                tasks.placement.get_or_insert_default().platforms = Some(found.platforms);
            }
            found.fallback?
        }
        Err(error @ Error::Internal(_)) => Fallback::without_image(&name, &error),
        Err(error) => {
            let warning =
                format!("image {name} has no digest, so boards may run different versions of it: {error}");
            return Some(unconfirmed_images::printable(&warning));
        }
    };
    let warning = fallback.warning.as_deref().map(unconfirmed_images::printable);
    unconfirmed_images::settle_with(&Fallback { warning, ..fallback }, spec, Some(current))
}

/// The image of an update, if it has no digest and is not simply the current one.
fn new_tag<'a>(spec: &'a ServiceSpec, current: &ServiceSpec) -> Option<&'a str> {
    image_of(spec).filter(|image| !image.contains('@') && Some(*image) != image_of(current))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_tag_that_the_update_names_is_looked_up() {
        let spec = |image| {
            serde_json::from_value(json!({ "TaskTemplate": { "ContainerSpec": { "Image": image } } }))
                .unwrap()
        };
        for (current, sent, is_looked_up) in [
            ("a:1@old", "a:1", true),
            ("a:1", "a:2", true),
            ("a:1", "a:1", false),
            ("a:1@old", "a:2@given", false),
        ] {
            assert_eq!(
                new_tag(&spec(sent), &spec(current)).is_some(),
                is_looked_up,
                "{current} to {sent}"
            );
        }
    }
}

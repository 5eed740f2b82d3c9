//! The mark by which boards know the services that the role `deploy` has defined (`spec/src/confinement.rs`).

use super::Origin;
use super::access::reserved_volumes;
use model::{AccessRole, ContainerSpec, Labels, ServiceSpec};
use spec::{CONFINED, LabelOptions, OWN_TUNNEL, is_confined, is_own_tunnel, is_privileged};
use state::View;

/// Sets the mark by the role and the stored spec alone. Scaling or restarting a service keeps the mark, for every role.
pub fn mark(role: AccessRole, spec: &mut ServiceSpec, old: Option<&ServiceSpec>) {
    spec.labels.remove(CONFINED);
    let confined = match (role, old) {
        (AccessRole::Admin, old) => {
            old.is_some_and(|old| is_confined(&old.labels) && program(old) == program(spec))
        }
        (_, Some(old)) => is_confined(&old.labels) || redefines(old, spec),
        (_, None) => true,
    };
    if confined {
        confine(role, spec, old);
    }
}

/// An administrator's tunnel stays the administrator's, also after a change by another role.
fn confine(role: AccessRole, spec: &mut ServiceSpec, old: Option<&ServiceSpec>) {
    let is_own = match old.filter(|old| LabelOptions::checked(&old.labels).is_tunnel) {
        Some(tunnel) => is_own_tunnel(&tunnel.labels),
        None => role < AccessRole::Admin,
    };
    let value = if is_own && LabelOptions::checked(&spec.labels).is_tunnel {
        OWN_TUNNEL
    } else {
        "true"
    };
    spec.labels.insert(CONFINED.to_owned(), value.to_owned());
}

/// True if a spec from a file has taken over settings that the role `deploy` may have made. That role can't write them without the mark.
pub fn keeps_foreign_settings(old: &ServiceSpec, new: &ServiceSpec) -> bool {
    is_confined(&old.labels) && spec::owner_settings::overrides_definition(new)
}

/// Sets the mark of a spec that an administrator deploys from another user's version: as if that user had sent it. A new definition that needs
/// reserved volumes stays without the mark, and the review asks about that access.
pub fn mark_stored(view: &View, origin: &Origin, spec: &mut ServiceSpec, old: Option<&ServiceSpec>) {
    spec.labels.remove(CONFINED);
    let needs_reserved = is_privileged(&spec.task_template, &spec.labels)
        || super::board_access::defines_device(spec)
        || !reserved_volumes(view, origin, spec).is_empty();
    let unchanged = old.filter(|old| !redefines(old, spec));
    if unchanged.map_or(!needs_reserved, |old| is_confined(&old.labels)) {
        confine(origin.role, spec, old);
    }
}

/// True if anything differs that a container can see. Templates read the service's labels.
pub(super) fn redefines(old: &ServiceSpec, new: &ServiceSpec) -> bool {
    let labels = |spec: &ServiceSpec| {
        let mut labels: Labels = spec.labels.clone();
        labels.remove(CONFINED);
        labels
    };
    old.task_template.container_spec != new.task_template.container_spec || labels(old) != labels(new)
}

/// The image, command, arguments, environment and volumes of a service: an administrator who changes these takes the service over. Other
/// fields may differ only because the administrator's client has written them anew.
fn program(spec: &ServiceSpec) -> [Vec<&str>; 5] {
    let container = spec.task_template.container_spec.as_ref();
    let words = |field: fn(&ContainerSpec) -> &Option<Vec<String>>| {
        let words = container.and_then(|container| field(container).as_ref());
        let mut words: Vec<&str> = words.into_iter().flatten().map(String::as_str).collect();
        words.sort_unstable();
        words
    };
    let mut volumes: Vec<&str> = spec.task_template.volumes().collect();
    volumes.sort_unstable();
    [
        Vec::from_iter(container.and_then(|container| container.image.as_deref())),
        words(|container| &container.command),
        words(|container| &container.args),
        words(|container| &container.env),
        volumes,
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use AccessRole::{Admin, Deploy};
    use serde_json::{Value, json};

    fn spec(is_marked: bool, image: &str, more: &Value) -> ServiceSpec {
        let mut spec = json!({ "TaskTemplate": { "ContainerSpec": { "Image": image } } });
        spec.as_object_mut()
            .unwrap()
            .extend(more.as_object().cloned().unwrap_or_default());
        let mut spec: ServiceSpec = serde_json::from_value(spec).unwrap();
        if is_marked {
            spec.labels.insert(CONFINED.to_owned(), "false".to_owned());
        }
        spec
    }

    #[test]
    fn the_mark_follows_who_defined_the_container_whatever_labels_a_client_sends() {
        let same = json!({});
        let scaled = json!({ "Mode": { "Replicated": { "Replicas": 3 } } });
        let labelled = json!({ "Labels": { "volume": "nas" } });
        for (role, was_marked, image, more, expected) in [
            (Deploy, None, "a", &same, true),
            (Admin, None, "a", &same, false),
            (Deploy, Some(true), "a", &scaled, true),
            (Deploy, Some(false), "a", &scaled, false),
            (Deploy, Some(false), "b", &same, true),
            (Deploy, Some(false), "a", &labelled, true),
            (Admin, Some(true), "a", &scaled, true),
            (Admin, Some(true), "a", &labelled, true),
            (Admin, Some(true), "b", &same, false),
            (Admin, Some(false), "a", &scaled, false),
        ] {
            for sends_mark in [false, true] {
                let old = was_marked.map(|is_marked| spec(is_marked, "a", &same));
                let mut new = spec(sends_mark, image, more);
                mark(role, &mut new, old.as_ref());
                assert_eq!(
                    is_confined(&new.labels),
                    expected,
                    "{role} {was_marked:?} {image} {more}"
                );
            }
        }
    }
}

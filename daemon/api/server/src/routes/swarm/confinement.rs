//! What the role `deploy` may ask for in a service, and the mark by which boards know its services (`spec/src/confinement.rs`).

use crate::Error;
use crate::roles::Client;
use crate::state::ApiState;
use model::{AccessRole, ContainerSpec, Labels, SecretId, ServiceSpec};
use spec::{CONFINED, ReservedVolume, is_confined, is_privileged};

/// Checks a spec that a client sends, and sets its mark. `old`: the spec that it replaces.
pub(crate) async fn admit(
    state: &ApiState,
    client: &Client,
    spec: &mut ServiceSpec,
    old: Option<&ServiceSpec>,
) -> Result<(), Error> {
    mark(client.role, spec, old);
    if client.role == AccessRole::Admin {
        return Ok(());
    }
    check_access(state, client, spec).await?;
    match old.is_none_or(|old| redefines(old, spec)) {
        true => check_volumes(state, spec).await,
        false => Ok(()),
    }
}

/// Checks a rollback from `current`. The previous spec comes back with the mark that it had.
pub(crate) async fn admit_rollback(
    state: &ApiState,
    client: &Client,
    current: &ServiceSpec,
    previous: &ServiceSpec,
) -> Result<(), Error> {
    if client.role == AccessRole::Admin {
        return Ok(());
    }
    check_access(state, client, previous).await?;
    // The role may undo its own change, but must not bring back a volume that an administrator has taken away.
    match !is_confined(&current.labels) && redefines(current, previous) {
        true => check_volumes(state, previous).await,
        false => Ok(()),
    }
}

/// Sets the mark by the role and the stored spec alone. Scaling or restarting a service leaves the mark as it is, whoever asks.
fn mark(role: AccessRole, spec: &mut ServiceSpec, old: Option<&ServiceSpec>) {
    spec.labels.remove(CONFINED);
    let confined = match (role, old) {
        (AccessRole::Admin, old) => {
            old.is_some_and(|old| is_confined(&old.labels) && program(old) == program(spec))
        }
        (_, Some(old)) => is_confined(&old.labels) || redefines(old, spec),
        (_, None) => true,
    };
    if confined {
        spec.labels.insert(CONFINED.to_owned(), "true".to_owned());
    }
}

/// True if anything differs that a container can see. Templates read the service's labels.
fn redefines(old: &ServiceSpec, new: &ServiceSpec) -> bool {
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

/// Checks that the client may run a service with such access to boards, their ports and secrets.
async fn check_access(state: &ApiState, client: &Client, spec: &ServiceSpec) -> Result<(), Error> {
    client.may_run(spec, &state.backend.members().await?)?;
    let container = spec.task_template.container_spec.iter();
    let used = container.flat_map(|container| container.secrets.iter().flatten());
    let used: Vec<&SecretId> = used.map(|used| &used.secret_id).collect();
    if used.is_empty() {
        return Ok(());
    }
    // A reference's name is only what the client calls it.
    let secrets = state.backend.view().await?.secrets();
    let mut read = secrets.iter().filter(|secret| used.contains(&&secret.id));
    read.try_for_each(|secret| client.may_have_secret(&secret.spec.name))
}

/// Refuses a spec that names a volume which is reserved on any board. Templates are left to the boards, which check them for confined services.
async fn check_volumes(state: &ApiState, spec: &ServiceSpec) -> Result<(), Error> {
    if spec.task_template.volumes().next().is_none() {
        return Ok(());
    }
    let (volumes, services) = (
        state.containers.volumes().await?,
        state.backend.view().await?.services(),
    );
    let boards_check = is_confined(&spec.labels);
    let privileged = services.iter().map(|service| &service.spec);
    let privileged = privileged.filter(|other| is_privileged(&other.task_template, &other.labels));
    let privileged: Vec<&ServiceSpec> = privileged.collect();
    for source in spec.task_template.volumes() {
        let existing = volumes
            .iter()
            .map(|one| (one.volume.name.as_str(), one.volume.options.as_ref()));
        let existing =
            existing.filter(|(name, _)| *name == source || !boards_check && may_expand_to(source, name));
        for (name, options) in existing.chain([(source, None)]) {
            let uses = |other: &&&ServiceSpec| {
                other
                    .task_template
                    .volumes()
                    .any(|theirs| theirs == name && !theirs.contains("{{"))
            };
            let user = privileged.iter().find(uses).map(|other| other.name.as_str());
            if let Some(reserved) = ReservedVolume::of(name, options, user) {
                return Err(Error::Forbidden(reserved.refusal(name)));
            }
        }
    }
    Ok(())
}

/// True if a template may become this name, judged by the text before and after its actions.
fn may_expand_to(template: &str, name: &str) -> bool {
    let ends = template.split_once("{{").zip(template.rsplit_once("}}"));
    ends.is_some_and(|((before, _), (_, after))| {
        name.starts_with(before.trim()) && name.ends_with(after.trim())
    })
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

    #[test]
    fn a_template_is_matched_by_its_fixed_ends() {
        for (template, expected) in [
            ("{{.Service.Name}}", true),
            ("nas-{{.Task.Slot}}", true),
            ("nas {{- .Task.Slot -}} 1", true),
            ("db-{{.Task.Slot}}", false),
            ("{{.Service.Name}}-data", false),
            ("nas", false),
        ] {
            assert_eq!(may_expand_to(template, "nas-1"), expected, "{template}");
        }
    }
}

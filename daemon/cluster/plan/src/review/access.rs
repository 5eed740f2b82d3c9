//! Access that only an administrator can give to a service: to its board, to reserved volumes and to the backup key.

use super::board_access::{self, Access};
use super::mark::redefines;
use super::{Origin, Proposal, Review, Written};
use management::catalog::STORE_SECRET_PREFIX;
use management::{ConsequenceKind, DeploymentRemark, Verdict};
use model::{AccessRole, BackupPlace, Service, ServiceSpec};
use spec::{ReservedVolume, is_confined, is_privileged};
use state::View;
use std::collections::{BTreeMap, BTreeSet};

/// The refusal, if a role may neither use nor change the secret with this name. Backups contain the keys of the cluster's CA, so reading or
/// redirecting them amounts to being an administrator.
pub fn secret_refusal(name: &str, role: AccessRole) -> Option<String> {
    if role < AccessRole::Admin && name.starts_with(STORE_SECRET_PREFIX) {
        return Some(format!(
            "access denied: {name} has an app store's URL and token. It needs the role admin, and you have the role {role}"
        ));
    }
    if role < AccessRole::Admin && name == model::ups::SECRET {
        return Some(format!(
            "access denied: {name} has the login to the UPS's server. It needs the role admin, and you have the role {role}"
        ));
    }
    (role < AccessRole::Admin && BackupPlace::of_secret(name).is_some()).then(|| {
        format!(
            "access denied: {name} is the backup key, and backups contain all keys of the cluster. It needs the role admin, \
             and you have the role {role}"
        )
    })
}

/// The refusal, if a role may neither start nor stop this app. A role that could not run a service must not start the service, nor stop
/// what the role could not start again.
pub fn wish_refusal(view: &View, app: &str, role: AccessRole) -> Option<String> {
    let services = view
        .members_of(app)
        .filter(|member| role < AccessRole::Admin && member.standalone.is_none());
    let access = services
        .flat_map(|service| board_access::of(view, &service.spec))
        .next()?;
    Some(denial(&access, role))
}

fn denial(access: &Access, role: AccessRole) -> String {
    format!(
        "access denied: {} gives a service access to the board itself. That needs the role admin, and you have the role {role}",
        access.setting
    )
}

pub(super) fn add(change: &Proposal<'_>, one: &Written<'_>, review: &mut Review) {
    if change.origin.role < AccessRole::Admin {
        return add_refusals(change, one, review);
    }
    let note = change.author_note(one);
    let (is_stored, is_foreign) = (
        change.provenance().is_some_and(|file| file.is_stored),
        note.is_some(),
    );
    let had = one
        .old
        .map(|old| all_access(change, change.before, &old.spec))
        .unwrap_or_default();
    // Access that a service keeps goes to the author of the service's new program.
    let changes_hands = is_foreign && one.old.is_some_and(|old| redefines(&old.spec, &one.new.spec));
    let is_first = one.old.is_none() && (change.provenance().is_none() || change.had_no_services());
    for access in all_access(change, change.after, &one.new.spec) {
        let is_new = !access.is_within(&had);
        review
            .new_access
            .extend((is_new || changes_hands).then(|| DeploymentRemark {
                service: Some(one.new.spec.name.clone()),
                text: access.title(),
            }));
        let verdict = match is_new {
            true if is_stored || is_foreign => Verdict::Question,
            true if change.is_by_stranger() && !access.is_time_zone() => Verdict::Question,
            // Nothing records the access that a removed service had.
            true if is_first && (change.remembered_images().is_empty() || access.is_time_zone()) => continue,
            false if !changes_hands || access.is_time_zone() => continue,
            false => Verdict::Question,
            true => Verdict::Caution,
        };
        let lead = if is_new { "" } else { "the program changes, and " };
        let object = match access.kind {
            ConsequenceKind::SecretAccess => "all keys of the cluster",
            _ => "its board",
        };
        let text = format!(
            "{lead}{} gives the service access to {object}{}",
            access.title(),
            note.as_deref().unwrap_or_default()
        );
        review
            .consequences
            .push(one.consequence(access.kind, verdict, &access.subject, text));
    }
}

/// A lesser role may not touch a service with such access, even if the service has it already.
fn add_refusals(change: &Proposal<'_>, one: &Written<'_>, review: &mut Review) {
    let (role, new) = (change.origin.role, &one.new.spec);
    let mut refuse = |kind, subject: &str, text| {
        review
            .consequences
            .push(one.consequence(kind, Verdict::Refusal, subject, text))
    };
    if let Some(access) = board_access::of(change.after, new).first() {
        refuse(access.kind, &access.subject, denial(access, role));
    }
    for name in secret_names(change.after, new) {
        if let Some(text) = secret_refusal(name, role) {
            refuse(ConsequenceKind::SecretAccess, name, text);
        }
    }
    // The role may scale an administrator's service, and undo its own change, but must not bring back a volume that an administrator has
    // taken away. Only a rollback removes the mark for this role.
    let is_exempt = |old: &Service| {
        !redefines(&old.spec, new) || is_confined(&old.spec.labels) && !is_confined(&new.labels)
    };
    if !one.old.is_some_and(|old| old.id == one.new.id && is_exempt(old)) {
        for (name, reserved) in reserved_volumes(change.before, change.origin, new) {
            refuse(ConsequenceKind::BoardAccess, &name, reserved.refusal(&name));
        }
    }
}

/// A reference's name is only what the client calls the secret.
fn secret_names<'a>(view: &'a View, spec: &'a ServiceSpec) -> impl Iterator<Item = &'a str> {
    let container = spec.task_template.container_spec.iter();
    let used = container.flat_map(|container| container.secrets.iter().flatten());
    used.filter_map(move |used| Some(view.secret(&used.secret_id)?.spec.name.as_str()))
}

fn all_access(change: &Proposal<'_>, view: &View, spec: &ServiceSpec) -> BTreeSet<Access> {
    let mut all = BTreeSet::from_iter(board_access::of(view, spec));
    let keys = secret_names(view, spec).filter(|name| BackupPlace::of_secret(name).is_some());
    all.extend(keys.map(|name| Access {
        kind: ConsequenceKind::SecretAccess,
        ..Access::new(format!("the backup key {name}"), name)
    }));
    // Boards deny these volumes to a confined service.
    if !is_confined(&spec.labels) {
        let volumes = reserved_volumes(change.before, change.origin, spec).into_keys();
        all.extend(volumes.map(|name| Access::new(format!("the reserved volume {name}"), &name)));
    }
    all
}

/// The volumes that a spec names, and that are reserved on any board. The templates of a confined service are left to the boards.
pub(super) fn reserved_volumes(
    view: &View,
    origin: &Origin,
    spec: &ServiceSpec,
) -> BTreeMap<String, ReservedVolume> {
    let listed = origin.listed_volumes.as_ref();
    let mut names: BTreeSet<&str> = spec.task_template.volumes().collect();
    let templates = spec
        .task_template
        .volumes()
        .filter(|source| source.contains("{{"));
    for template in templates.filter(|_| !is_confined(&spec.labels)) {
        let existing = listed.into_iter().flatten().map(|(name, _)| name.as_str());
        names.extend(existing.filter(|name| may_expand_to(template, name)));
    }
    let classify = |name: &str| {
        let mut users = view.users_of_volume(name).map(|user| &user.spec);
        let privileged =
            users.find(|user| !name.contains("{{") && is_privileged(&user.task_template, &user.labels));
        let by_options = listed.and_then(|listed| listed.get(name)?.clone());
        let reserved =
            by_options.or_else(|| ReservedVolume::of(name, None, privileged.map(|user| user.name.as_str())));
        Some((name.to_owned(), reserved?))
    };
    names.into_iter().filter_map(classify).collect()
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

//! The reasons why a backup lacks volumes.

use super::{add_failure, home, is_trusted, unattempted, volumes_saved_by};
use crate::draft::Draft;
use crate::operations::{add_note, present};
use management::{Backup, Operation};
use model::{Contents, LocalCopy, NodeId, NodeState, first_names};
use std::collections::BTreeSet;

/// Says why volumes were not saved.
pub(super) fn report(draft: &Draft<'_>, operation: &mut Operation, spec: &Backup) {
    let is_named = !spec.volumes.is_empty();
    let left_out = report_untrusted(draft, operation, spec);
    let mut unsaved = unattempted(draft, spec, operation.status.backup.get_or_insert_default());
    // An app whose only data are shares keeps its name in the backup.
    let has_shares = |name: &str| {
        draft.local_volume(name).is_none()
            && !crate::apps::scope::shares_of(draft, &draft.members_of(name)).is_empty()
    };
    unsaved.retain(|name| !left_out.contains(name) && !has_shares(name));
    for name in unsaved {
        let (reason, is_failure) = why_unsaved(draft, &name);
        match is_failure || is_named {
            true => add_failure(operation, reason),
            false => add_note(&mut operation.status, reason),
        }
    }
    let asked = operation.status.backup.get_or_insert_default().asked.clone();
    for node in draft
        .nodes()
        .filter(|node| !asked.contains(&node.id))
        .filter(|node| node.status.state == NodeState::Down && !is_named && is_trusted(draft, node))
    {
        let text = format!(
            "{} does not answer: its volumes were not saved",
            draft.node_name(&node.id)
        );
        match has_data(draft, &node.id) {
            true => add_failure(operation, text),
            false => add_note(&mut operation.status, text),
        }
    }
}

/// True if a backup of everything fails without the board. Twins count, such as the volumes of a global service, and volumes without a name.
pub(super) fn has_data(draft: &Draft<'_>, node: &NodeId) -> bool {
    let volumes = draft.local_volumes().filter(|volume| !volume.is_folder());
    let mut copies = volumes.filter_map(|volume| volume.copy_on(node));
    draft.tasks_on(node).any(|task| task.is_standalone()) || copies.any(LocalCopy::has_data)
}

/// Names the workers that were left out as they are not trusted, with their volumes. Returns those volumes.
fn report_untrusted(draft: &Draft<'_>, operation: &mut Operation, spec: &Backup) -> Vec<String> {
    let (is_named, mut left_out) = (!spec.volumes.is_empty(), Vec::new());
    let unsaved = unattempted(draft, spec, operation.status.backup.get_or_insert_default());
    for node in draft.nodes().filter(|node| !is_trusted(draft, node)) {
        let mut names = volumes_saved_by(&node.id, draft.local_volumes(), draft.volumes());
        if is_named {
            names.retain(|name| spec.volumes.contains(name));
            // Includes volumes without files, which have no other board either.
            let homed = unsaved
                .iter()
                .filter(|name| home(draft, name).as_ref() == Some(&node.id));
            names = Vec::from_iter(names.iter().chain(homed).cloned().collect::<BTreeSet<_>>());
        }
        let text = match names.is_empty() {
            true if is_named => continue,
            true => format!("skipped: {}", node.backup_refusal()),
            false => format!("not saved: {}. {}", first_names(&names), node.backup_refusal()),
        };
        match is_named && names.iter().any(|name| unsaved.contains(name)) {
            true => add_failure(operation, text),
            false => add_note(&mut operation.status, text),
        }
        left_out.extend(names);
    }
    left_out
}

/// The reason why no board has attempted a volume, and whether that fails a backup of everything.
fn why_unsaved(draft: &Draft<'_>, name: &str) -> (String, bool) {
    if let Some(reason) = super::scope::obstacle(draft, name) {
        return (format!("{name} was not saved: {reason}"), true);
    }
    let is_included = crate::apps::scope::included(draft).contains(name);
    let is_replicated = draft.volume_named(name).is_some();
    let copies = draft
        .local_volume(name)
        .into_iter()
        .flat_map(|volume| &volume.copies);
    let has = |contents: Contents| copies.clone().any(|copy| copy.contents == contents);
    match home(draft, name) {
        None if draft.volume_named(name).is_some_and(|volume| volume.is_new) => (
            format!("{name} was not saved: no container has used it yet"),
            false,
        ),
        // A closed volume does not change, and failing would fail the backup every night.
        None if is_replicated => (
            format!("{name} was not saved: no board can open it (docker volume inspect {name})"),
            false,
        ),
        _ if name.starts_with('/') && !is_included => (
            format!(
                "no app includes the folder {name}: see the label {}",
                spec::INCLUDE_LABEL
            ),
            false,
        ),
        _ if draft.share(name).is_some() => (
            format!(
                "no app includes the share {name}: see the label {}",
                spec::INCLUDE_LABEL
            ),
            false,
        ),
        _ if has(Contents::Device) && !is_included || has(Contents::Remote) => (
            format!(
                "volume {name} stores its files externally (docker volume inspect {name}), so backups skip it"
            ),
            false,
        ),
        Some(node) if copies.clone().any(|copy| copy.node == node && copy.is_offline) => (
            format!("{name} was not saved: its disk is missing (bramble disk ls)"),
            true,
        ),
        Some(node)
            if copies
                .clone()
                .any(|copy| copy.node == node && copy.mismatch.is_some()) =>
        {
            (
                format!(
                    "{name} was not saved: its board lacks the expected data (bramble status). Its last backup is kept"
                ),
                false,
            )
        }
        Some(node) if draft.node(&node).is_none() || has(Contents::Missing) => (
            format!("{name} was not saved: its files are lost. Its last backup is kept"),
            false,
        ),
        Some(node) if present(draft, &node).is_err() => (
            format!("{name} was not saved: {} does not answer", draft.node_name(&node)),
            true,
        ),
        Some(node) if is_replicated => (
            format!(
                "{}: {name} was not saved: see docker volume inspect {name}",
                draft.node_name(&node)
            ),
            true,
        ),
        Some(node) if is_included => match draft.node(&node).filter(|node| !is_trusted(draft, node)) {
            Some(node) => (format!("not saved: {name}. {}", node.backup_refusal()), false),
            None => (format!("{}: {name} was not saved", draft.node_name(&node)), true),
        },
        _ => (why_unknown(draft, name), false),
    }
}

/// The same for a name that no volume has. It may be that of an app, whose anonymous volumes were looked for.
fn why_unknown(draft: &Draft<'_>, name: &str) -> String {
    let members = draft.members_of(name);
    let tasks = members.iter().flat_map(|member| draft.tasks_of(&member.id));
    let mut boards = tasks
        .filter(|task| task.is_wanted())
        .filter_map(|task| task.node_id.as_ref());
    match boards.find_map(|node| present(draft, node).err()) {
        Some(reason) => format!("{name} was not saved: {reason}"),
        None if members.is_empty() => format!("no board that answers has a volume {name}"),
        None => format!(
            "{name} has no volume of its own with files: bramble backup without names saves its settings"
        ),
    }
}

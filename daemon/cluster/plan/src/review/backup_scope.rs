//! Changes of what backups save. Only an administrator takes existing data out of them, or lets them read and replace a board's folder.

use super::{Proposal, Written};
use crate::apps::scope::choice;
use management::{Consequence, ConsequenceKind, Verdict};
use model::{AccessRole, Notice, notice};
use spec::{BackupChoice, EXCLUDE_LABEL, INCLUDE_LABEL};
use state::View;

fn of_app(view: &View, app: &str) -> BackupChoice {
    let mut all = BackupChoice::default();
    for one in view.members_of(app).map(choice) {
        all.included.extend(one.included);
        all.excluded.extend(one.excluded);
    }
    all
}

/// Refuses a folder inside or around one that another service includes: no restore can replace both.
fn nesting(change: &Proposal<'_>, one: &Written<'_>, name: &str) -> Option<Consequence> {
    let mut others = change
        .after
        .services()
        .filter(|other| one.old.is_none_or(|old| old.id != other.id));
    let text = others.find_map(|other| {
        let mut included = choice(other).included.into_iter();
        let folder = included.find(|folder| folder != name && model::data_overlaps(folder, name))?;
        Some(format!(
            "{name} overlaps {folder}, which {} includes: include only the outer folder ({INCLUDE_LABEL})",
            other.spec.name
        ))
    })?;
    Some(one.consequence(ConsequenceKind::BackupScope, Verdict::Refusal, name, text))
}

pub(super) fn consequences(change: &Proposal<'_>, one: &Written<'_>) -> Vec<Consequence> {
    let (old, new) = (one.old.map(choice).unwrap_or_default(), choice(one.new));
    if old == new {
        return Vec::new();
    }
    let (before, after) = (
        of_app(change.before, change.app),
        of_app(change.after, change.app),
    );
    let is_admin = change.origin.role == AccessRole::Admin;
    let exists = |name: &str| {
        change.before.local_volume(name).is_some()
            || change.before.volumes().any(|volume| volume.spec.name == name)
    };
    let mut found = Vec::new();
    for name in old.included.difference(&after.included) {
        found.push((
            name,
            notice![
                "backups no longer save ",
                Notice::volume(name),
                format!(" ({INCLUDE_LABEL})")
            ],
        ));
    }
    for (name, pattern) in new
        .excluded
        .difference(&before.excluded)
        .filter(|(name, _)| exists(name))
    {
        found.push((
            name,
            notice![
                format!("backups leave out {pattern} in "),
                Notice::volume(name),
                format!(" from now on ({EXCLUDE_LABEL})")
            ],
        ));
    }
    for name in new.included.difference(&before.included).filter(|_| !is_admin) {
        let is_share = change.after.share(name).is_some();
        let replaces = if is_share {
            ""
        } else {
            ", and restores replace its files"
        };
        found.push((
            name,
            notice![
                "backups save ",
                Notice::volume(name),
                format!("{replaces} ({INCLUDE_LABEL})")
            ],
        ));
    }
    let (verdict, end) = match is_admin {
        true => (Verdict::Caution, ""),
        false => (Verdict::Refusal, ": this change needs the role admin"),
    };
    let added = new.included.difference(&old.included);
    let all = found.into_iter();
    all.map(|(name, text)| one.consequence(ConsequenceKind::BackupScope, verdict, name, text.and(end)))
        .chain(added.filter_map(|name| nesting(change, one, name)))
        .collect()
}

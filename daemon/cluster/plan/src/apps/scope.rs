//! What the labels of all apps together choose for backups. If apps that share data disagree, the data is saved.

use crate::draft::Draft;
use crate::new_task;
use model::{Exclusions, Service};
use spec::BackupChoice;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The choice of one service or container.
pub(crate) fn choice(member: &Service) -> BackupChoice {
    BackupChoice::checked(&member.spec.task_template)
}

/// The folders, the shares and the volumes with `device` that backups save.
pub(crate) fn included(draft: &Draft<'_>) -> BTreeSet<String> {
    draft
        .services()
        .iter()
        .flat_map(|member| choice(member).included)
        .collect()
}

/// The shares that backups save.
pub(crate) fn shares(draft: &Draft<'_>) -> BTreeSet<String> {
    let mut names = included(draft);
    names.retain(|name| draft.share(name).is_some());
    names
}

/// Those of them that these services or containers mount.
pub(crate) fn shares_of(draft: &Draft<'_>, members: &[Arc<Service>]) -> BTreeSet<String> {
    let mounted = members
        .iter()
        .flat_map(|member| member.spec.task_template.volumes());
    let mut own = mounted.filter(|name| draft.share(name).is_some()).peekable();
    if own.peek().is_none() {
        return BTreeSet::new();
    }

    let included = included(draft);
    own.filter(|name| included.contains(*name))
        .map(str::to_owned)
        .collect()
}

/// True if a service mounts a volume, or any part of a folder.
pub(crate) fn mounts(draft: &Draft<'_>, member: &Service, name: &str) -> bool {
    if !name.starts_with('/') {
        return member.spec.task_template.mounts_volume(name);
    }
    let sample = new_task::sample(draft, member);
    spec::data_mounts(&sample).any(|mount| model::data_overlaps(&mount.name, name))
}

/// The paths of a volume or folder that every app which mounts it leaves out.
pub(crate) fn excluded(draft: &Draft<'_>, name: &str) -> Exclusions {
    let mut by_app: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for member in draft
        .services()
        .iter()
        .filter(|member| mounts(draft, member, name))
    {
        let own = choice(member)
            .excluded
            .into_iter()
            .filter(|(data, _)| data == name);
        by_app
            .entry(member.app().to_owned())
            .or_default()
            .extend(own.map(|(_, pattern)| pattern));
    }
    let agreed = by_app.into_values().reduce(|one, other| &one & &other);
    agreed.into_iter().flatten().collect()
}

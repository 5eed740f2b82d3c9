//! What the labels of all apps together choose for backups. If apps that share data disagree, the data is saved.

use crate::draft::Draft;
use crate::new_task;
use model::{Exclusions, Service};
use spec::BackupChoice;
use std::collections::{BTreeMap, BTreeSet};

/// The choice of one service or container.
pub(crate) fn choice(member: &Service) -> BackupChoice {
    BackupChoice::checked(&member.spec.task_template)
}

/// The folders, and the volumes with `device`, that backups save.
pub(crate) fn included(draft: &Draft<'_>) -> BTreeSet<String> {
    draft
        .services()
        .iter()
        .flat_map(|member| choice(member).included)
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

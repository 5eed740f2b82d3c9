//! The hint at data that apps write outside of their backups.

use crate::ClusterView;
use model::{
    BackupPlace, Condition, ConditionKind, Contents, Mount, Notice, Service, Subject, SubjectKind, notice,
};
use spec::{BackupChoice, EXCLUDE_LABEL, INCLUDE_LABEL};
use state::View;
use std::collections::{BTreeMap, BTreeSet};

fn choice(member: &Service) -> BackupChoice {
    BackupChoice::checked(&member.spec.task_template)
}

/// The folders, the shares and the volumes with `device` that backups save.
pub(super) fn included(view: &View) -> BTreeSet<String> {
    view.services()
        .flat_map(|member| choice(member).included)
        .collect()
}

/// One hint for each app, until its labels include or exclude all such data.
pub(super) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let view = &cluster.view;
    if view.backup_place(BackupPlace::First).is_none() {
        return Vec::new();
    }
    let included = included(view);
    let mut by_app: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for member in view.services() {
        let containers = member.spec.task_template.container_spec.iter();
        let mounts = containers.flat_map(|container| container.mounts.iter().flatten());
        for (name, contents) in mounts.filter_map(|mount| written_outside(view, mount)) {
            let is_saved = (contents == Contents::Device || view.share(&name).is_some())
                && included.iter().any(|outer| model::data_contains(outer, &name));
            if !is_saved && !choice(member).excludes_all_of(&name) {
                by_app.entry(member.app()).or_default().insert(name);
            }
        }
    }
    let hint = |(app, names): (&str, BTreeSet<String>)| {
        let volumes = Notice::volumes(&Vec::from_iter(names));
        let text = notice!["it writes to ", volumes, ", which backups don't save"];
        Condition::new(ConditionKind::DataNotSaved, text).about(Subject::new(SubjectKind::App, app, "")).advise(format!(
            "to save a share or a folder of a board, add its path in the container to the label {INCLUDE_LABEL}; to do without a backup, add it to {EXCLUDE_LABEL}"
        ))
    };
    by_app.into_iter().map(hint).collect()
}

/// The name of a writable mount whose files are in a folder, on a device or on a server.
fn written_outside(view: &View, mount: &Mount) -> Option<(String, Contents)> {
    let source = mount
        .source
        .as_deref()
        .filter(|_| mount.read_only != Some(true))?;
    if mount.kind.as_deref() != Some("volume") {
        return Some((spec::folder(source)?, Contents::Device));
    }
    let driver = mount
        .volume_options
        .as_ref()
        .and_then(|options| options.driver_config.as_ref());
    let kind = driver.and_then(|driver| driver.options.as_ref()?.get("type"));
    let volume = view
        .local_volume(source)
        .filter(|_| kind.is_none_or(|kind| kind != "tmpfs"))?;
    let contents = volume.primary().or(volume.copies.first())?.contents;
    matches!(contents, Contents::Device | Contents::Remote).then(|| (source.to_owned(), contents))
}

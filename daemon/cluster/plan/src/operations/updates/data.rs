//! The data that a new image could damage, and that therefore needs a backup before an update.

use crate::draft::Draft;
use crate::operations::backups;
use model::{Contents, LocalCopy, Mount, NodeId, Service, ServiceId, Task, first_names};
use spec::UpdateBackup;
use std::collections::BTreeSet;

/// Volumes by name, each with a board whose copy the service writes to.
pub(super) type Copies = BTreeSet<(String, NodeId)>;

enum Data {
    /// A volume that backups can save.
    Volume(String),
    /// Other files that outlive the task, as a phrase.
    Unsaved(String),
}

/// The copies that an update has to save: those of the service, and of the rest of its app.
///
/// # Errors
/// If some data can't be saved, and the service's labels don't accept that.
pub(super) fn to_save(draft: &Draft<'_>, service: &Service) -> Result<Copies, String> {
    let wanted = draft.label_options(&service.id).update.backup;
    if wanted == UpdateBackup::Nothing {
        return Ok(Copies::new());
    }
    let (mut copies, mut unsaved) = (Copies::new(), BTreeSet::new());
    let mut writers = rest_of_app(draft, service);
    writers.push(service.id.clone());
    for task in writers
        .iter()
        .flat_map(|id| draft.tasks_of(id))
        .filter(|task| task.is_wanted())
    {
        let containers = task.spec.container_spec.iter();
        let mounts = containers.flat_map(|container| container.mounts.iter().flatten());
        for data in mounts.filter_map(|mount| data(draft, task, mount)) {
            match data {
                Data::Volume(name) => {
                    let node = task.node_id.clone().or_else(|| home(draft, &name));
                    copies.extend(node.map(|node| (name, node)));
                }
                Data::Unsaved(phrase) => unsaved.extend([phrase]),
            }
        }
    }
    if wanted == UpdateBackup::All && !unsaved.is_empty() {
        return Err(format!(
            "backups can't save {}. To update all the same, add the label bramble.update.backup=volumes",
            first_names(&Vec::from_iter(unsaved))
        ));
    }
    if service.spec.is_global() {
        copies.extend(without_tasks(draft, service, &copies));
    }
    check_saveable(draft, &copies).map(|()| copies)
}

/// The other services of a service's stack, as a web app migrates the data of its database. Services whose volumes need no backup, or are
/// only caches, are left out.
fn rest_of_app(draft: &Draft<'_>, service: &Service) -> Vec<ServiceId> {
    let mut others = super::siblings(draft, service);
    others.retain(|other| {
        let options = draft.label_options(&other.id);
        options.update.backup != UpdateBackup::Nothing && options.volume_affinity != Some(false)
    });
    others.iter().map(|other| other.id.clone()).collect()
}

/// The board that has a volume's files, for a task that waits out a backoff and so has no board yet.
fn home(draft: &Draft<'_>, name: &str) -> Option<NodeId> {
    match draft.volume_named(name) {
        Some(volume) => volume
            .writer
            .clone()
            .or_else(|| Some(volume.copies.first()?.node.clone())),
        None => Some(draft.local_volume(name)?.primary()?.node.clone()),
    }
}

pub(super) fn names(copies: &Copies) -> Vec<String> {
    let mut names: Vec<String> = copies.iter().map(|(name, _)| name.clone()).collect();
    names.dedup();
    names
}

fn data(draft: &Draft<'_>, task: &Task, mount: &Mount) -> Option<Data> {
    let source = mount
        .source
        .as_deref()
        .filter(|_| mount.read_only != Some(true))?;
    let is_volume = mount.kind.as_deref() == Some("volume") && !mount.is_anonymous();
    let name = spec::data_mount(task, mount).map(|data| data.name);
    if !is_volume {
        return name.map(|path| Data::Unsaved(format!("the folder {path}")));
    }
    if draft.volume_named(source).is_some() {
        return Some(Data::Volume(source.to_owned()));
    }
    let is_external = |name: &String| {
        let mut copies = draft.local_volume(name).into_iter().flat_map(|one| &one.copies);
        copies.any(|copy| matches!(copy.contents, Contents::Device | Contents::Remote))
    };
    Some(match name.filter(|name| !is_external(name)) {
        Some(name) => Data::Volume(name),
        None => Data::Unsaved(format!("the volume {source}")),
    })
}

/// A global service's copies on boards that are away or drained. Those boards get the new image when they return.
fn without_tasks(draft: &Draft<'_>, service: &Service, used: &Copies) -> Copies {
    let is_own = |copy: &&LocalCopy| {
        let mut users = copy.users.iter();
        copy.has_data()
            && draft.node(&copy.node).is_some()
            && users.any(|user| user.service() == Some(service.spec.name.as_str()))
    };
    let mut found = Copies::new();
    for volume in names(used).iter().filter_map(|name| draft.local_volume(name)) {
        let own = volume.copies.iter().filter(is_own);
        found.extend(own.map(|copy| (volume.name.clone(), copy.node.clone())));
    }
    found
}

fn check_saveable(draft: &Draft<'_>, copies: &Copies) -> Result<(), String> {
    let waive = "To update without a backup, add the label bramble.update.backup=none";
    if !copies.is_empty() && draft.backup_secret(model::BackupPlace::First).is_none() {
        return Err(format!(
            "no backups are set up to save {} first: run bramble backup init. {waive}",
            first_names(&names(copies))
        ));
    }
    for (name, node) in copies {
        if let Some(node) = draft.node(node).filter(|node| !backups::is_trusted(draft, node)) {
            return Err(format!(
                "{name} can't be saved: {}. {waive}",
                node.backup_refusal()
            ));
        }
    }
    Ok(())
}

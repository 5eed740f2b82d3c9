//! The data that a new image could damage, and that therefore needs a backup before an update.

use crate::apps::scope;
use crate::draft::Draft;
use crate::new_task;
use crate::operations::backups;
use model::{Contents, LocalCopy, Mount, NodeId, Service, ServiceId, Task, TaskState, first_names};
use spec::{LabelOptions, UpdateBackup};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The least number of slots whose volumes are looked for: a service that was scaled down has left volumes behind.
const MIN_SLOTS: u64 = 64;

/// Volumes by name, each with a board whose copy the service writes to.
pub(super) type Copies = BTreeSet<(String, NodeId)>;

enum Data {
    /// A volume or an included folder, which backups can save.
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
    if wanted == UpdateBackup::Nothing || super::readiness::is_optional_and_off(service) {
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

/// The existing data of an app whose services change.
#[derive(Default)]
pub(super) struct ChangedData {
    pub copies: Copies,
    /// What backups can't save, as phrases.
    pub unsaved: BTreeSet<String>,
    /// What labels exempt, as phrases.
    pub waived: BTreeSet<String>,
}

/// The data that an app's running or wanted services write to. It follows from specs, as the app may be stopped or removed. The wanted
/// labels count, so that a change can bring its own consent.
pub(super) fn of_change(draft: &Draft<'_>, running: &[Arc<Service>], wanted: &[Arc<Service>]) -> ChangedData {
    let options = |service: &Service| LabelOptions::checked(&service.spec.labels);
    let has_new_image = |new: &Service| {
        !running
            .iter()
            .any(|old| old.id == new.id && old.spec.image() == new.spec.image())
    };
    let updated = wanted.iter().filter(|service| has_new_image(service));
    let policies: Vec<UpdateBackup> = updated.map(|service| options(service).update.backup).collect();
    let is_waived = !policies.is_empty() && policies.iter().all(|policy| *policy == UpdateBackup::Nothing);
    let mut found = ChangedData::default();
    for service in running.iter().chain(wanted) {
        let newest = wanted.iter().find(|one| one.id == service.id).unwrap_or(service);
        let own = options(newest);
        if own.volume_affinity == Some(false) && !has_new_image(newest) {
            continue;
        }
        let policy = if is_waived {
            UpdateBackup::Nothing
        } else {
            own.update.backup
        };
        let mut task = new_task::sample(draft, service);
        for slot in 1..=service.spec.replicas().unwrap_or(1).max(MIN_SLOTS) {
            task.slot = Some(slot);
            let is_due = |mount: &&Mount| {
                slot == 1
                    || mount
                        .source
                        .as_ref()
                        .is_some_and(|source| source.contains(".Task.Slot"))
            };
            let mounts = crate::apps::anonymous::mounts(service).filter(is_due);
            for data in mounts.filter_map(|mount| data(draft, &task, mount)) {
                found.add(draft, service, data, policy);
            }
        }
    }
    found
}

impl ChangedData {
    fn add(&mut self, draft: &Draft<'_>, service: &Service, data: Data, policy: UpdateBackup) {
        let name = match data {
            Data::Volume(name) => name,
            Data::Unsaved(phrase) if policy == UpdateBackup::All => return self.unsaved.extend([phrase]),
            Data::Unsaved(phrase) => return self.waived.extend([phrase]),
        };
        let boards = boards_with_files(draft, service, &name);
        if boards.is_empty() && policy != UpdateBackup::Nothing {
            self.copies.extend(empty_copy(draft, &name));
        }

        for node in boards {
            let (copy, phrase) = (Copies::from([(name.clone(), node)]), format!("the volume {name}"));
            if policy == UpdateBackup::Nothing {
                self.waived.insert(phrase);
            } else if check_saveable(draft, &copy).is_ok() {
                self.copies.extend(copy);
            } else {
                self.unsaved.insert(phrase);
            }
        }
    }
}

/// The copy of a volume without files, if backups can save it. That copy counts as written while its program runs, so a list without it
/// would change when the update stops the app.
fn empty_copy(draft: &Draft<'_>, name: &str) -> Copies {
    let copy = draft.local_volume(name).and_then(|volume| volume.home());
    let empty = copy.filter(|copy| copy.contents == Contents::Empty && was_created(draft, name, &copy.node));

    let copies: Copies = empty
        .map(|copy| (name.to_owned(), copy.node.clone()))
        .into_iter()
        .collect();
    check_saveable(draft, &copies).map_or_else(|_| Copies::new(), |()| copies.clone())
}

/// The boards on which a service finds files in a volume.
fn boards_with_files(draft: &Draft<'_>, service: &Service, name: &str) -> Vec<NodeId> {
    if let Some(volume) = draft.volume_named(name) {
        return Vec::from_iter(home(draft, name).filter(|_| !volume.is_new));
    }
    let Some(volume) = draft.local_volume(name) else {
        return Vec::new();
    };
    let is_own = |copy: &&LocalCopy| {
        let mut users = copy.users.iter();
        service.spec.is_global() || users.any(|user| user.service() == Some(service.spec.name.as_str()))
    };
    let mut own: Vec<&LocalCopy> = volume
        .copies
        .iter()
        .filter(|copy| copy.has_data())
        .filter(is_own)
        .collect();
    if own.is_empty() {
        own.extend(volume.primary());
    }
    own.retain(|copy| {
        matches!(copy.contents, Contents::Files | Contents::Device)
            && draft.node(&copy.node).is_some()
            && (volume.is_folder() || was_created(draft, name, &copy.node))
    });
    own.iter().map(|copy| copy.node.clone()).collect()
}

/// A copy counts as written from its task's placement on, but a task whose image is missing never creates the volume.
fn was_created(draft: &Draft<'_>, name: &str, node: &NodeId) -> bool {
    let inventory = draft.reports.inventories.get(node);
    inventory.is_none_or(|inventory| !inventory.is_complete || inventory.volumes.contains_key(name))
        || draft.tasks_on(node).any(|task| {
            let state = task.status.state;
            (TaskState::Ready..=TaskState::Failed).contains(&state)
                && state != TaskState::Shutdown
                && spec::data_mounts(task).any(|mount| mount.name == name)
        })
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

/// The board that has a volume, even an empty one, for a task that waits out a backoff and so has no board yet.
pub(super) fn home(draft: &Draft<'_>, name: &str) -> Option<NodeId> {
    match draft.volume_named(name) {
        Some(volume) => volume
            .writer
            .clone()
            .or_else(|| Some(volume.copies.first()?.node.clone())),
        None => Some(draft.local_volume(name)?.home()?.node.clone()),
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
    let is_included = |name: &&String| {
        draft
            .local_volume(name)
            .is_some_and(|volume| volume.is_saved_on_request())
            && scope::included(draft).contains(*name)
    };
    if let Some(name) = name.as_ref().filter(is_included) {
        return Some(Data::Volume(name.clone()));
    }
    if !is_volume {
        return name.map(|path| Data::Unsaved(format!("the folder {path}")));
    }
    if draft.volume_named(source).is_some() {
        return Some(Data::Volume(source.to_owned()));
    }
    if draft.share(source).is_some() {
        // An update must not wait for a server, so even an included share is left to the regular backups.
        let is_included = scope::included(draft).contains(source);
        let remark = if is_included {
            " (as part of an update)"
        } else {
            ""
        };
        return Some(Data::Unsaved(format!("the share {source}{remark}")));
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
    let waive = "To update without a backup, add the label bramble.update.backup=none, or run bramble app update with --no-backup";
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

//! Volumes that are created implicitly by the service that mounts them.

use super::{create, update};
use model::errdefs::Error;
use model::{
    Labels, Mount, Node, REPLICATED, ReplicatedVolumeSpec, Service, ServiceSpec, Timestamp, VolumeDriver,
    VolumeId,
};
use plan::Reports;
use rand::Rng;
use spec::validate::invalid_container;
use state::{Change, Object, Transaction, View};
use std::sync::Arc;

/// Selects the replicated driver for mounts that have options such as a size but no driver: local volumes have no such options.
pub(crate) fn name_driver(view: &View, spec: &mut ServiceSpec) {
    let is_usual = are_replicated(view, spec);
    let container = spec.task_template.container_spec.iter_mut();
    for mount in container.flat_map(|container| container.mounts.iter_mut().flatten()) {
        let is_there = view
            .volumes()
            .any(|volume| Some(&volume.spec.name) == mount.source.as_ref());
        let options = mount.volume_options.as_mut();
        let Some(driver) = options.and_then(|options| options.driver_config.as_mut()) else {
            continue;
        };
        let is_named = driver.name.as_ref().is_some_and(|name| !name.is_empty());
        let options = driver.options.as_ref().filter(|options| !options.is_empty());
        if !is_named
            && (is_usual || is_there)
            && options.is_some_and(|options| !spec::has_local_options(options))
        {
            driver.name = Some(REPLICATED.to_owned());
        }
    }
}

/// True if a service's volumes are replicated where it names no driver. The tasks of a global service run on all boards, and a replicated
/// volume is open on one.
fn are_replicated(view: &View, spec: &ServiceSpec) -> bool {
    let is_global = spec.mode.global.is_some() || spec.mode.global_job.is_some();
    view.setting(model::settings::VOLUME_DRIVER) == Some(VolumeDriver::Replicated) && !is_global
}

/// Adds the replicated volumes to a transaction that its services mount and that don't exist yet. One that exists grows if a mount names a
/// larger size than before.
///
/// # Errors
/// [`Error`] as for a volume that is created or changed by itself; also if a board has a local volume of that name.
pub fn add_mounted(
    view: &View,
    reports: &Reports,
    transaction: &mut Transaction,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<(), Error> {
    let services = transaction.changes.iter().filter_map(|change| match change {
        Change::Create(Object::Service(service)) | Change::Update(Object::Service(service)) => Some(service),
        _ => None,
    });
    let mut missing: Vec<ReplicatedVolumeSpec> = Vec::new();
    let mut larger: Vec<(VolumeId, ReplicatedVolumeSpec)> = Vec::new();
    for service in services {
        // An unchanged mount does not change its volume, which a user may have made larger since.
        let before: Vec<&Mount> = view
            .service(&service.id)
            .into_iter()
            .flat_map(|one| mounts(one))
            .collect();
        for mount in mounts(service) {
            if !before.contains(&mount) {
                check_name(mount)?;
            }
            if let Some(spec) = wanted(view, service, mount)?
                && missing.iter().all(|other| other.name != spec.name)
            {
                missing.push(spec);
            }
            if !before.contains(&mount)
                && let Some((id, spec)) = grown(view, mount)
                && larger.iter().all(|(other, _)| *other != id)
            {
                larger.push((id, spec));
            }
        }
    }
    for (id, spec) in larger {
        let updated = update(view, reports, &id, spec, now)?;
        transaction.changes.extend(updated.changes);
    }
    // Apply each volume to a copy of the view, so that the next one gets a different number.
    let mut view = view.clone();
    for spec in missing {
        let id = VolumeId::generate(rng);
        let created = create(&view, reports, &id, spec, now, rng)?;
        view = view.apply(view.index() + 1, &created)?;
        transaction.changes.extend(created.changes);
    }
    Ok(())
}

fn mounts(service: &Service) -> impl Iterator<Item = &Mount> {
    let container = service.spec.task_template.container_spec.iter();
    container.flat_map(|container| container.mounts.iter().flatten())
}

/// Refuses a replicated volume whose name differs from task to task: managers choose the boards of volumes that they know by name.
fn check_name(mount: &Mount) -> Result<(), Error> {
    let options = mount.volume_options.as_ref();
    let driver = options.and_then(|options| options.driver_config.as_ref()?.name.as_deref());
    let name = mount.source.as_deref().unwrap_or_default();
    match driver == Some(REPLICATED) && name.contains("{{") {
        true => Err(invalid_container(format!(
            "the name of replicated volume {name} can't be a template: create a service for each volume"
        ))),
        false => Ok(()),
    }
}

/// The replicated volume that a service's mount needs and that is not there: it names the driver, or no driver where that is the usual one.
fn wanted(view: &View, service: &Service, mount: &Mount) -> Result<Option<ReplicatedVolumeSpec>, Error> {
    let name = mount.source.as_deref().unwrap_or_default();
    let exists = view.volumes().any(|volume| volume.spec.name == name);
    if mount.kind.as_deref() != Some("volume") || name.is_empty() || name.contains("{{") || exists {
        return Ok(None);
    }
    let options = mount.volume_options.clone().unwrap_or_default();
    let driver = options.driver_config.unwrap_or_default();
    if view.share(name).is_some() {
        return match driver.name.as_deref() {
            Some(REPLICATED) => Err(Error::Conflict(format!(
                "{name} is a share, and can't be replicated: choose another name"
            ))),
            _ => Ok(None),
        };
    }
    let is_replicated = match (driver.name.as_deref().unwrap_or_default(), local(view, name)) {
        // The service would start without its files.
        (REPLICATED, Some(node)) => {
            return Err(Error::Conflict(format!(
                "board {} has a local volume {name}, and a new replicated volume would start empty. To keep the files: bramble \
                 volume replicate {name}. To discard them: docker volume rm {name}",
                node.description.hostname
            )));
        }
        (REPLICATED, None) => true,
        ("", None) => driver.options.is_none() && are_replicated(view, &service.spec),
        _ => false,
    };
    if !is_replicated {
        return Ok(None);
    }
    let labels: Labels = options.labels.unwrap_or_default();
    spec::replicated_volume(name, labels, driver.options.unwrap_or_default())
        .map(Some)
        .map_err(invalid_container)
}

/// The board that has a local volume of this name.
fn local<'a>(view: &'a View, name: &str) -> Option<&'a Arc<Node>> {
    let has = |node: &&Arc<Node>| {
        let mut names = node.description.volumes.iter().flatten();
        names.any(|volume| volume == name)
    };
    view.nodes().find(has)
}

/// The replicated volume of a mount that names a larger size than it has, and its new specification.
fn grown(view: &View, mount: &Mount) -> Option<(VolumeId, ReplicatedVolumeSpec)> {
    let driver = mount.volume_options.as_ref()?.driver_config.as_ref()?;
    if driver.name.as_deref() != Some(REPLICATED) {
        return None;
    }
    let volume = view
        .volumes()
        .find(|volume| Some(&volume.spec.name) == mount.source.as_ref())?;
    let spec = spec::grown_volume(&volume.spec, driver.options.as_ref()?)?;
    Some((volume.id.clone(), spec))
}

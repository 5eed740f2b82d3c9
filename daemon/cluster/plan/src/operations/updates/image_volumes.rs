//! The volumes that the new image of an update declares. They get names, so that they outlive their tasks.

use super::record;
use super::update::{Member, progress};
use crate::apps::data::other_users;
use crate::draft::Draft;
use crate::operations::Outcome;
use management::{Action, Operation};
use model::{Contents, Mount, Service};

/// Stores what a board has found in the image that the current step has pulled.
pub(super) fn note(operation: &mut Operation, outcome: Option<&Outcome>) {
    let action = operation.status.step.as_ref().map(|step| &step.action);
    if let (Some(Action::Pull(images)), Some(Ok(output))) = (action, outcome)
        && let Some(image) = images.first().cloned()
        && !output.image_volumes.is_empty()
    {
        let declared = output.image_volumes.iter().take(spec::MAX_IMAGE_VOLUMES).cloned();
        progress(operation)
            .image_volumes
            .insert(image, declared.collect());
    }
}

/// The mounts that a service needs for its new image.
///
/// # Errors
/// If such a volume's name is taken.
pub(super) fn missing(
    draft: &Draft<'_>,
    operation: &Operation,
    member: &Member,
) -> Result<Vec<Mount>, String> {
    let service = &member.service;
    let is_deployed = draft.app(service.app()).deployed.is_some();
    if !spec::keeps_image_volumes(&service.spec, is_deployed) {
        return Ok(Vec::new());
    }

    // No board pulls for a service without tasks, and a board of the previous release reports no volumes.
    let progress = operation.status.app.as_ref();
    let pulled = progress.and_then(|progress| progress.image_volumes.get(&member.new_image()));
    let check =
        record::check(draft, service).filter(|check| check.digest.as_ref() == Some(&member.update.digest));
    let declared = pulled.or_else(|| check?.new_volumes.as_ref());

    let missing = spec::missing_image_volumes(&service.spec, declared.map_or(&[], Vec::as_slice));
    for mount in &missing {
        check_name_is_free(draft, service, mount)?;
    }
    Ok(missing)
}

/// An image must not choose another app's volume, or a disk of the board, by the paths that it declares.
fn check_name_is_free(draft: &Draft<'_>, service: &Service, mount: &Mount) -> Result<(), String> {
    let (Some(name), Some(target)) = (&mount.source, &mount.target) else {
        return Ok(());
    };
    let mut copies = draft
        .local_volume(name)
        .into_iter()
        .flat_map(|volume| &volume.copies);
    let has_options = copies.any(|copy| matches!(copy.contents, Contents::Device | Contents::Remote));
    if !has_options && other_users(draft, service.app(), name).is_empty() {
        return Ok(());
    }

    Err(format!(
        "the new image of {} keeps files at {target}, but the volume {name} is in other use: mount a volume or a \
         tmpfs at that path, and update again",
        service.spec.name
    ))
}

/// Takes the mounts that an update has added out of a service: they would hide the previous image's files.
pub(super) fn remove_added(service: &mut Service) {
    let Some(previous) = &service.previous_spec else {
        return;
    };
    let earlier = Vec::from_iter(spec::named_image_volumes(previous));
    let added = spec::named_image_volumes(&service.spec).filter(|mount| !earlier.contains(mount));
    let added = Vec::from_iter(added.cloned());

    let container = service.spec.task_template.container_spec.iter_mut();
    for mounts in container.filter_map(|container| container.mounts.as_mut()) {
        mounts.retain(|mount| !added.contains(mount));
    }
}

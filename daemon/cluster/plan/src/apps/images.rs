//! The images that an app's data belongs to. They outlast the app's services, which a removal takes away one by one.

use crate::draft::Draft;
use management::{App, AppImage};
use model::{BackupPlace, Service, Task};
use state::Format;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Images that an app remembers beside those of its services.
const MAX_FORMER: usize = 64;

/// A service's image, and the data that its first slot writes to.
pub(crate) fn of_service(service: &Service) -> AppImage {
    let mut task = Task {
        service_id: service.id.clone(),
        slot: Some(1),
        ..Task::default()
    };
    task.origin.service_name.clone_from(&service.spec.name);
    let written = super::anonymous::mounts(service).filter(|mount| mount.read_only != Some(true));
    let data = written.filter_map(|mount| {
        let is_volume = mount.kind.as_deref() == Some("volume") && !mount.is_anonymous();
        let local = spec::data_mount(&task, mount).map(|data| data.name);
        local.or_else(|| mount.source.clone().filter(|_| is_volume))
    });
    let placement = service.spec.task_template.placement.as_ref();
    AppImage {
        image: service.spec.image().to_owned(),
        platforms: placement.and_then(|placement| placement.platforms.clone()),
        data: data.collect(),
    }
}

/// True if the docker command's changes run as updates. Only then do stacks without a version remember their images.
pub(super) fn guards_stacks(draft: &Draft<'_>) -> bool {
    draft.backup_secret(BackupPlace::First).is_some() && draft.manager_before(Format::Claims).is_none()
}

pub(super) fn is_stack_with_data(members: &[Arc<Service>]) -> bool {
    members
        .iter()
        .any(|one| one.standalone.is_none() && one.spec.stack().is_some() && !of_service(one).data.is_empty())
}

/// The images that an app is to remember.
pub(super) fn current(draft: &Draft<'_>, app: &App, services: &[Arc<Service>]) -> Vec<AppImage> {
    let exists = |name: &str| draft.local_volume(name).is_some() || draft.volume_named(name).is_some();
    let all = merged(
        &app.images,
        services.iter().map(|service| of_service(service)).collect(),
        &exists,
    );
    let has_data = |images: &[AppImage]| images.iter().any(|image| !image.data.is_empty());
    let is_over = services.is_empty() && !has_data(&all) && (has_data(&app.images) || app.deployed.is_none());
    if is_over { Vec::new() } else { all }
}

/// The running images, and then the known images whose data no newer image has taken over.
fn merged(known: &[AppImage], running: Vec<AppImage>, exists: &dyn Fn(&str) -> bool) -> Vec<AppImage> {
    let is_known = |new: &AppImage| {
        known
            .iter()
            .any(|old| old.image == new.image && new.data.iter().all(|name| old.data.contains(name)))
    };
    let has_news = !running.iter().all(is_known);
    let written: BTreeSet<&String> = running.iter().flat_map(|image| &image.data).collect();
    let mut former = known.to_vec();
    former.retain_mut(|old| {
        let has_other_digest = |new: &AppImage| {
            new.image != old.image && new.image.split('@').next() == old.image.split('@').next()
        };
        let is_replaced = has_news || running.iter().any(has_other_digest);
        old.data
            .retain(|name| exists(name) && !(is_replaced && written.contains(name)));
        !is_replaced || !old.data.is_empty()
    });
    let (mut all, most): (Vec<AppImage>, usize) = (Vec::new(), running.len() + MAX_FORMER);
    for image in running.into_iter().chain(former) {
        match all.iter_mut().find(|same| same.image == image.image) {
            Some(same) => same.data.extend(image.data),
            None => all.push(image),
        }
    }
    all.truncate(most);
    for image in &mut all {
        image.data.sort();
        image.data.dedup();
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `image=volume,volume image=`
    fn images(text: &str) -> Vec<AppImage> {
        let pairs = text.split_whitespace().filter_map(|word| word.split_once('='));
        let all = pairs.map(|(image, data)| AppImage {
            image: image.to_owned(),
            platforms: None,
            data: data.split_terminator(',').map(str::to_owned).collect(),
        });
        all.collect()
    }

    #[test]
    fn data_belongs_to_its_last_images() {
        for (known, running, expected) in [
            ("web= a=rows b=rows", "b=rows", "b=rows web= a=rows"),
            ("web= db:1=rows", "db:2=rows", "db:2=rows"),
            ("db:1=rows", "db:2=new", "db:2=new db:1=rows"),
            ("db@1=rows db@2=rows", "db@2=rows", "db@2=rows"),
            ("db=gone,rows", "", "db=rows"),
            ("", "db=rows db=gone", "db=gone,rows"),
        ] {
            let next = |known: &str| merged(&images(known), images(running), &|name| name != "gone");
            assert_eq!(next(known), images(expected), "{known} and {running}");
            assert_eq!(next(expected), images(expected), "{expected} is written again");
        }
    }
}

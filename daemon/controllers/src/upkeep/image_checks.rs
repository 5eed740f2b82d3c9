//! On the leader, polls the tags that services follow, and reports the answers to the planner.

use crate::Backend;
use images::Images;
use manager::Manager;
use model::errdefs::Error;
use model::{Service, tag_and_digest};
use node::loop_inputs::Inputs;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

/// The shortest time between two passes over the services: a busy store changes many times a second.
const MIN_PAUSE: Duration = Duration::from_millis(500);
/// The longest time between two passes while a service is polled, as the clock may jump.
const MAX_PAUSE: Duration = Duration::from_secs(300);
/// The most volumes of an image that are reported, and the most bytes of each path.
const MAX_VOLUMES: usize = 32;
const MAX_PATH: usize = 255;

/// Runs one check at a time for each registry, so that a registry that hangs delays no other.
pub async fn follow(backend: Arc<Backend>, manager: Manager, mut inputs: Inputs) {
    let mut checks: BTreeMap<String, AbortOnDropHandle<()>> = BTreeMap::new();
    loop {
        checks.retain(|_, check| !check.is_finished());
        let mut pause = None;
        for (wait, service) in controlapi::polls::tags(&manager.seen()) {
            pause = Some(wait.min(pause.unwrap_or(MAX_PAUSE)));
            if wait.is_zero() {
                let registry = service.spec.registry().to_owned();
                checks.entry(registry).or_insert_with(|| {
                    let (backend, manager) = (backend.clone(), manager.clone());
                    let check = async move { check_tag(backend.runtime.images(), &manager, &service).await };
                    AbortOnDropHandle::new(tokio::spawn(check))
                });
            }
        }
        sleep(MIN_PAUSE).await;
        inputs
            .changed_or(pause.map(|pause| pause.saturating_sub(MIN_PAUSE)))
            .await;
    }
}

/// Asks a service's registry for the digest of its tag, with the service's login.
pub async fn check_tag(images: &Images, manager: &Manager, service: &Service) {
    let image = service.spec.image();
    let Some((tag, _)) = tag_and_digest(image) else {
        return;
    };
    let login = manager.store().view().login_of(service);
    let answer = match runtime::credentials(login.as_ref()) {
        Ok(login) => Box::pin(newest_digest(images, manager, service, tag, login)).await,
        Err(error) => Err(error),
    };
    let new_volumes = match &answer {
        Ok(digest) => Box::pin(new_volumes(images, manager, service, digest)).await,
        Err(_) => None,
    };
    let answer = answer.map_err(|error| error.to_string());
    manager.report_image_check(&service.id, image, answer, new_volumes);
}

/// The paths that only the newer image declares as volumes. A lookup can count against a registry's limit of pulls, so each
/// digest gets one.
async fn new_volumes(
    images: &Images,
    manager: &Manager,
    service: &Service,
    digest: &str,
) -> Option<Vec<String>> {
    let image = service.spec.image();
    let (tag, own) = tag_and_digest(image)?;
    if own == digest || spec::data_places(&service.spec).is_empty() {
        return None;
    }
    let last = manager.seen().reports.image_checks.get(&service.id).cloned();
    let last = last.filter(|last| last.image == image && last.digest.as_deref() == Some(digest));
    if let Some(known) = last.and_then(|last| last.new_volumes) {
        return Some(known);
    }
    let login = manager.store().view().login_of(service);
    let login = runtime::credentials(login.as_ref()).ok()?;
    let newer = format!("{tag}@{digest}");
    let mut paths = Box::pin(images.declared_volumes(&newer, login.clone()))
        .await
        .ok()?;
    paths.retain(|path| path.len() <= MAX_PATH && !path.contains(char::is_control));
    paths.truncate(MAX_VOLUMES);
    if !paths.is_empty() {
        let known = Box::pin(images.declared_volumes(image, login)).await.ok()?;
        paths.retain(|path| !known.contains(path));
    }
    Some(paths)
}

/// The digest of a tag, or a digest that the service knows if the boards' images are the same in both.
async fn newest_digest(
    images: &Images,
    manager: &Manager,
    service: &Service,
    tag: &str,
    login: Option<images::Credentials>,
) -> Result<String, Error> {
    let newest = images.digest_in_registry(tag, login.clone()).await?;
    let known = known_digests(service);
    if known.contains(&newest.as_str()) {
        return Ok(newest);
    }
    let view = manager.store().view();
    let platforms: Vec<_> = view
        .nodes()
        .map(|node| node.description.platform.clone())
        .collect();
    let same = images
        .equivalent_digest((tag, login), &newest, &known, &platforms)
        .await;
    Ok(same.map_or(newest, str::to_owned))
}

/// The digests of the service's image, of the newer image that waits, and of the last one that was tried.
fn known_digests(service: &Service) -> Vec<&str> {
    let own = tag_and_digest(service.spec.image()).map(|(_, digest)| digest);
    let updates = service.updates.iter();
    let others = updates.flat_map(|updates| {
        let newer = updates.newer.iter().map(|newer| &newer.digest);
        newer.chain(updates.tried.first())
    });
    own.into_iter().chain(others.map(String::as_str)).collect()
}

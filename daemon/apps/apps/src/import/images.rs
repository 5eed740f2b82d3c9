//! Chooses for each service the image that is closest to the one that has written its data.

use super::danger;
use super::old::{Container, OldProject};
use crate::api::{items, text};
use crate::check::Check;
use crate::images::{Pinned, find};
use crate::problem::Problem;
use client::ApiClient;
use model::{Platform, Reference};
use serde_json::Value as Json;

/// A service's image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Image {
    /// The service's key.
    pub service: String,
    /// The image's name and tag.
    pub name: String,
    /// Its digest, once that is known.
    pub digest: Option<String>,
    /// Its ID on the old host, if it is copied from there.
    pub copied_id: Option<String>,
    /// The bytes that the old image takes.
    pub size: u64,
    platforms: Vec<Platform>,
}

impl Image {
    /// Its name in a service's spec.
    pub fn reference(&self) -> String {
        self.digest
            .as_ref()
            .map_or_else(|| self.name.clone(), |digest| format!("{}@{digest}", self.name))
    }

    /// Takes the digest of a copy that has arrived. If a registry answers for the name instead, the image stays without a digest: boards
    /// then run the cluster's own image of that name.
    pub async fn pin_copy(&mut self, api: &ApiClient) {
        let found = find(api, &self.name)
            .await
            .ok()
            .filter(|found| found["BrambleFallback"].is_object());
        self.digest = found.and_then(|found| found["Descriptor"]["digest"].as_str().map(str::to_owned));
    }

    pub(super) fn pinned(&self) -> Pinned {
        Pinned {
            image: self.reference(),
            platforms: Some(self.platforms.clone()),
        }
    }

    /// This image as a registry has described it, if a board can run that.
    fn of_registry(&self, found: &Json, board: &Platform) -> Option<Self> {
        let platforms = items(&found["Platforms"])
            .iter()
            .map(|one| platform(one, ["os", "architecture", "variant"]));
        let platforms: Vec<Platform> = platforms.filter(|one| one.os.is_some()).collect();
        let digest = Some(found["Descriptor"]["digest"].as_str()?.to_owned());
        platforms.iter().any(|one| runs(board, one)).then(|| Self {
            digest,
            platforms,
            ..self.clone()
        })
    }
}

fn platform(image: &Json, keys: [&str; 3]) -> Platform {
    let [os, architecture, variant] = keys.map(|key| {
        image[key]
            .as_str()
            .filter(|word| !word.is_empty())
            .map(str::to_owned)
    });
    Platform {
        architecture,
        os,
        variant,
    }
}

pub(super) fn platform_of(container: &Container) -> Platform {
    platform(&container.image, ["Os", "Architecture", "Variant"])
}

pub(super) fn runs(board: &Platform, image: &Platform) -> bool {
    let (own, wanted) = (board.normal(), image.normal());
    own == wanted || own.0 == wanted.0 && board.compat_architecture() == Some(wanted.1.as_str())
}

fn tagged(name: &str) -> String {
    let reference = Reference::lenient(name);
    format!(
        "{}:{}",
        reference.familiar_name(),
        reference.tag.as_deref().unwrap_or("latest")
    )
}

/// The images for boards of one platform. A service without a container is left to the usual check.
pub async fn choose_images(
    api: &ApiClient,
    check: &Check,
    old: &OldProject,
    board: &Platform,
) -> (Vec<Image>, Vec<Problem>) {
    let (mut images, mut problems) = (Vec::new(), Vec::new());
    for service in &check.wanted.services {
        let (key, name) = (&service.key, tagged(service.spec.image()));
        let Some(container) = old.container(key) else {
            continue;
        };
        let actual = tagged(&container.image_name());
        if actual != name {
            problems.push(danger(format!(
                "{key}: the container runs {actual}, but the file names {name}, which will get its data."
            )));
            continue;
        }
        if container.has_newer_image {
            problems.push(danger(format!(
                "{key}: the old server no longer has the image that the container runs, so the service gets its current {name}."
            )));
        }
        let repository = Reference::lenient(&name).familiar_name();
        let mut digests = items(&container.image["RepoDigests"]).iter().map(text);
        let same = match digests.find(|digest| Reference::lenient(digest).familiar_name() == repository) {
            Some(digest) => Box::pin(find(api, digest)).await.unwrap_or_default(),
            None => Json::Null,
        };
        let newest = match runs(board, &platform_of(container)) {
            true => Json::Null,
            false => Box::pin(find(api, &name)).await.unwrap_or_default(),
        };
        images.extend(choose(container, board, [&same, &newest], &mut problems));
    }
    (images, problems)
}

/// `same` and `newest`: the registry's answers for the container's digest and for its tag, or null.
pub(super) fn choose(
    container: &Container,
    board: &Platform,
    [same, newest]: [&Json; 2],
    problems: &mut Vec<Problem>,
) -> Option<Image> {
    let (key, name, own) = (
        container.service(),
        tagged(&container.image_name()),
        platform_of(container),
    );
    let image = Image {
        service: key.clone(),
        name: name.clone(),
        size: container.image["Size"].as_u64().unwrap_or_default(),
        platforms: vec![own.clone()],
        ..Image::default()
    };
    let same = image.of_registry(same, board);
    if runs(board, &own) {
        // From a registry's index, a 64-bit board would take the 64-bit image, which may not read a 32-bit program's data.
        let same = same.filter(|_| own.normal() == board.normal());
        let copied_id = Some(text(&container.details["Image"]).to_owned());
        return Some(same.unwrap_or(Image { copied_id, ..image }));
    }
    let is_same_version = same.is_some();
    let Some(image) = same.or_else(|| image.of_registry(newest, board)) else {
        problems.push(Problem::error(None, format!(
            "{key}: {name} is for the architecture {own}, and no registry has offered it for {board}. Build it on the cluster with docker build --tag {name} FOLDER, or log in to its registry."
        )));
        return None;
    };
    if !is_same_version {
        problems.push(danger(format!("{key}: the version that ran was not found for the architecture {board}, so the service gets today's {name}.")));
    }
    if container.mounts().any(|mount| mount["RW"] == true) {
        problems.push(danger(format!(
            "{key}: its data was written on the architecture {own}, and will be read on {board}. If this is a database server, make a dump first: its files may not be portable."
        )));
    }
    Some(image)
}

//! Pins images to digests, as the docker command does, so that all boards run the same image.

use crate::api::{items, text};
use crate::cluster::Cluster;
use crate::lines;
use crate::problem::{Problem, Severity};
use crate::translate::WantedService;
use client::ApiClient;
use futures::future::join_all;
use model::errdefs::Error;
use model::{Platform, Reference, ServiceSpec};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::time::Duration;

/// The Engine API's own timeouts for a mirror and a slow registry are shorter.
const TIMEOUT: Duration = Duration::from_secs(90);
/// The number of concurrent questions to registries.
const AT_ONCE: usize = 6;

/// A service's image with its digest, and the platforms that it runs on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Pinned {
    pub image: String,
    pub platforms: Option<Vec<Platform>>,
}

impl Pinned {
    pub fn of(spec: &ServiceSpec) -> Self {
        let placement = spec.task_template.placement.as_ref();
        Self {
            image: spec.image().to_owned(),
            platforms: placement.and_then(|placement| placement.platforms.clone()),
        }
    }
}

fn set(spec: &mut ServiceSpec, image: String, platforms: Option<Vec<Platform>>) {
    spec.task_template.container_spec.get_or_insert_default().image = Some(image);
    if let Some(platforms) = platforms.filter(|all| !all.is_empty()) {
        spec.task_template.placement.get_or_insert_default().platforms = Some(platforms);
    }
}

/// True if a service's image is the one that the file names.
fn is_same(wanted: &str, current: &str) -> bool {
    let (wanted, current) = (Reference::lenient(wanted), Reference::lenient(current));
    let tag = |image: &Reference| image.tag.clone().unwrap_or_else(|| "latest".to_owned());
    wanted.familiar_name() == current.familiar_name()
        && tag(&wanted) == tag(&current)
        && (wanted.digest.is_none() || wanted.digest == current.digest)
}

async fn find(api: &ApiClient, name: &str) -> Result<Json, Error> {
    let found = tokio::time::timeout(TIMEOUT, api.get(&format!("/distribution/{name}/json"))).await;
    found.unwrap_or_else(|_| Err(Error::Unavailable("no answer".to_owned())))
}

/// A service keeps its image as long as the file names the same tag: an edit is no update.
async fn pin_one(
    api: &ApiClient,
    cluster: &Cluster,
    service: &mut WantedService,
) -> Option<(Severity, String)> {
    let (name, current) = (
        service.spec.image().to_owned(),
        cluster.service(&service.spec.name),
    );
    let same = current
        .map(|current| &current.spec)
        .filter(|current| is_same(&name, current.image()));
    if let Some(current) = same {
        let Pinned { image, platforms } = Pinned::of(current);
        set(&mut service.spec, image, platforms);
        if !service.always_pulls {
            return None;
        }
    }
    let found = match find(api, &name).await {
        Ok(found) => found,
        Err(error) if error.status() == 404 && same.is_none() => {
            // A running service would be stopped for an image that may never come.
            let is_certain = match current {
                // A registry that asks for a login hides the current image too.
                Some(current) => find(api, current.spec.image().split('@').next().unwrap_or_default())
                    .await
                    .is_ok(),
                None => false,
            };
            let severity = if is_certain {
                Severity::Error
            } else {
                Severity::Warning
            };
            return Some((
                severity,
                format!(
                    "image not found: {name}. Check its name and tag, and whether its registry needs a login."
                ),
            ));
        }
        Err(error) => {
            return Some((
                Severity::Warning,
                format!("the registry was not reached for {name}: {error}."),
            ));
        }
    };
    let (digest, warning) = (
        text(&found["Descriptor"]["digest"]),
        found["BrambleFallback"]["Warning"].as_str(),
    );
    // The cluster's image of a tag may be older than the service's.
    if !digest.is_empty() && (warning.is_none() || same.is_none()) {
        let platform = |one: &Json| Platform {
            architecture: one["architecture"].as_str().map(str::to_owned),
            os: one["os"].as_str().map(str::to_owned),
            variant: one["variant"].as_str().map(str::to_owned),
        };
        let platforms = items(&found["Platforms"])
            .iter()
            .filter(|one| !text(&one["os"]).is_empty());
        let tag = if Reference::lenient(&name).is_bare() {
            ":latest"
        } else {
            ""
        };
        let pinned = if name.contains('@') {
            name
        } else {
            format!("{name}{tag}@{digest}")
        };
        set(&mut service.spec, pinned, Some(platforms.map(platform).collect()));
    }
    warning.map(|warning| (Severity::Warning, format!("{warning}.")))
}

/// Gives services the images of an earlier version, and keeps all from asking for newer ones.
pub(crate) fn go_back(services: &mut [WantedService], earlier: &BTreeMap<String, Pinned>) {
    for service in services {
        service.always_pulls = false;
        let pinned = earlier.get(&service.spec.name);
        let fits =
            |pinned: &&Pinned| pinned.image.contains('@') && is_same(service.spec.image(), &pinned.image);
        if let Some(Pinned { image, platforms }) = pinned.filter(fits).cloned() {
            set(&mut service.spec, image, platforms);
        }
    }
}

pub(crate) async fn pin(
    api: &ApiClient,
    cluster: &Cluster,
    file: &str,
    services: &mut [WantedService],
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for some in services.chunks_mut(AT_ONCE) {
        let questions: Vec<_> = some
            .iter_mut()
            .map(|service| pin_one(api, cluster, service))
            .collect();
        let answers = join_all(questions).await;
        for (WantedService { key, .. }, answer) in some.iter().zip(answers) {
            let line = lines::of_key(file, &["services", key, "image"], "");
            problems.extend(
                answer.map(|(severity, text)| Problem::new(severity, line, format!("{key}: {text}"))),
            );
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_stays_while_the_file_names_its_tag() {
        for (wanted, expected) in [
            ("nginx", true),
            ("docker.io/library/nginx:latest", true),
            ("nginx@sha256:1", true),
            ("nginx@sha256:2", false),
            ("nginx:1.27", false),
            ("ghcr.io/nginx", false),
        ] {
            assert_eq!(is_same(wanted, "nginx:latest@sha256:1"), expected, "{wanted}");
        }
    }
}

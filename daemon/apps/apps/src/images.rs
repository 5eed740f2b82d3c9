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

pub(crate) fn set(spec: &mut ServiceSpec, image: String, platforms: Option<Vec<Platform>>) {
    spec.task_template.container_spec.get_or_insert_default().image = Some(image);
    if let Some(platforms) = platforms.filter(|all| !all.is_empty()) {
        spec.task_template.placement.get_or_insert_default().platforms = Some(platforms);
    }
}

/// The repository, tag and digest of an image, however its name is spelled.
type Identity = (String, String, Option<String>);

fn identity(name: &str) -> Identity {
    let image = Reference::lenient(name);
    let repository = image.familiar_name();
    (
        repository,
        image.tag.unwrap_or_else(|| "latest".to_owned()),
        image.digest,
    )
}

/// True if a service's image is the one that the file names.
fn is_same(wanted: &str, current: &str) -> bool {
    let ((repository, tag, digest), current) = (identity(wanted), identity(current));
    repository == current.0 && tag == current.1 && (digest.is_none() || digest == current.2)
}

/// The image that an app has for a service's tag: an edit is no update, nor is a new service or a second installation.
fn known(app: &str, cluster: &Cluster, wanted: &ServiceSpec) -> Option<Pinned> {
    let mut members: Vec<&ServiceSpec> = cluster.services_of(app).map(|service| &service.spec).collect();
    members.sort_by_key(|spec| (spec.name != wanted.name, !spec.image().contains('@')));
    let recorded = cluster.status.iter().flat_map(|status| &status.app.images);
    let recorded = recorded.filter(|one| one.image.contains('@')).map(|one| Pinned {
        image: one.image.clone(),
        platforms: one.platforms.clone(),
    });
    let mut all = members.into_iter().map(Pinned::of).chain(recorded);
    all.find(|pinned| is_same(wanted.image(), &pinned.image))
}

pub(crate) async fn find(api: &ApiClient, name: &str) -> Result<Json, Error> {
    let found = tokio::time::timeout(TIMEOUT, api.get(&format!("/distribution/{name}/json"))).await;
    found.unwrap_or_else(|_| Err(Error::Unavailable("no answer".to_owned())))
}

/// The image that only the app's record has for a tag, if neither the cluster nor the registry finds that image.
async fn lost(api: &ApiClient, app: &str, cluster: &Cluster, wanted: &ServiceSpec) -> Option<String> {
    let image = known(app, cluster, wanted)?.image;
    if wanted.image().contains('@') || cluster.services_of(app).any(|one| one.spec.image() == image) {
        return None;
    }
    let is_missing = |answer: Result<Json, Error>| answer.is_err_and(|error| error.status() == 404);
    let is_lost =
        is_missing(api.get(&format!("/images/{image}/json")).await) && is_missing(find(api, &image).await);
    is_lost.then_some(image)
}

/// `same`: the app's image of the service's tag. `answers`: those of the registries, for the tags that are new or always pulled.
async fn pin_one(
    api: &ApiClient,
    cluster: &Cluster,
    service: &mut WantedService,
    same: Option<Pinned>,
    answers: &BTreeMap<Identity, Result<Json, Error>>,
) -> Option<(Severity, String)> {
    let (name, current) = (
        service.spec.image().to_owned(),
        cluster.service(&service.spec.name),
    );
    if let Some(Pinned { image, platforms }) = same.clone() {
        set(&mut service.spec, image, platforms);
    }
    let found = match answers.get(&identity(&name))? {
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
        let mut candidates = earlier
            .get(&service.spec.name)
            .into_iter()
            .chain(earlier.values());
        let fits =
            |pinned: &&Pinned| pinned.image.contains('@') && is_same(service.spec.image(), &pinned.image);
        if let Some(Pinned { image, platforms }) = candidates.find(fits).cloned() {
            set(&mut service.spec, image, platforms);
        }
    }
}

/// Each tag is resolved once, so that a program and its worker get one digest.
pub(crate) async fn pin(
    api: &ApiClient,
    app: &str,
    cluster: &Cluster,
    file: &str,
    services: &mut [WantedService],
) -> Vec<Problem> {
    let mut gone = BTreeMap::new();
    for service in &*services {
        if let Some(image) = Box::pin(lost(api, app, cluster, &service.spec)).await {
            gone.insert(service.key.clone(), image);
        }
    }
    let mut names: Vec<String> = services
        .iter()
        .filter(|service| {
            service.always_pulls
                || gone.contains_key(&service.key)
                || known(app, cluster, &service.spec).is_none()
        })
        .map(|service| service.spec.image().to_owned())
        .collect();
    names.sort_by_cached_key(|name| identity(name));
    names.dedup_by_key(|name| identity(name));
    let mut answers = BTreeMap::new();
    for some in names.chunks(AT_ONCE) {
        let questions: Vec<_> = some.iter().map(|name| find(api, name)).collect();
        let found = join_all(questions).await;
        answers.extend(some.iter().map(|name| identity(name)).zip(found));
    }
    let mut problems = Vec::new();
    for service in services {
        // A registry that asks for a login hides the tag too.
        let has_tag = matches!(answers.get(&identity(service.spec.image())), Some(Ok(_)));
        let old = gone.get(&service.key).filter(|_| has_tag);
        let same = known(app, cluster, &service.spec).filter(|_| old.is_none());
        let problem = pin_one(api, cluster, service, same, &answers).await;
        let loss = old.filter(|old| !is_same(old, service.spec.image())).map(|old| {
            (
                Severity::Warning,
                format!(
                    "the app's last image {old} was not found, so the tag's current image takes its place."
                ),
            )
        });
        for (severity, text) in loss.into_iter().chain(problem) {
            let key = &service.key;
            let line = lines::of_key(file, &["services", key, "image"], "");
            problems.push(Problem::new(severity, line, format!("{key}: {text}")));
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    fn spec(name: &str, image: &str) -> ServiceSpec {
        let spec = json!({
            "Name": name,
            "Labels": { "com.docker.stack.namespace": "a" },
            "TaskTemplate": { "ContainerSpec": { "Image": image } },
        });
        serde_json::from_value(spec).unwrap()
    }

    /// The digests of two services with one tag, from a registry whose tag moves at each request.
    async fn digests(cluster: &Cluster, always_pulls: bool) -> [String; 2] {
        let count = Arc::new(AtomicUsize::new(0));
        let answer = move |uri: axum::http::Uri| {
            if uri.path().contains("dead") {
                return std::future::ready(Err(axum::http::StatusCode::NOT_FOUND));
            }
            let digest = format!("sha256:{}", count.fetch_add(1, Relaxed));
            std::future::ready(Ok(json!({ "Descriptor": { "digest": digest } }).to_string()))
        };
        let api = ApiClient::in_process(
            axum::Router::new().fallback(answer),
            model::AccessRole::View,
            "a test",
        );
        let mut services = [("web", "shop", false), ("worker", "shop:latest", always_pulls)].map(
            |(key, image, always_pulls)| WantedService {
                key: key.to_owned(),
                spec: spec(key, image),
                always_pulls,
            },
        );
        Box::pin(pin(&api, "a", cluster, "", &mut services)).await;
        services.map(|service| identity(service.spec.image()).2.unwrap())
    }

    #[tokio::test]
    async fn an_app_has_one_digest_for_each_tag() {
        let mut cluster = Cluster::default();
        assert_eq!(digests(&cluster, false).await, ["sha256:0"; 2]);
        cluster
            .status
            .get_or_insert_default()
            .app
            .images
            .push(management::AppImage {
                image: "shop:latest@sha256:a".to_owned(),
                ..management::AppImage::default()
            });
        assert_eq!(digests(&cluster, false).await, ["sha256:a"; 2]);
        cluster.status.as_mut().unwrap().app.images[0].image = "shop:latest@sha256:dead".to_owned();
        assert_eq!(digests(&cluster, false).await, ["sha256:0"; 2]);
        cluster.services.push(model::Service {
            spec: spec("renamed", "shop:latest@sha256:b"),
            ..model::Service::default()
        });
        assert_eq!(digests(&cluster, false).await, ["sha256:b"; 2]);
        assert_eq!(digests(&cluster, true).await, ["sha256:0"; 2]);
    }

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

//! Resolves an image name to a digest, as the docker command does before it creates or updates a service. All boards then run the same
//! image, and an unknown name is rejected at once.

use client::ApiClient;
use model::distribution::{Distribution, Fallback};
use model::errdefs::Error;
use model::{Platform, TaskSpec, Timestamp};
use std::time::Duration;

/// Timeout for the Engine API, whose own timeouts for a mirror and a slow registry are shorter.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(90);

/// An image for a service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Image {
    /// With its digest, if that is known.
    pub name: String,
    /// The platforms that it runs on, if they are known.
    pub platforms: Vec<Platform>,
    /// Set unless a registry has confirmed that the name refers to this image.
    pub fallback: Option<Fallback>,
}

/// Resolves an image. If its registry is unreachable, only the name is known.
///
/// # Errors
/// The API's error, if the image does not exist.
pub(crate) async fn find(engine: &ApiClient, name: &str) -> Result<Image, Error> {
    let name = name.trim();
    if name.is_empty() {
        return Err(Error::Invalid(
            "Enter an image, for example nginx:1.27.".to_owned(),
        ));
    }
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/:@".contains(&byte);
    if !name.bytes().all(fits) {
        return Err(Error::Invalid("invalid reference format".to_owned()));
    }
    let path = format!("/distribution/{name}/json");
    let error = match tokio::time::timeout(ANSWER_TIMEOUT, engine.get::<Distribution>(&path)).await {
        Ok(Ok(found)) => return Ok(image(name, found)),
        Ok(Err(error @ (Error::Invalid(_) | Error::NotFound(_)))) => return Err(error),
        Ok(Err(error)) => error,
        Err(_) => Error::Unavailable("no answer".to_owned()),
    };
    Ok(Image {
        name: name.to_owned(),
        platforms: Vec::new(),
        fallback: Some(match name.contains('@') {
            true => Fallback::default(),
            false => Fallback::without_image(name, &error),
        }),
    })
}

/// The name without a digest, and with its explicit or default tag.
fn tagged(name: &str) -> String {
    let name = name.split('@').next().unwrap_or(name);
    match name.rsplit('/').next().is_some_and(|last| last.contains(':')) {
        true => name.to_owned(),
        false => format!("{name}:latest"),
    }
}

fn image(name: &str, found: Distribution) -> Image {
    let platforms = found.platforms.into_iter();
    let platforms = platforms.filter(|platform| platform.os.is_some());
    Image {
        name: match name.contains('@') {
            true => name.to_owned(),
            false => format!("{}@{}", tagged(name), found.digest),
        },
        platforms: platforms.collect(),
        // A digest that the user typed says nothing about newer images.
        fallback: found
            .fallback
            .or_else(|| name.contains('@').then(Fallback::default)),
    }
}

impl Image {
    /// The name without its digest.
    pub fn short(&self) -> &str {
        self.name.split('@').next().unwrap_or(&self.name)
    }

    /// The message if `owner` needs no update; none if it does. `owner` has used the image named `current` since `since`. `is_same`: it
    /// already has this image.
    ///
    /// # Errors
    /// If the registry was not reached, and the cluster has nothing newer.
    pub fn no_update(
        &self,
        owner: &str,
        (current, since): (&str, Timestamp),
        is_same: bool,
    ) -> Result<Option<String>, Error> {
        let short = self.short();
        let Some(fallback) = &self.fallback else {
            return Ok(is_same.then(|| format!("{owner} has the newest {short} already.")));
        };
        let Some(warning) = &fallback.warning else {
            return Ok(is_same.then(|| format!("{owner} has this cluster's {short} already.")));
        };
        let (current, wanted) = (tagged(current), tagged(short));
        let is_same_name = model::split_registry(&current) == model::split_registry(&wanted);
        match is_same || (is_same_name && !fallback.is_newer_than(since)) {
            true => Err(Error::Conflict(format!("{owner} stays as it is. {warning}."))),
            false => Ok(None),
        }
    }

    /// The message of an update to this image, with the warning if its registry was not reached.
    pub fn with_warning(&self, done: String) -> String {
        match self
            .fallback
            .as_ref()
            .and_then(|fallback| fallback.warning.as_ref())
        {
            Some(warning) => format!("{done} {warning}."),
            None => done,
        }
    }

    /// Sets the image in a service's task spec; false if the spec has no `ContainerSpec`.
    pub fn give_to(&self, tasks: &mut TaskSpec) -> bool {
        let Some(container) = &mut tasks.container_spec else {
            return false;
        };
        container.image = Some(self.name.clone());
        if !self.platforms.is_empty() {
            let placement = tasks.placement.get_or_insert_default();
            placement.platforms = Some(self.platforms.clone());
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::StatusCode;
    use axum::routing::get;
    use axum::{Json, Router};
    use model::AccessRole;
    use serde_json::json;

    fn engine() -> ApiClient {
        let found = json!({
            "Descriptor": { "digest": "sha256:00" },
            "Platforms": [{ "architecture": "arm", "os": "linux", "variant": "v7" }, { "architecture": "", "os": "" }],
        });
        let missing = json!({ "message": "manifest for nginx:9 not found" });
        let router = Router::new()
            .route("/distribution/nginx/json", get(async || Json(found)))
            .route(
                "/distribution/nginx:9/json",
                get(async || (StatusCode::NOT_FOUND, Json(missing))),
            )
            .route(
                "/distribution/away:5000/a/json",
                get(async || StatusCode::INTERNAL_SERVER_ERROR),
            );
        ApiClient::in_process(router, AccessRole::View, "a test")
    }

    #[test]
    fn only_a_registry_says_that_an_image_is_the_newest() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let said = |fallback: Option<(Option<&str>, Option<i64>)>, current: &str, is_same: bool| {
            let image = Image {
                name: "a:latest@sha256:00".to_owned(),
                platforms: Vec::new(),
                fallback: fallback.map(|(warning, pulled)| Fallback {
                    warning: warning.map(str::to_owned),
                    pulled: pulled.map(at),
                }),
            };
            let answer = image.no_update("web", (current, at(10)), is_same);
            answer
                .unwrap_or_else(|error| Some(error.to_string()))
                .unwrap_or_default()
        };
        assert_eq!(said(None, "a", true), "web has the newest a:latest already.");
        assert_eq!(said(None, "a", false), "");
        let built = Some((None, None));
        assert_eq!(said(built, "a", true), "web has this cluster's a:latest already.");
        let (older, newer) = (Some((Some("Away"), Some(5))), Some((Some("Away"), Some(15))));
        for (fallback, current, is_same) in [
            (newer, "a", true),
            (older, "docker.io/library/a@sha256:11", false),
        ] {
            assert_eq!(said(fallback, current, is_same), "web stays as it is. Away.");
        }
        assert_eq!(said(newer, "a", false), "");
        assert_eq!(said(older, "a:1", false), "");
    }

    #[tokio::test]
    async fn a_name_means_an_image_or_is_refused() {
        let engine = engine();
        let image = find(&engine, " nginx ").await.unwrap();
        assert_eq!(
            (image.name.as_str(), image.short()),
            ("nginx:latest@sha256:00", "nginx:latest")
        );
        let mut tasks = TaskSpec {
            container_spec: Some(model::ContainerSpec::default()),
            ..TaskSpec::default()
        };
        assert!(image.give_to(&mut tasks) && !image.give_to(&mut TaskSpec::default()));
        let placement = serde_json::to_value(tasks.placement).unwrap();
        assert_eq!(
            placement["Platforms"],
            json!([{ "Architecture": "arm", "OS": "linux", "Variant": "v7" }])
        );
        // Boards may have an image that no registry lists any more.
        assert_eq!(find(&engine, "away:5000/a").await.unwrap().name, "away:5000/a");
        for (name, said) in [
            ("nginx:9", "manifest for nginx:9 not found"),
            ("nginx?a", "invalid reference format"),
            (" ", "Enter an image"),
        ] {
            let refused = find(&engine, name).await.unwrap_err().to_string();
            assert!(refused.contains(said), "{name}: {refused}");
        }
    }
}

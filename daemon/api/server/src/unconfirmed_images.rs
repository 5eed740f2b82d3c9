//! Images of services that no registry has confirmed.
//!
//! The docker command asks `GET /distribution` for a digest, and sends that digest with the service. It prints only the warnings of the second
//! response, and the service alone does not show whether a registry was asked. So the board remembers its [`Fallback`] between the two
//! requests, and passes it to the leader with the service.

use crate::state::ApiState;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, Method};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use httpd::{HttpError, body};
use model::distribution::Fallback;
use model::{Service, ServiceSpec};
use parking_lot::{Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::Instant;

/// Has a [`Fallback`] as JSON. A client that sends it by itself only gets its own text back, and leaves an image as it is.
const HEADER: &str = "x-bramble-image-fallback";
/// For the client to send its service.
const LIFETIME: Duration = Duration::from_secs(30);
/// Most notes that are kept.
const MAX_NOTES: usize = 32;
/// Longest warning, in characters.
const MAX_WARNING: usize = 800;

struct Note {
    /// The image as the client will send it: with the digest that it got, if it got one.
    image: String,
    fallback: Fallback,
    at: Instant,
}

/// The recent answers of this board that were not a registry's word.
#[derive(Default)]
pub struct UnconfirmedImages(Mutex<Vec<Note>>);

impl UnconfirmedImages {
    fn recent(&self) -> MutexGuard<'_, Vec<Note>> {
        let mut all = self.0.lock();
        all.retain(|note| note.at.elapsed() < LIFETIME);
        all
    }

    /// Notes the answer for a name. One without a warning replaces earlier ones.
    pub fn note(&self, name: &str, digest: Option<&str>, fallback: Option<&Fallback>) {
        let mut all = self.recent();
        all.retain(|note| unpinned(&note.image) != unpinned(name));
        // A digest that the user has named is taken as it is.
        let fallback = fallback.filter(|_| !name.contains('@'));
        let Some((fallback, warning)) = fallback.and_then(|one| Some((one, one.warning.as_ref()?))) else {
            return;
        };
        if all.len() >= MAX_NOTES {
            all.remove(0);
        }
        all.push(Note {
            image: digest.map_or_else(|| name.to_owned(), |digest| format!("{name}@{digest}")),
            fallback: Fallback {
                warning: Some(printable(warning)),
                pulled: fallback.pulled,
            },
            at: Instant::now(),
        });
    }

    fn take(&self, image: &str) -> Option<Fallback> {
        let mut all = self.recent();
        let at = all.iter().position(|note| note.image == image)?;
        Some(all.remove(at).fallback)
    }
}

/// A warning with a registry's own words, fit for a header and a terminal.
pub fn printable(warning: &str) -> String {
    let plain = |letter: char| if letter.is_ascii_graphic() { letter } else { ' ' };
    warning.chars().take(MAX_WARNING).map(plain).collect()
}

/// Adds the fallback of a service's image to the request that creates or updates the service.
pub async fn pass_on(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    let has_spec = request.method() == Method::POST && request.uri().path().starts_with("/services/");
    if !has_spec || state.unconfirmed_images.recent().is_empty() {
        return next.run(request).await;
    }
    let (mut parts, sent) = request.into_parts();
    let sent = match body::read(&parts.headers, sent).await {
        Ok(sent) => sent,
        Err(error) => return HttpError(error).into_response(),
    };
    let spec: ServiceSpec = body::json(&sent).unwrap_or_default();
    let fallback = image_of(&spec).and_then(|image| state.unconfirmed_images.take(image));
    let text = fallback.and_then(|fallback| serde_json::to_string(&fallback).ok());
    if let Some(value) = text.and_then(|text| HeaderValue::try_from(text).ok()) {
        parts.headers.insert(HEADER, value);
    }
    next.run(Request::from_parts(parts, Body::from(sent))).await
}

/// The warning for a spec whose image no registry has confirmed. In an update, the image of the `current` service stays unless the
/// fallback is newer: the cluster's image of a tag may be months older than the digest that the service has pinned.
pub fn settle(headers: &HeaderMap, spec: &mut ServiceSpec, current: Option<&Service>) -> Option<String> {
    let fallback: Fallback = serde_json::from_slice(headers.get(HEADER)?.as_bytes()).ok()?;
    settle_with(&fallback, spec, current)
}

/// The same for a fallback that this board has found itself.
pub fn settle_with(fallback: &Fallback, spec: &mut ServiceSpec, current: Option<&Service>) -> Option<String> {
    let warning = fallback.warning.as_ref()?;
    let is_same_name =
        |service: &&Service| image_of(&service.spec).map(unpinned) == image_of(spec).map(unpinned);
    let kept = current.filter(is_same_name);
    let Some(kept) = kept.filter(|service| !fallback.is_newer_than(service.meta.updated_at)) else {
        return Some(warning.clone());
    };
    let (tasks, old) = (&mut spec.task_template, &kept.spec.task_template);
    tasks.container_spec.as_mut()?.image = image_of(&kept.spec).map(str::to_owned);
    // They come with the digest.
    let platforms = old
        .placement
        .as_ref()
        .and_then(|placement| placement.platforms.clone());
    if platforms.is_some() || tasks.placement.is_some() {
        tasks.placement.get_or_insert_default().platforms = platforms;
    }
    Some(format!("{warning}. The service keeps the image that it has"))
}

/// The image that a spec names.
pub fn image_of(spec: &ServiceSpec) -> Option<&str> {
    spec.task_template.container_spec.as_ref()?.image.as_deref()
}

fn unpinned(image: &str) -> &str {
    image.split_once('@').map_or(image, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Timestamp;
    use serde_json::json;

    fn spec(image: &str) -> ServiceSpec {
        serde_json::from_value(json!({ "TaskTemplate": { "ContainerSpec": { "Image": image } } })).unwrap()
    }

    fn fallback(pulled: Option<i64>) -> Fallback {
        Fallback {
            warning: Some("away\n".to_owned()),
            pulled: pulled.map(|second| Timestamp::from_second(second).unwrap()),
        }
    }

    #[test]
    fn a_registry_that_is_away_never_sets_a_service_back() {
        let mut service = Service {
            spec: spec("a:1@new"),
            ..Service::default()
        };
        service.meta.updated_at = Timestamp::from_second(10).unwrap();
        for (sent, pulled, expected) in [
            ("a:1@old", Some(5), "a:1@new"),
            ("a:1", Some(0), "a:1@new"),
            ("a:1@pulled", Some(15), "a:1@pulled"),
            ("a:1@built", None, "a:1@built"),
            ("a:2@other", Some(5), "a:2@other"),
        ] {
            let (mut headers, mut spec) = (HeaderMap::new(), spec(sent));
            assert_eq!(settle(&headers, &mut spec, Some(&service)), None);
            let text = serde_json::to_string(&fallback(pulled)).unwrap();
            headers.insert(HEADER, text.try_into().unwrap());
            assert!(settle(&headers, &mut spec, Some(&service)).is_some());
            assert_eq!(image_of(&spec), Some(expected));
        }
    }

    #[tokio::test]
    async fn a_note_counts_once_and_until_the_registry_answers() {
        let (notes, away) = (UnconfirmedImages::default(), fallback(Some(1)));
        notes.note("a:1", Some("old"), Some(&away));
        assert_eq!(notes.take("a:1@other"), None);
        assert_eq!(notes.take("a:1@old").unwrap().warning.as_deref(), Some("away "));
        assert_eq!(notes.take("a:1@old"), None);
        notes.note("a:1", Some("old"), Some(&away));
        notes.note("a:1", Some("old"), None);
        assert_eq!(notes.take("a:1@old"), None);
        notes.note("a:1@named", None, Some(&away));
        assert_eq!(notes.take("a:1@named"), None);
    }
}

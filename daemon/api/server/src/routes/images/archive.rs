//! `docker save` and `docker load`.

use super::cluster::{ClusterImages, Found};
use super::list::meant;
use super::{platforms, repository};
use crate::Error;
use crate::peers::Forwarded;
use crate::routes::compressed::decompressed;
use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use axum::Extension;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use httpd::body::{incoming, stream};
use httpd::json_lines::{error_line, line, lines};
use httpd::{HttpError, Query};
use model::{LocalImage, Reference, familiar};
use serde_json::json;

/// Most names of one request.
const MAX_NAMES: usize = 64;

/// `GET /images/get?names=…&names=…`
pub(super) async fn several(
    State(state): State<ApiState>,
    forwarded: Option<Extension<Forwarded>>,
    Extension(client_version): Extension<ClientVersion>,
    query: Query,
) -> Result<Response, HttpError> {
    if client_version < ClientVersion::ENGINE_29 && query.values("platform").nth(1).is_some() {
        return Err(Error::Invalid("multiple platform parameters not supported".to_owned()).into());
    }
    let names: Vec<String> = query.values("names").map(str::to_owned).collect();
    Ok(save(&state, &names, &query, forwarded.is_some()).await?)
}

/// Images as an archive, with the names that they were asked for by. A name without a tag stands for all tags of its repository. Images that
/// only other boards have are copied here first.
pub(super) async fn save(
    state: &ApiState,
    names: &[String],
    query: &Query,
    forwarded: bool,
) -> Result<Response, Error> {
    if names.is_empty() || names.len() > MAX_NAMES {
        return Err(Error::Invalid(format!("specify 1 to {MAX_NAMES} images to save")));
    }
    let images = ClusterImages::read(state, forwarded).await?;
    let all = images.list();
    let names: Vec<String> = names.iter().flat_map(|name| with_tags(&all, name)).collect();
    let mut wanted: Vec<(String, Vec<String>)> = Vec::new();
    for name in names {
        let Found { image, node } = images.find(&name)?;
        platforms::check(&image, &name, query, "platform")?;
        if node.is_some() {
            state.runtime.copy_image(&name, &image.id).await?;
        }
        // An id or a digest is no name that it could be loaded under.
        let tag = meant(&image, &name)
            .filter(|name| !name.contains('@'))
            .map(|_| familiar(&name));
        add(&mut wanted, image.id, tag);
    }
    let archive = state.runtime.save(wanted).await?;
    let mut response = stream(archive).into_response();
    response.headers_mut().insert(
        header::CONTENT_TYPE,
        HeaderValue::from_static("application/x-tar"),
    );
    Ok(response)
}

/// Adds an image with the tag that it was asked for by. `app` and `app:1` may ask for the same one.
fn add(wanted: &mut Vec<(String, Vec<String>)>, id: String, tag: Option<String>) {
    match wanted.iter_mut().find(|(known, _)| *known == id) {
        Some((_, tags)) => {
            let new = tag.filter(|tag| !tags.contains(tag));
            tags.extend(new);
        }
        None => wanted.push((id, tag.into_iter().collect())),
    }
}

/// The names that one stands for: all of its repository if it has no tag. An id stands for itself.
fn with_tags(all: &[LocalImage], name: &str) -> Vec<String> {
    let mut names = Vec::new();
    if Reference::lenient(name).is_bare() {
        let tags = all.iter().flat_map(|image| &image.tags);
        names.extend(tags.filter(|tag| repository(tag) == repository(name)).cloned());
    }
    if names.is_empty() {
        names.push(name.to_owned());
    }
    names
}

/// `POST /images/load`
pub(super) async fn load(State(state): State<ApiState>, request: Request) -> Result<Response, HttpError> {
    let loaded = match state
        .runtime
        .load(decompressed(incoming(request.into_body())))
        .await
    {
        // What is wrong with an archive is said in the answer, where clients look for it.
        Err(error @ Error::Invalid(_)) => {
            let answer = futures::stream::iter([Ok(error_line(&error))]);
            return Ok(lines(Box::pin(answer)));
        }
        loaded => loaded?,
    };
    let mut answer = Vec::new();
    for (id, names) in loaded {
        if names.is_empty() {
            answer.push(Ok(line(&json!({ "stream": format!("Loaded image ID: {id}\n") }))));
        }
        answer.extend(
            names
                .iter()
                .map(|name| Ok(line(&json!({ "stream": format!("Loaded image: {name}\n") })))),
        );
    }
    Ok(lines(Box::pin(futures::stream::iter(answer))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_has_each_tag_once() {
        let mut wanted = Vec::new();
        for tag in [Some("app:1"), Some("app:2"), Some("app:1"), None] {
            add(&mut wanted, "a".to_owned(), tag.map(str::to_owned));
        }
        assert_eq!(
            wanted,
            [("a".to_owned(), vec!["app:1".to_owned(), "app:2".to_owned()])]
        );
    }

    #[test]
    fn a_name_without_a_tag_stands_for_all_of_its_repository() {
        let image = |tags: [&str; 2]| LocalImage {
            tags: tags.map(str::to_owned).into(),
            ..LocalImage::default()
        };
        let all = [
            image(["me/app:1", "me/app:latest"]),
            image(["me/app:2", "me/apple:1"]),
        ];
        for (name, names) in [
            ("docker.io/me/app", &["me/app:1", "me/app:latest", "me/app:2"][..]),
            ("me/app:1", &["me/app:1"]),
            ("me/app@sha256:ab", &["me/app@sha256:ab"]),
            ("0123", &["0123"]),
        ] {
            assert_eq!(with_tags(&all, name), names);
        }
    }
}

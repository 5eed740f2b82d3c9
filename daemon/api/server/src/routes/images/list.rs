//! `docker images`.

use super::{cluster, is_dangling, repository};
use crate::Error;
use crate::peers::Forwarded;
use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use axum::extract::State;
use axum::{Extension, Json};
use containers::images;
use httpd::{HttpError, Query};
use jiff::ZonedDateTime;
use model::{LocalContainer, LocalImage, Timestamp, familiar};
use serde_json::{Value, json};
use spec::Filters;

const KNOWN: [&str; 7] = [
    "before",
    "dangling",
    "label",
    "label!",
    "reference",
    "since",
    "until",
];

/// The first version of the API in which clients can ask for a name only by a filter.
const NAMES_ARE_FILTERS: ClientVersion = ClientVersion((1, 41));
/// Before this version an image without names had `<none>` for one, without which the docker command does not list it.
const NO_NAMES: ClientVersion = ClientVersion((1, 43));
/// Since this version an image tells how many containers it has. By that the docker command marks those in use.
const HAS_CONTAINERS: ClientVersion = ClientVersion((1, 51));

/// `GET /images/json`
pub(super) async fn list(
    State(state): State<ApiState>,
    forwarded: Option<Extension<Forwarded>>,
    Extension(client_version): Extension<ClientVersion>,
    query: Query,
) -> Result<Json<Value>, HttpError> {
    let filters = query.filters(&KNOWN)?;
    let mut all = match forwarded {
        // The calling node applies the stored names.
        Some(_) => state.runtime.images().await?,
        None => cluster::list(&state).await?,
    };
    if client_version >= HAS_CONTAINERS {
        count_containers(&mut all, &state.runtime.containers().await?);
    }
    let place = |key: &str| {
        let named = filters.values(key).next();
        named
            .map(|name| images::find(all.clone(), name).map(|image| image.created))
            .transpose()
    };
    let (before, since, until) = (
        place("before")?,
        place("since")?,
        filters.earliest_time("until", &ZonedDateTime::now())?,
    );
    let dangling = dangling(&filters)?;
    let shown = |image: &LocalImage| {
        before.is_none_or(|before| image.created < before)
            && since.is_none_or(|since| image.created > since)
            && until.is_none_or(|until| image.created.is_none_or(|created| created < until))
            && dangling.is_none_or(|wanted| is_shown(image, wanted))
            && filters.prunes(&image.labels)
    };
    let mut patterns: Vec<&str> = filters.values("reference").collect();
    if patterns.is_empty() && client_version < NAMES_ARE_FILTERS {
        patterns.extend(query.text("filter"));
    }
    let images = all.into_iter().filter(shown);
    let images = images.filter_map(|image| named(image, &patterns));
    let line = |image: LocalImage| {
        let mut line = line_for(client_version, &image);
        if forwarded.is_some() {
            // The records' claims to their names.
            line["BrambleTagTimes"] = json!(image.tag_times);
            line["BrambleUsersTags"] = json!(image.users_tags);
            line["BrambleMarkedTags"] = json!(image.marked_tags);
            line["BramblePlatform"] = image.platform.to_string().into();
        }
        line
    };
    Ok(Json(images.map(line).collect()))
}

/// An image as a client of this version is shown it.
fn line_for(client_version: ClientVersion, image: &LocalImage) -> Value {
    let containers = match client_version < HAS_CONTAINERS {
        true => -1,
        false => i64::try_from(image.containers).unwrap_or(i64::MAX),
    };
    let mut line = summary(image, containers);
    if client_version < NO_NAMES && image.tags.is_empty() && image.digests.is_empty() {
        line["RepoTags"] = json!(["<none>:<none>"]);
        line["RepoDigests"] = json!(["<none>@<none>"]);
    }
    line
}

/// Adds this board's containers to those that other boards have told.
fn count_containers(images: &mut [LocalImage], containers: &[LocalContainer]) {
    for image in images {
        let own = users(image, containers).count() as u64;
        image.containers = image.containers.saturating_add(own);
    }
}

/// An image with those of its names that are asked for; none if it has no such name.
fn named(mut image: LocalImage, patterns: &[&str]) -> Option<LocalImage> {
    if patterns.is_empty() {
        return Some(image);
    }
    let fits = |name: &String| patterns.iter().any(|pattern| matches(pattern, name));
    image.tags.retain(fits);
    image.digests.retain(fits);
    (!image.tags.is_empty() || !image.digests.is_empty()).then_some(image)
}

/// Docker's rule: `dangling=true` leaves out what has a tag, `dangling=false` only what has no name at all.
fn is_shown(image: &LocalImage, dangling: bool) -> bool {
    match dangling {
        true => is_dangling(image),
        false => !(image.tags.is_empty() && image.digests.is_empty()),
    }
}

/// `dangling=true` or `false`.
pub(super) fn dangling(filters: &Filters) -> Result<Option<bool>, Error> {
    filters
        .values("dangling")
        .next()
        .map(|value| match value {
            "true" | "1" => Ok(true),
            "false" | "0" => Ok(false),
            other => Err(Error::Invalid(format!("invalid filter 'dangling={other}'"))),
        })
        .transpose()
}

/// `*` stands for anything but a slash; a pattern without a tag fits all tags.
fn matches(pattern: &str, tag: &str) -> bool {
    fn fits(pattern: &[u8], text: &[u8]) -> bool {
        // Where to go on if what follows the last star does not fit: no recursion, whatever the pattern.
        let (mut p, mut t, mut star) = (0, 0, None);
        while t < text.len() {
            match pattern.get(p) {
                Some(b'*') => {
                    star = Some((p, t));
                    p += 1;
                }
                Some(c) if *c == text[t] || (*c == b'?' && text[t] != b'/') => (p, t) = (p + 1, t + 1),
                _ => match star {
                    Some((at, from)) if text[from] != b'/' => {
                        star = Some((at, from + 1));
                        (p, t) = (at + 1, from + 1);
                    }
                    _ => return false,
                },
            }
        }
        pattern[p..].iter().all(|c| *c == b'*')
    }
    let pattern = ["docker.io/library/", "docker.io/", "library/"]
        .iter()
        .find_map(|host| pattern.strip_prefix(host))
        .unwrap_or(pattern);
    fits(pattern.as_bytes(), tag.as_bytes()) || fits(pattern.as_bytes(), repository(tag).as_bytes())
}

/// A line of `docker images`.
pub(crate) fn summary(image: &LocalImage, containers: i64) -> Value {
    json!({
        "Containers": containers,
        "Created": image.created.map_or(0, Timestamp::as_second),
        "Id": image.id,
        "Labels": if image.labels.is_empty() { Value::Null } else { json!(image.labels) },
        "ParentId": "",
        "RepoDigests": image.digests,
        "RepoTags": image.tags,
        "SharedSize": -1,
        "Size": image.size(),
        // The same by the name that API 1.44 removed: older clients fail without it.
        "VirtualSize": image.size(),
    })
}

/// The containers that run or mount an image.
pub(crate) fn users<'a>(
    image: &'a LocalImage,
    containers: &'a [LocalContainer],
) -> impl Iterator<Item = &'a LocalContainer> {
    containers.iter().filter(|container| {
        let mut mounts = container.mounts.iter();
        container.image_id == image.id
            || mounts.any(|mount| mount.kind == "image" && mount.source == image.id)
    })
}

/// The one of an image's names that a user means, if it is a name.
pub(super) fn meant<'a>(image: &'a LocalImage, wanted: &str) -> Option<&'a String> {
    let name = familiar(wanted);
    image
        .tags
        .iter()
        .chain(&image.digests)
        .find(|known| **known == name)
}

#[cfg(test)]
mod tests;

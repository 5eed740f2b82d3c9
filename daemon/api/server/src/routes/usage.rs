//! `GET /system/df`: what images, containers and volumes of all boards take.

mod totals;

use crate::peers::{Forwarded, calls};
use crate::routes::container_sizes::add_sizes;
use crate::routes::version::ClientVersion;
use crate::routes::{container, images, volumes};
use crate::state::ApiState;
use axum::extract::State;
use axum::{Extension, Json};
use containers::summary;
use httpd::{HttpError, Query};
use model::{LocalContainer, LocalImage, LocalLayer, Timestamp};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// For another board to look at all files of its containers.
const TIMEOUT: Duration = Duration::from_secs(60);

/// `GET /system/df`
pub(crate) async fn disk_usage(
    State(state): State<ApiState>,
    forwarded: Option<Extension<Forwarded>>,
    Extension(client_version): Extension<ClientVersion>,
    query: Query,
) -> Result<Json<Value>, HttpError> {
    let kinds: Vec<&str> = query.values("type").collect();
    let wanted = |kind: &str| kinds.is_empty() || kinds.contains(&kind);
    let containers = state.runtime.containers().await?;
    let mut shown = json!({ "BuildCache": null, "BuilderSize": 0, "Containers": null, "Images": null, "LayersSize": 0, "Volumes": null });
    if wanted("volume") {
        let mut volumes = state.backend.volumes().usage().await?;
        if forwarded.is_none() {
            volumes.extend(volumes::usage_of_others(&state).await);
            volumes.extend(volumes::usage_of_replicated(&state).await);
        }
        shown["Volumes"] = json!(volumes);
    }
    if wanted("build-cache") {
        let cache = state.builds.cache().await;
        let sizes = cache.iter().filter_map(|record| record["Size"].as_u64());
        shown["BuilderSize"] = sizes.sum::<u64>().into();
        shown["BuildCache"] = cache.into();
    }
    if wanted("image") {
        let all = state.runtime.images().await?;
        let lines = all.iter().map(|image| image_line(image, &all, &containers));
        shown["Images"] = lines.collect();
        shown["LayersSize"] = layers_size(&all).into();
    }
    if wanted("container") {
        let now = Timestamp::now();
        let mut lines: Vec<Value> = containers
            .iter()
            .map(|container| summary(container, now))
            .collect();
        add_sizes(&state, &containers, &mut lines).await?;
        shown["Containers"] = lines.into();
    }
    if forwarded.is_none() && (wanted("image") || wanted("container")) {
        for (node, answer) in state
            .peers()
            .call_all(|_| true, calls::disk_usage(), TIMEOUT)
            .await
        {
            let other = answer.unwrap_or_default();
            // As in `docker images`.
            if wanted("image") && node.is_trusted() {
                add_images(&mut shown, &other);
            }
            if wanted("container") {
                add_containers(&mut shown, &other);
            }
        }
    }
    let lines = shown["Containers"].as_array_mut().into_iter().flatten();
    lines.for_each(|line| container::for_version(line, client_version));
    if client_version >= ClientVersion::ENGINE_29 && forwarded.is_none() {
        totals::add(&mut shown, query.flag("verbose"));
    }
    Ok(Json(shown))
}

/// An image, with the number of its containers and the room that it shares with others.
fn image_line(image: &LocalImage, all: &[LocalImage], containers: &[LocalContainer]) -> Value {
    let users = i64::try_from(images::users(image, containers).count()).unwrap_or(i64::MAX);
    let mut line = images::summary(image, users);
    let is_shared = |layer: &&LocalLayer| {
        let others = all.iter().filter(|other| other.id != image.id);
        let mut layers = others.flat_map(|other| &other.layers);
        layers.any(|other| other.chain == layer.chain)
    };
    let shared = image.layers.iter().filter(is_shared).map(|layer| layer.size);
    line["SharedSize"] = shared.sum::<u64>().into();
    line
}

/// The room that images take together: a layer that several have counts once.
fn layers_size(images: &[LocalImage]) -> u64 {
    let layers = images.iter().flat_map(|image| &image.layers);
    let sizes: BTreeMap<&str, u64> = layers.map(|layer| (layer.chain.as_str(), layer.size)).collect();
    sizes.values().sum()
}

/// Adds another board's containers.
fn add_containers(shown: &mut Value, other: &Value) {
    if let Some(lines) = other["Containers"].as_array()
        && let Some(all) = shown["Containers"].as_array_mut()
    {
        all.extend(lines.iter().cloned());
    }
}

/// Adds another board's images. Of one that several boards have, each copy counts: to the image's size, and all but the first one to what
/// is shared.
fn add_images(shown: &mut Value, other: &Value) {
    let number = |value: &Value| value.as_i64().unwrap_or(0);
    shown["LayersSize"] = (number(&shown["LayersSize"]) + number(&other["LayersSize"])).into();
    let Some(all) = shown["Images"].as_array_mut() else {
        return;
    };
    let images = other["Images"].as_array().into_iter().flatten();
    // To set a field of anything else would panic.
    for image in images.filter(|image| image.is_object()) {
        let Some(known) = all.iter_mut().find(|known| known["Id"] == image["Id"]) else {
            all.push(image.clone());
            continue;
        };
        let copy = number(&image["Size"]);
        for (field, more) in [
            ("Size", copy),
            ("VirtualSize", copy),
            ("SharedSize", copy),
            ("Containers", number(&image["Containers"])),
        ] {
            known[field] = (number(&known[field]) + more).into();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_on_several_boards_are_shared() {
        let board = |id: &str, containers: i64| {
            let image =
                json!({ "Id": id, "Size": 70, "VirtualSize": 70, "SharedSize": 5, "Containers": containers });
            json!({ "LayersSize": 70, "Images": [image] })
        };
        let mut shown = board("a", 1);
        add_images(&mut shown, &board("a", 2));
        add_images(&mut shown, &json!({ "Images": ["no image", "no image"] }));
        add_images(&mut shown, &board("b", 0));
        add_images(&mut shown, &Value::Null);
        let same = json!({ "Id": "a", "Size": 140, "VirtualSize": 140, "SharedSize": 75, "Containers": 3 });
        assert_eq!((&shown["Images"][0], &shown["LayersSize"]), (&same, &json!(210)));
        assert_eq!(shown["Images"][1]["Id"], "b");
    }
}

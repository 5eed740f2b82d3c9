//! `docker image inspect` and `docker history`. Pure.

use model::{LocalImage, Timestamp};
use serde_json::{Value, json};

/// `GET /images/{name}/json`
pub(super) fn inspect(image: &LocalImage) -> Value {
    let config: Value = serde_json::from_slice(&image.config).unwrap_or_default();
    let text = |key: &str| config[key].as_str().unwrap_or_default().to_owned();
    let last = config["history"]
        .as_array()
        .and_then(|history| history.last())
        .cloned()
        .unwrap_or_default();
    let comment = config["comment"]
        .as_str()
        .or_else(|| last["comment"].as_str())
        .unwrap_or_default();
    let defaults = defaults(&config["config"]);
    let mut shown = json!({
        "Id": image.id,
        "RepoTags": image.tags,
        "RepoDigests": image.digests,
        "Parent": "",
        "Comment": comment,
        "Created": config["created"].as_str().filter(|at| !at.is_empty()).unwrap_or(model::NO_TIME),
        "DockerVersion": text("docker_version"),
        "Author": text("author"),
        "Config": defaults,
        // Of older versions: without it docker-compose 1.29 stops a container that it was to make anew, and fails.
        "ContainerConfig": defaults,
        "Architecture": text("architecture"),
        "Os": text("os"),
        "Size": image.size(),
        "VirtualSize": image.size(),
        "GraphDriver": { "Data": null, "Name": "overlayfs" },
        "RootFS": { "Type": "layers", "Layers": image.layers.iter().map(|layer| &layer.diff).collect::<Vec<_>>() },
        "Metadata": { "LastTagTime": model::time_or_none(image.tagged) },
    });
    if let Some(variant) = config["variant"].as_str() {
        shown["Variant"] = variant.into();
    }
    shown
}

/// The settings that an image has for its containers. Docker's engine also shows fields that the image lacks, and programs rely on that.
fn defaults(of_image: &Value) -> Value {
    let mut shown = json!({
        "Cmd": null, "Entrypoint": null, "Env": null, "Labels": null, "OnBuild": null, "User": "", "Volumes": null, "WorkingDir": "",
    });
    if let (Some(shown), Some(own)) = (shown.as_object_mut(), of_image.as_object()) {
        shown.extend(own.clone());
    }
    shown
}

/// `GET /images/{name}/history`
pub(super) fn history(image: &LocalImage) -> Value {
    let config: Value = serde_json::from_slice(&image.config).unwrap_or_default();
    let mut layers = image.layers.iter();
    let mut steps = Vec::new();
    for step in config["history"].as_array().into_iter().flatten() {
        let empty = step["empty_layer"].as_bool().unwrap_or(false);
        let size = if empty {
            0
        } else {
            layers.next().map_or(0, |layer| layer.size)
        };
        let created = step["created"]
            .as_str()
            .and_then(|text| text.parse::<Timestamp>().ok());
        steps.push(json!({
            "Id": "<missing>",
            "Created": created.map_or(0, Timestamp::as_second),
            "CreatedBy": step["created_by"].as_str().unwrap_or_default(),
            "Tags": null,
            "Size": size,
            "Comment": step["comment"].as_str().unwrap_or_default(),
        }));
    }
    // What the image does not tell of.
    steps.extend(layers.map(|layer| {
        json!({ "Id": "<missing>", "Created": 0, "CreatedBy": "", "Tags": null, "Size": layer.size, "Comment": "" })
    }));
    if let Some(top) = steps.last_mut() {
        top["Id"] = image.id.as_str().into();
        top["Tags"] = if image.tags.is_empty() {
            Value::Null
        } else {
            json!(image.tags)
        };
    }
    steps.reverse();
    steps.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn history_is_newest_first() {
        let layer = |size| model::LocalLayer {
            size,
            ..Default::default()
        };
        let config = json!({
            "history": [{ "created_by": "one" }, { "created_by": "env", "empty_layer": true }, { "created_by": "two" }],
        });
        let image = LocalImage {
            id: "sha256:x".into(),
            layers: vec![layer(5), layer(7)],
            config: config.to_string().into_bytes(),
            ..LocalImage::default()
        };
        let shown = history(&image);
        let sizes: Vec<_> = shown
            .as_array()
            .unwrap()
            .iter()
            .map(|step| step["Size"].as_u64().unwrap())
            .collect();
        assert_eq!(sizes, [7, 0, 5]);
        assert_eq!(shown[0]["Id"], "sha256:x");
    }

    /// `client.images.get("x").attrs["Config"]["Entrypoint"]`
    #[test]
    fn fields_that_an_image_lacks_are_shown_as_nothing() {
        let shown = inspect(&LocalImage {
            config: br#"{"config":{"Cmd":["top"],"ExposedPorts":{"80/tcp":{}}}}"#.to_vec(),
            ..LocalImage::default()
        });
        let config = json!({
            "Cmd": ["top"], "Entrypoint": null, "Env": null, "ExposedPorts": { "80/tcp": {} }, "Labels": null, "OnBuild": null,
            "User": "", "Volumes": null, "WorkingDir": "",
        });
        assert_eq!(shown["Config"], config);
    }

    #[test]
    fn older_clients_find_an_images_volumes() {
        let shown = |config: &str| {
            inspect(&LocalImage {
                config: config.as_bytes().to_vec(),
                ..LocalImage::default()
            })
        };
        let volumes = shown(r#"{"config":{"Volumes":{"/data":{}}}}"#);
        assert_eq!(volumes["ContainerConfig"]["Volumes"], json!({ "/data": {} }));
        let none = shown("{}");
        assert!(none["Config"].is_object() && none["ContainerConfig"]["Volumes"].is_null());
    }

    #[test]
    fn an_image_without_a_time_is_shown_with_that_of_go() {
        let shown = inspect(&LocalImage {
            config: b"{}".to_vec(),
            ..LocalImage::default()
        });
        for time in [&shown["Created"], &shown["Metadata"]["LastTagTime"]] {
            assert_eq!(time, "0001-01-01T00:00:00Z");
        }
    }
}

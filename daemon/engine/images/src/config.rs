//! The config of an image: its platform, its layers, and the defaults of its containers.
//!
//! Hand-written, for `oci-spec`'s type has no place for Docker's health check and shell, and takes no config without layers. What builders
//! leave empty may be `null`: they are written in Go.

use crate::manifest::parse;
use exec::Error;
use model::{Platform, Words, null_is_default};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::collections::BTreeMap;

/// The config of an image.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct ImageConfig {
    /// The operating system that it is for.
    #[serde(deserialize_with = "null_is_default")]
    pub os: String,
    /// The processors that it is for.
    #[serde(deserialize_with = "null_is_default")]
    pub architecture: String,
    /// Their variant, such as `v7` of `arm`.
    pub variant: Option<String>,
    /// Defaults of its containers.
    #[serde(deserialize_with = "null_is_default")]
    pub config: Defaults,
    /// Its layers.
    #[serde(deserialize_with = "null_is_default")]
    pub rootfs: RootFs,
}

/// Defaults of an image's containers, for what their specs leave open.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Defaults {
    /// User and group.
    pub user: Option<String>,
    /// Environment variables, `NAME=value`.
    pub env: Option<Vec<String>>,
    /// The program.
    #[serde(deserialize_with = "words")]
    pub entrypoint: Option<Vec<String>>,
    /// Its arguments; or program and arguments, if there is no entrypoint.
    #[serde(deserialize_with = "words")]
    pub cmd: Option<Vec<String>>,
    /// The folder that it starts in.
    pub working_dir: Option<String>,
    /// The signal that ends it.
    pub stop_signal: Option<String>,
    /// A health check: Docker's own field, not the OCI's.
    pub healthcheck: Option<model::HealthConfig>,
    /// The shell that runs a line, if not `/bin/sh -c`.
    #[serde(deserialize_with = "words")]
    pub shell: Option<Vec<String>>,
    /// Folders that are volumes.
    pub volumes: Option<BTreeMap<String, serde::de::IgnoredAny>>,
}

/// The layers of an image.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct RootFs {
    /// Digests of their archives, unpacked, lowest first.
    #[serde(deserialize_with = "null_is_default")]
    pub diff_ids: Vec<String>,
}

/// Reads a list of words, or one word in its place, as Docker takes it.
fn words<'de, D: Deserializer<'de>>(field: D) -> Result<Option<Vec<String>>, D::Error> {
    let words: Option<Words> = Option::deserialize(field)?;
    Ok(words.map(|words| words.0))
}

impl ImageConfig {
    /// The platform that it is for.
    pub fn platform(&self) -> Platform {
        Platform {
            os: Some(self.os.clone()),
            architecture: Some(self.architecture.clone()),
            variant: self.variant.clone(),
        }
    }
}

/// Parses an image's config as an editable value. Unknown fields are preserved.
///
/// # Errors
/// [`Error::Fatal`] if something else is where an object has to be: to set a field of that would panic.
pub(crate) fn editable(config: &[u8]) -> Result<Value, Error> {
    let config: Value = parse(config)?;
    let may_hold_fields = |part: &Value| part.is_null() || part.is_object();
    let defaults = &config["config"];
    let inner = ["ExposedPorts", "Labels", "Volumes"].map(|field| &defaults[field]);
    let is_sound = config.is_object()
        && may_hold_fields(defaults)
        && may_hold_fields(&config["rootfs"])
        && inner.into_iter().all(may_hold_fields);
    if !is_sound {
        return Err(Error::Fatal(
            "invalid image: its config has an array or a string where an object is expected".to_owned(),
        ));
    }
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_config_with_something_else_in_the_place_of_an_object_is_rejected() {
        for wrong in [
            json!([]),
            json!({ "config": [] }),
            json!({ "config": { "Labels": "a" } }),
            json!({ "config": { "Volumes": [] } }),
            json!({ "rootfs": [["sha256:a"]] }),
        ] {
            assert!(editable(wrong.to_string().as_bytes()).is_err(), "{wrong}");
        }
        assert!(editable(br#"{ "config": { "Labels": null } }"#).is_ok());
    }

    #[test]
    fn an_image_without_layers_is_read() {
        // The last one is what BuildKit makes of a Dockerfile without files.
        for rootfs in [
            json!({ "type": "layers" }),
            Value::Null,
            json!({ "type": "layers", "diff_ids": null }),
        ] {
            let config = json!({ "os": "linux", "architecture": "arm64", "config": null, "rootfs": rootfs });
            let config: ImageConfig = serde_json::from_value(config).unwrap();
            assert!(config.rootfs.diff_ids.is_empty());
            assert_eq!(config.config, Defaults::default());
        }
    }

    #[test]
    fn one_word_is_as_good_as_a_list_of_one() {
        let config: Defaults =
            serde_json::from_value(json!({ "Entrypoint": "/run", "Cmd": ["a", "b"], "Shell": null }))
                .unwrap();
        assert_eq!(config.entrypoint.unwrap(), ["/run"]);
        assert_eq!((config.cmd.unwrap().len(), config.shell), (2, None));
    }
}

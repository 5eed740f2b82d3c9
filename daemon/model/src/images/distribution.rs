//! An image as a registry has it, with the JSON of `GET /distribution/NAME/json`.

use crate::errdefs::Error;
use crate::{Platform, Timestamp};
use serde::{Deserialize, Serialize};

/// An image as a registry has it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Inspected", into = "Inspected")]
pub struct Distribution {
    /// Its media type.
    pub media_type: String,
    /// Its digest.
    pub digest: String,
    /// Its size, in bytes.
    pub size: u64,
    /// The platforms that it runs on.
    pub platforms: Vec<Platform>,
    /// Set if it is the image that boards have, and no registry has confirmed it.
    pub fallback: Option<Fallback>,
}

/// An answer in place of a registry's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Fallback {
    /// For the user; none if no registry is expected to have the image.
    pub warning: Option<String>,
    /// The time at which the image was pulled; none if a user gave it the name.
    pub pulled: Option<Timestamp>,
}

impl Fallback {
    /// For a name that its registry did not resolve, and that boards have no image by.
    pub fn without_image(name: &str, error: &Error) -> Self {
        Self {
            warning: Some(Self::warning_of(name, error)),
            pulled: Some(Timestamp::UNIX_EPOCH),
        }
    }

    /// The warning for a registry's error.
    pub fn warning_of(name: &str, error: &Error) -> String {
        match error {
            Error::NotFound(_) => {
                format!("The registry does not have {name}, so a newer image may exist ({error})")
            }
            _ => format!("The registry was not reached for {name}, so a newer image may exist ({error})"),
        }
    }

    /// True if its image may replace the one that a service or a container got by the same name at this time.
    pub fn is_newer_than(&self, time: Timestamp) -> bool {
        self.pulled.is_none_or(|pulled| pulled > time)
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Inspected {
    descriptor: Descriptor,
    platforms: Vec<IndexPlatform>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bramble_fallback: Option<Fallback>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Descriptor {
    media_type: String,
    digest: String,
    size: u64,
}

/// A platform in the words of image indexes.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct IndexPlatform {
    architecture: String,
    os: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    variant: Option<String>,
}

impl From<Distribution> for Inspected {
    fn from(image: Distribution) -> Self {
        let platform = |platform: Platform| IndexPlatform {
            architecture: platform.architecture.unwrap_or_default(),
            os: platform.os.unwrap_or_default(),
            variant: platform.variant,
        };
        Self {
            descriptor: Descriptor {
                media_type: image.media_type,
                digest: image.digest,
                size: image.size,
            },
            platforms: image.platforms.into_iter().map(platform).collect(),
            bramble_fallback: image.fallback,
        }
    }
}

impl From<Inspected> for Distribution {
    fn from(answer: Inspected) -> Self {
        let known = |text: String| Some(text).filter(|text| !text.is_empty());
        let platform = |platform: IndexPlatform| Platform {
            architecture: known(platform.architecture),
            os: known(platform.os),
            variant: platform.variant,
        };
        Self {
            media_type: answer.descriptor.media_type,
            digest: answer.descriptor.digest,
            size: answer.descriptor.size,
            platforms: answer.platforms.into_iter().map(platform).collect(),
            fallback: answer.bramble_fallback,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_answer_is_dockers_and_is_read_again() {
        let image = Distribution {
            media_type: "application/vnd.oci.image.index.v1+json".to_owned(),
            digest: "sha256:00".to_owned(),
            size: 7,
            platforms: vec![
                Platform {
                    architecture: Some("arm".to_owned()),
                    os: Some("linux".to_owned()),
                    variant: Some("v7".to_owned()),
                },
                Platform::default(),
            ],
            fallback: None,
        };
        let answer = json!({
            "Descriptor": { "mediaType": "application/vnd.oci.image.index.v1+json", "digest": "sha256:00", "size": 7 },
            "Platforms": [{ "architecture": "arm", "os": "linux", "variant": "v7" }, { "architecture": "", "os": "" }],
        });
        assert_eq!(serde_json::to_value(&image).unwrap(), answer);
        assert_eq!(serde_json::from_value::<Distribution>(answer).unwrap(), image);
    }
}

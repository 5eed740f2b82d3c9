//! The part of an app's stored version that the leader reads.
//!
//! A version never changes, and is stored as a config, whose data the crate `apps` writes. A test there compares both
//! sides, because a secret that the leader overlooks here would be removed.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use model::ConfigSpec;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;

/// The facts in a version's data.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VersionContents {
    variables: BTreeMap<String, StoredValue>,
    files: BTreeMap<String, StoredFile>,
    record: StoredRecord,
}

#[derive(Debug, Deserialize)]
enum StoredValue {
    Plain(IgnoredAny),
    /// The name of the secret that has the value.
    Kept(String),
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct StoredFile {
    content: StoredValue,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct StoredRecord {
    replaced_images: BTreeMap<String, StoredImage>,
    data: BTreeMap<String, BTreeMap<String, String>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct StoredImage {
    image: String,
}

impl VersionContents {
    /// Reads a version's config; none if its data has another shape, as a later release might write it.
    pub fn of_config(config: &ConfigSpec) -> Option<Self> {
        let bytes = BASE64_STANDARD.decode(config.data.as_ref()?).ok()?;
        serde_json::from_slice(&bytes).ok()
    }

    /// The names of the secrets that a rollback to the version needs.
    pub fn secrets(&self) -> impl Iterator<Item = &str> {
        let files = self.files.values().map(|file| &file.content);

        self.variables
            .values()
            .chain(files)
            .filter_map(|value| match value {
                StoredValue::Kept(name) => Some(name.as_str()),
                StoredValue::Plain(_) => None,
            })
    }

    /// True if the version's deployment has replaced an image, and recorded that image's digest.
    pub fn has_replaced_images(&self) -> bool {
        !self.record.replaced_images.is_empty()
    }

    /// Those images, which a rollback to the version before needs.
    pub fn into_replaced_images(self) -> impl Iterator<Item = String> {
        self.record.replaced_images.into_values().map(|one| one.image)
    }

    /// For each service, the volumes and folders that it writes to, by their paths in the container.
    pub fn into_data_places(self) -> BTreeMap<String, BTreeMap<String, String>> {
        self.record.data
    }
}

//! The record of an import that has not finished. Its volumes are incomplete copies, which the import may
//! overwrite, so the leader lets no program mount them, and refuses operations on them.
//!
//! The record is stored as the config `APP.import`, and an owner gives the import up by removing that config.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use model::ConfigSpec;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// An import of another Docker Engine's project.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct UnfinishedImport {
    /// The app's name.
    pub app: String,
    /// The old host, as the user has named it.
    pub host: String,
    /// The project's name there.
    pub project: String,
    /// The board that gets the data.
    pub board: String,
    /// The volumes that the import creates.
    pub volumes: BTreeSet<String>,
    /// The names of the containers that ran before the import. A killed command may have left them stopped.
    pub running: BTreeSet<String>,
}

impl UnfinishedImport {
    /// The config's label, with the app's name.
    pub const LABEL: &str = "com.bramble.import";

    /// The record in a config; none of any other config.
    pub fn of_config(config: &ConfigSpec) -> Option<Self> {
        let app = config.labels.as_ref()?.get(Self::LABEL)?;
        let bytes = BASE64_STANDARD.decode(config.data.as_ref()?).ok()?;
        let record: Self = serde_json::from_slice(&bytes).ok()?;

        (record.app == *app).then_some(record)
    }

    /// The config that stores the record.
    pub fn to_config(&self) -> ConfigSpec {
        // Strings and sets of strings always serialize.
        let bytes = serde_json::to_vec(self).unwrap_or_default();

        ConfigSpec {
            name: self.config_name(),
            labels: Some([(Self::LABEL.to_owned(), self.app.clone())].into()),
            data: Some(BASE64_STANDARD.encode(bytes)),
            templating: None,
        }
    }

    /// The name of that config.
    pub fn config_name(&self) -> String {
        format!("{}.import", self.app)
    }

    /// The two ways on, as sentences.
    pub fn advice(&self) -> String {
        let volumes: Vec<&str> = self.volumes.iter().map(String::as_str).collect();
        let removal = if volumes.is_empty() {
            String::new()
        } else {
            format!("docker volume rm {}; ", volumes.join(" "))
        };

        format!(
            "To resume, repeat bramble app import {} {} with its options. To give up: {removal}docker config \
             rm {}",
            self.host,
            self.project,
            self.config_name()
        )
    }

    /// The refusal for a program that would mount one of the volumes.
    pub fn refusal(&self, volume: &str) -> String {
        format!(
            "The volume {volume} belongs to an unfinished import. {}",
            self.advice()
        )
    }
}

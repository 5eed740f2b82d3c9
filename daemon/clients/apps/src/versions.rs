//! The versions of an app. Each is a config with a source, whose secrets are names of the cluster's secrets.

use crate::api::{self, Api, text};
use crate::source::Source;
use crate::{APP_LABEL, names};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use model::Timestamp;
use model::errdefs::Error;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

/// The label of a version's config, with its number.
pub(crate) const VERSION_LABEL: &str = "com.bramble.app.version";
/// The label of a version's config that has [`Source::origin`].
pub(crate) const ORIGIN_LABEL: &str = "com.bramble.app.origin";
/// The number of versions that are kept.
pub(crate) const MAX_VERSIONS: usize = 10;

/// A source that was deployed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// Its number, from 1.
    pub number: u32,
    /// The time of its deployment.
    pub created_at: Timestamp,
    /// Its source.
    pub source: Source,
}

/// The number of the version that a config has.
pub(crate) fn number(config: &Json) -> Option<u32> {
    text(&config["Spec"]["Labels"][VERSION_LABEL]).parse().ok()
}

fn parse(config: &Json) -> Option<Version> {
    let number = number(config)?;
    let data = BASE64_STANDARD.decode(text(&config["Spec"]["Data"])).ok()?;
    Some(Version {
        number,
        created_at: text(&config["CreatedAt"]).parse().unwrap_or_default(),
        source: serde_json::from_slice(&data).ok()?,
    })
}

/// The versions among an app's configs, the newest first.
pub(crate) fn among(configs: &[Json]) -> Vec<Version> {
    let mut versions: Vec<Version> = configs.iter().filter_map(parse).collect();
    versions.sort_by_key(|version| std::cmp::Reverse(version.number));
    versions
}

/// An app's versions, the newest first. A stack of the docker command has none.
///
/// # Errors
/// The API's error.
pub async fn versions(api: &dyn Api, name: &str) -> Result<Vec<Version>, Error> {
    Ok(among(&api::labelled(api, "configs", APP_LABEL, name).await?))
}

/// The spec of a version's config. It lacks the stack's label, so that it outlasts `docker stack rm`, as the volumes do.
pub(crate) fn spec(app: &str, number: u32, source: &Source) -> Result<Json, Error> {
    let data = BASE64_STANDARD.encode(serde_json::to_vec(source).map_err(Error::internal)?);
    let mut labels = json!({ APP_LABEL: app, VERSION_LABEL: number.to_string() });
    if let Some(origin) = &source.origin {
        labels[ORIGIN_LABEL] = origin.as_str().into();
    }
    Ok(json!({ "Name": names::object(app, "version", &number.to_string()), "Labels": labels, "Data": data }))
}

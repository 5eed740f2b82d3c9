//! The versions of an app. Each is a config with a source, whose secrets are names of the cluster's secrets.

use crate::api::{self, text};
use crate::images::Pinned;
use crate::source::{Source, Value};
use crate::{APP_LABEL, names};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use client::ApiClient;
use management::{APP_ORIGIN_LABEL, APP_VERSION_LABEL, AppStatus};
use model::Timestamp;
use model::errdefs::Error;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use spec::DataPlaces;
use std::collections::BTreeMap;

/// The variable of ready apps that binds them to a board.
const BOARD: &str = "BOARD";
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
    #[serde(default)]
    pub(crate) record: Record,
}

/// Facts of a deployment that its source does not tell, by the names of services. Versions of earlier releases have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Record {
    /// The images that the deployment has replaced or removed.
    pub replaced_images: BTreeMap<String, Pinned>,
    /// The places at which the version's services write.
    pub data: BTreeMap<String, DataPlaces>,
}

/// The data of a version's config. Earlier releases read it as a source.
#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(flatten)]
    source: Source,
    #[serde(rename = "Record", default)]
    record: Record,
}

/// The images that going back to a version restores: for each service, the one that the first later deployment has replaced. An image that
/// only an update has changed stays, as it may have migrated the data.
pub(crate) fn images_before(all: &[Version], number: u32) -> BTreeMap<String, Pinned> {
    let later = all.iter().filter(|version| version.number > number);
    // The newest version comes first, so an older one overwrites its entries.
    later
        .flat_map(|version| version.record.replaced_images.clone())
        .collect()
}

/// The number of the version that a config has.
pub(crate) fn number(config: &Json) -> Option<u32> {
    text(&config["Spec"]["Labels"][APP_VERSION_LABEL]).parse().ok()
}

fn parse(config: &Json) -> Option<Version> {
    let number = number(config)?;
    let data = BASE64_STANDARD.decode(text(&config["Spec"]["Data"])).ok()?;
    let Stored { source, record } = serde_json::from_slice(&data).ok()?;
    Some(Version {
        number,
        created_at: text(&config["CreatedAt"]).parse().unwrap_or_default(),
        source,
        record,
    })
}

/// The versions among an app's configs, the newest first.
pub(crate) fn among(configs: &[Json], status: Option<&AppStatus>) -> Vec<Version> {
    let mut versions: Vec<Version> = configs.iter().filter_map(parse).collect();
    versions.sort_by_key(|version| std::cmp::Reverse(version.number));
    if let Some(status) = status {
        let board = status.app.board.as_deref().unwrap_or_default();
        versions
            .iter_mut()
            .for_each(|version| follow_board(&mut version.source, board));
    }
    versions
}

/// Gives a ready app the board that it is bound to now. The stored answer would undo a move, a recovery or a protection.
fn follow_board(source: &mut Source, board: &str) {
    if let Some(Value::Plain(answer)) = source
        .variables
        .get_mut(BOARD)
        .filter(|_| source.origin.is_some())
        && !answer.is_empty()
    {
        board.clone_into(answer);
    }
}

/// An app's versions, the newest first. A stack of the docker command has none.
///
/// # Errors
/// The API's error.
pub async fn versions(api: &ApiClient, name: &str) -> Result<Vec<Version>, Error> {
    let configs = api::labelled(api, "configs", APP_LABEL, name).await?;
    Ok(among(&configs, crate::status(api, name).await?.as_ref()))
}

/// The spec of a version's config. It lacks the stack's label, so that it outlasts `docker stack rm`, as the volumes do.
pub(crate) fn spec(app: &str, number: u32, source: &Source, record: Record) -> Result<Json, Error> {
    let stored = Stored {
        source: source.clone(),
        record,
    };
    let data = BASE64_STANDARD.encode(serde_json::to_vec(&stored).map_err(Error::internal)?);
    let mut labels = json!({ APP_LABEL: app, APP_VERSION_LABEL: number.to_string() });
    if let Some(origin) = &source.origin {
        labels[APP_ORIGIN_LABEL] = origin.as_str().into();
    }
    Ok(json!({ "Name": names::object(app, "version", &number.to_string()), "Labels": labels, "Data": data }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(number: u32, replaced: &[(&str, &str)]) -> Json {
        let pinned = |(service, image): &(&str, &str)| {
            let image = (*image).to_owned();
            (
                (*service).to_owned(),
                Pinned {
                    image,
                    platforms: None,
                },
            )
        };
        let record = Record {
            replaced_images: replaced.iter().map(pinned).collect(),
            ..Record::default()
        };
        json!({ "Spec": spec("a", number, &Source::default(), record).unwrap() })
    }

    #[test]
    fn going_back_restores_only_images_that_deployments_have_replaced() {
        let all = among(
            &[
                config(1, &[]),
                config(2, &[("web", "1")]),
                config(3, &[("web", "2")]),
                config(4, &[]),
            ],
            None,
        );
        let image = |number| {
            images_before(&all, number)
                .remove("web")
                .map(|pinned| pinned.image)
        };
        assert_eq!(
            [1, 2, 3].map(image),
            [Some("1".to_owned()), Some("2".to_owned()), None]
        );
    }

    #[test]
    fn a_ready_app_has_the_board_that_it_was_moved_to() {
        let answer = |origin: Option<&str>, stored: &str, now: Option<&str>| {
            let source = Source {
                origin: origin.map(str::to_owned),
                variables: [(BOARD.to_owned(), Value::Plain(stored.to_owned()))].into(),
                ..Source::default()
            };
            let mut status = AppStatus::default();
            status.app.board = now.map(str::to_owned);
            let config = json!({ "Spec": spec("a", 1, &source, Record::default()).unwrap() });
            among(&[config], Some(&status))
                .remove(0)
                .source
                .variables
                .remove(BOARD)
                .unwrap()
        };
        let plain = |text: &str| Value::Plain(text.to_owned());
        assert_eq!(answer(Some("a"), "old", Some("new")), plain("new"));
        assert_eq!(answer(Some("a"), "old", None), plain(""));
        assert_eq!(answer(Some("a"), "", Some("new")), plain(""));
        assert_eq!(answer(None, "chess", None), plain("chess"));
    }

    #[test]
    fn a_version_is_read_by_and_from_earlier_releases() {
        let data = BASE64_STANDARD
            .decode(text(&config(1, &[("web", "1")])["Spec"]["Data"]))
            .unwrap();
        assert_eq!(
            serde_json::from_slice::<Source>(&data).unwrap(),
            Source::default()
        );
        let mut earlier = config(1, &[]);
        earlier["Spec"]["Data"] = BASE64_STANDARD
            .encode(r#"{"File":"x","Files":{"a":{"Content":{"Plain":"IyE="},"Executable":true}}}"#)
            .into();
        assert_eq!(parse(&earlier).unwrap().source.files["a"].text(), Some("#!"));
    }
}

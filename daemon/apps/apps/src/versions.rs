//! The versions of an app. Each is a config with a source, whose secrets are names of the cluster's secrets.

use crate::api::{self, text};
use crate::images::Pinned;
use crate::source::{Source, Value};
use crate::stored_project::StoredProject;
use crate::{APP_LABEL, cluster, names};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use client::ApiClient;
use management::{APP_AUTHOR_LABEL, APP_ORIGIN_LABEL, APP_ROLE_LABEL, APP_VERSION_LABEL, AppStatus};
use model::Timestamp;
use model::errdefs::Error;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use spec::DataPlaces;
use std::collections::BTreeMap;

/// The variable of ready apps that binds them to a board.
const BOARD: &str = "BOARD";

/// A source that was deployed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// Its number, from 1.
    pub number: u32,
    /// The time of its deployment.
    pub created_at: Timestamp,
    /// Its source.
    pub source: Source,
    /// The user who deployed it, with the role. Earlier releases have recorded none.
    pub author: Option<String>,
    /// None while it starts, and if an earlier release has replaced it.
    pub outcome: Option<Outcome>,
    #[serde(default)]
    pub(crate) record: Record,
}

/// The result of a version's deployment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// All its services have run.
    Ran,
    /// A service did not start.
    Failed,
    /// Its update has gone back, so the app has the services of an earlier version.
    Undone,
}

impl Outcome {
    /// The outcome of an app's version.
    pub fn of(app: &management::App, number: u32) -> Option<Self> {
        let found = app.outcomes.iter().find(|one| one.number == number)?;
        Some(match (found.is_undone, found.has_run) {
            (true, _) => Self::Undone,
            (false, true) => Self::Ran,
            (false, false) => Self::Failed,
        })
    }

    /// The word that lists of versions show.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ran => "ran",
            Self::Failed => "failed",
            Self::Undone => "undone",
        }
    }
}

/// Lists of versions have the newest first.
impl Version {
    /// True if its update has gone back.
    pub fn is_undone(&self) -> bool {
        self.outcome == Some(Outcome::Undone)
    }

    /// The version that the app's services come from. If all were undone, the newest is the only file to start from.
    pub fn current(all: &[Self]) -> Option<&Self> {
        all.iter().find(|version| !version.is_undone()).or(all.first())
    }

    /// The last version before the newest that is not known to have failed. After an undone version this is the
    /// current one, so that a rollback after a failed deployment never goes back twice.
    pub fn rollback_target(all: &[Self]) -> Option<&Self> {
        all.iter()
            .skip(1)
            .find(|version| matches!(version.outcome, None | Some(Outcome::Ran)))
    }
}

/// The number of an app's newest version, if its update has gone back.
pub fn undone_version(app: &management::App) -> Option<u32> {
    let undone = app.outcomes.iter().filter(|one| one.is_undone);
    let newest = app.deployed.as_ref().map(|version| version.number);
    undone
        .map(|one| one.number)
        .max()
        .filter(|number| Some(*number) >= newest)
}

/// The versions after this one whose changes have lasted.
fn replacing(all: &[Version], number: u32) -> impl Iterator<Item = &Version> {
    all.iter()
        .filter(move |version| version.number > number && !version.is_undone())
}

/// Facts of a deployment that its source does not tell. Maps go by the names of services. Versions of earlier releases have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Record {
    /// The images that the deployment has replaced or removed.
    pub replaced_images: BTreeMap<String, Pinned>,
    /// The places at which the version's services write.
    pub data: BTreeMap<String, DataPlaces>,
    /// The source as Compose has loaded it.
    pub project: Option<StoredProject>,
}

/// The data of a version's config. Earlier releases read it as a source. The leader reads the names of its
/// secrets ([`management::VersionContents`]).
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
    // The newest version comes first, so an older one overwrites its entries.
    replacing(all, number)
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
        author: author(config),
        outcome: None,
        record,
    })
}

fn author(config: &Json) -> Option<String> {
    let role = cluster::label(config, APP_ROLE_LABEL)?;
    Some(match cluster::label(config, APP_AUTHOR_LABEL) {
        None | Some("") => role.to_owned(),
        Some(name) => format!("{name} ({role})"),
    })
}

/// The versions among an app's configs, the newest first.
pub(crate) fn among(configs: &[Json], status: Option<&AppStatus>) -> Vec<Version> {
    let mut versions: Vec<Version> = configs.iter().filter_map(parse).collect();
    versions.sort_by_key(|version| std::cmp::Reverse(version.number));
    crate::upstream::recover(&mut versions);
    if let Some(status) = status {
        let board = status.app.board.as_deref().unwrap_or_default();
        for version in &mut versions {
            follow_board(version, board);
            version.outcome = Outcome::of(&status.app, version.number);
        }
    }
    versions
}

/// Gives a ready app the board that it is bound to now. The stored answer would undo a move, a recovery or a protection.
fn follow_board(version: &mut Version, board: &str) {
    let source = &mut version.source;
    if let Some(Value::Plain(answer)) = source
        .variables
        .get_mut(BOARD)
        .filter(|_| source.origin.is_some())
        && !answer.is_empty()
        && answer.as_str() != board
    {
        if let Some(project) = &mut version.record.project {
            project.follow_board(answer, board);
        }
        board.clone_into(answer);
    }
}

/// An app's versions, the newest first. A stack of the docker command has none.
///
/// # Errors
/// The API's error.
pub async fn versions(api: &ApiClient, name: &str) -> Result<Vec<Version>, Error> {
    let configs = api::labelled(api, "configs", APP_LABEL, name).await?;
    let mut all = among(&configs, crate::status(api, name).await?.as_ref());
    // Only a check needs the projects, and the page keeps this list in memory.
    for version in &mut all {
        version.record.project = None;
    }
    Ok(all)
}

/// [`Version::current`] of an app.
///
/// # Errors
/// The API's error.
pub async fn current_version(api: &ApiClient, name: &str) -> Result<Option<Version>, Error> {
    Ok(Version::current(&versions(api, name).await?).cloned())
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
    if let Some(commit) = crate::git::commit_of(source) {
        labels[management::APP_COMMIT_LABEL] = commit.into();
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

    /// A version for each letter, the oldest first: ran, failed, undone or unknown. Each has replaced an image.
    fn history(outcomes: &str) -> Vec<Version> {
        let (mut configs, mut status) = (Vec::new(), AppStatus::default());
        for (number, letter) in (1_u32..).zip(outcomes.chars()) {
            configs.push(config(number, &[("web", format!("before {number}").as_str())]));
            status
                .app
                .outcomes
                .extend((letter != '?').then_some(management::VersionOutcome {
                    is_untried: false,
                    number,
                    has_run: letter == 'r',
                    is_undone: letter == 'u',
                }));
        }
        among(&configs, Some(&status))
    }

    #[test]
    fn a_rollback_skips_only_failed_versions() {
        for (outcomes, current, target) in [
            ("rr", 2, Some(1)),
            ("r??", 3, Some(2)),
            ("r?fr", 4, Some(2)),
            ("rff", 3, Some(1)),
            ("rruu", 2, Some(2)),
            ("r?u", 2, Some(2)),
            ("rfu", 2, Some(1)),
            ("rur", 3, Some(1)),
            ("???", 3, Some(2)),
            ("ff", 2, None),
            ("u", 1, None),
        ] {
            let all = history(outcomes);
            let found = [Version::current(&all), Version::rollback_target(&all)];
            assert_eq!(
                found.map(|one| Some(one?.number)),
                [Some(current), target],
                "{outcomes}"
            );
        }
    }

    #[test]
    fn an_undone_version_has_replaced_no_image() {
        let all = history("rrufffuuuuuuuuu");

        assert_eq!(images_before(&all, 2)["web"].image, "before 4");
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
    fn the_leader_finds_the_secrets_images_and_places_of_a_version() {
        let secret_file = crate::File {
            content: crate::Content::Kept("a.key".to_owned()),
            executable: false,
            private_to: None,
        };
        let source = Source {
            variables: [
                ("PASSWORD".to_owned(), Value::Kept("a.password".to_owned())),
                ("USER".to_owned(), Value::Plain("ann".to_owned())),
            ]
            .into(),
            files: [
                ("key".to_owned(), secret_file),
                ("motd".to_owned(), crate::File::new("hello")),
            ]
            .into(),
            ..Source::default()
        };
        let places = DataPlaces::from([("/data".to_owned(), "a_db".to_owned())]);
        let record = Record {
            replaced_images: [("web".to_owned(), Pinned::default())].into(),
            data: [("web".to_owned(), places)].into(),
            project: Some(StoredProject::default()),
        };

        let config = serde_json::from_value(spec("a", 1, &source, record.clone()).unwrap()).unwrap();
        let contents = management::VersionContents::of_config(&config).unwrap();

        assert_eq!(Vec::from_iter(contents.secrets()), ["a.password", "a.key"]);
        assert!(contents.has_replaced_images());
        assert_eq!(contents.into_data_places(), record.data);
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

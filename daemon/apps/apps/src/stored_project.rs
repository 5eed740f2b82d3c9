//! The project as Compose has loaded it for a version. Another release of Compose may refuse the version's file, or read it differently. Pure.

use crate::api::text;
use crate::load::{self, Loaded};
use crate::problem::{Problem, Severity};
use crate::secrets;
use crate::source::Source;
use crate::versions::Version;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// The most bytes of a source and its project as JSON. A config has 1000 KiB, and also holds the rest of the version's record.
const MAX_SIZE: usize = 920 << 10;

/// A loaded project. It has tokens in place of secret values, and relative paths.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct StoredProject {
    /// A text, so that listing versions parses no project.
    json: String,
    /// All profiles of the file.
    profiles: Vec<String>,
    /// True if the app's board has changed. Only the constraints follow here, so Compose is asked first.
    #[serde(skip)]
    pub is_moved: bool,
}

impl StoredProject {
    /// The project of a source whose secrets are kept, or a warning if the project can't be stored.
    pub fn new(source: &Source, mut project: Json, profiles: &[String]) -> Result<Self, Problem> {
        let refused = |why: &str| {
            let text = format!(
                "A rollback to this version will read its file again, which the boards' Docker Compose may be unable to do: {why}."
            );
            Problem::new(Severity::Warning, None, text)
        };
        if let Some(name) = outside_password(source, &project) {
            return Err(refused(&format!("{name} comes from a file outside the app")));
        }
        if let Some(keys) = project.as_object_mut() {
            keys.retain(|key, _| !key.starts_with("x-"));
        }
        let stored = Self {
            json: project.to_string(),
            profiles: profiles.to_vec(),
            is_moved: false,
        };
        match serde_json::to_vec(&(source, &stored)).is_ok_and(|bytes| bytes.len() <= MAX_SIZE) {
            true => Ok(stored),
            false => Err(refused("the app is too large to be stored as it was loaded")),
        }
    }

    /// The result of loading; none if the project is damaged, or is that of another app.
    pub fn loaded(&self, app: &str) -> Option<Loaded> {
        let project: Json = serde_json::from_str(&self.json).ok()?;
        (project["name"] == app).then(|| Loaded {
            project: Some(project),
            profiles: Some(self.profiles.clone()),
            ..Loaded::default()
        })
    }

    /// Binds the services of a ready app to another board, or to none if `new` is empty.
    pub fn follow_board(&mut self, old: &str, new: &str) {
        let mut project: Json = serde_json::from_str(&self.json).unwrap_or_default();
        let services = project.get_mut("services").and_then(Json::as_object_mut);
        for (_, service) in services.into_iter().flatten() {
            let constraints = service
                .pointer_mut("/deploy/placement/constraints")
                .and_then(Json::as_array_mut);
            for constraint in constraints.into_iter().flatten() {
                let start = text(constraint).strip_suffix(old).unwrap_or_default().to_owned();
                if start.replace(' ', "") == "node.hostname==" {
                    *constraint = Json::String(if new.is_empty() {
                        String::new()
                    } else {
                        start + new
                    });
                }
            }
        }
        (self.json, self.is_moved) = (project.to_string(), true);
    }
}

/// The name of a password that an `env_file` with an absolute path has put into a project.
fn outside_password<'a>(source: &Source, project: &'a Json) -> Option<&'a str> {
    let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '_';
    let texts = source
        .files
        .values()
        .filter_map(|file| file.text())
        .chain([source.file.as_str()]);
    let texts = texts.chain(source.variables.keys().map(String::as_str));
    let words: BTreeSet<&str> = texts.flat_map(|text| text.split(is_separator)).collect();
    let mut names = secrets::exposed(project).into_iter().map(|(name, _)| name);
    names.find(|name| !name.split(is_separator).all(|word| words.contains(word)))
}

/// The project of a version for which Compose has got the same input as for this source. The values of secrets may differ.
pub(crate) fn of<'a>(version: &'a Version, source: &Source) -> Option<&'a StoredProject> {
    let project = version.record.project.as_ref();
    project.filter(|_| load::is_same_input(&version.source, source))
}

/// Advice for a setting that Compose refuses, though a version may have been deployed with it.
pub(crate) fn advice(version: &Version, source: &Source, refusal: &Problem) -> Option<Problem> {
    let line = refusal
        .line
        .and_then(|number| source.file.lines().nth(number.checked_sub(1)?));
    let is_old = line.is_none_or(|line| version.source.file.lines().any(|old| old == line));
    let text = format!(
        "If version {} has this setting too, a newer Docker Compose has read that version. To change the app, remove the setting, or run \
         bramble app deploy on a computer with the newer Compose.",
        version.number
    );
    is_old.then(|| Problem::new(Severity::Note, refusal.line, text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn project(service: &Json) -> Json {
        json!({ "name": "a", "services": { "web": service } })
    }

    #[test]
    fn only_the_constraint_for_the_old_board_follows_a_move() {
        let placed = |first: &str| {
            project(
                &json!({ "deploy": { "placement": { "constraints": [first, "node.labels.near == pi"] } } }),
            )
        };
        for (board, constraint) in [("nas", "node.hostname == nas"), ("", "")] {
            let mut stored =
                StoredProject::new(&Source::default(), placed("node.hostname == pi"), &[]).unwrap();
            stored.follow_board("pi", board);
            assert_eq!(stored.loaded("a").unwrap().project, Some(placed(constraint)));
            assert!(stored.loaded("b").is_none());
        }
    }

    #[test]
    fn a_project_adds_no_password_to_a_version_and_fits_into_its_config() {
        let is_stored = |file: &str, value: &str| {
            let source = Source {
                file: file.to_owned(),
                ..Source::default()
            };
            StoredProject::new(&source, project(&json!({ "environment": { "PW": value } })), &[]).is_ok()
        };
        assert!(is_stored("environment: [PW=x]", "x"));
        assert!(!is_stored("env_file: /etc/app.env", "x"));
        let large = "x".repeat(MAX_SIZE / 2);
        assert!(!is_stored(&format!("PW: {large}"), &large));
    }
}

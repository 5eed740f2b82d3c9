//! All that a user gives for an app. Versions store it as JSON, so its names never change.

use crate::problem::{Field, Problem};
use crate::upstream::Base;
use crate::{paths, secrets, variables};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use model::Hidden;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};

/// The largest source, in bytes: in base 64, it must fit into a config.
pub const MAX_SOURCE: usize = 640 << 10;
const MAX_FILES: usize = 200;
const MAX_PROFILES: usize = 100;
/// The longest name of a profile, in bytes.
const MAX_PROFILE: usize = 255;
pub(crate) const MAX_VARIABLES: usize = 1000;

/// A compose file, and what Compose would find around it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Source {
    /// The compose file.
    pub file: String,
    /// The values of variables. A secret of the newest version that is left out is kept.
    pub variables: BTreeMap<String, Value>,
    /// Files by their relative path, such as `conf/nginx.conf`. A check turns `.env` into variables.
    pub files: BTreeMap<String, File>,
    /// Relative paths that are folders, though their names look like those of files.
    pub folders: BTreeSet<String>,
    /// The active profiles.
    pub profiles: BTreeSet<String>,
    /// The ready app that this is.
    pub origin: Option<String>,
    /// The revision of the ready app, or the commit, that the files come from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base: Option<Base>,
    /// The project's folder on the computer of its first deployment, if known. It tells which other apps mean the same by `../media`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// Existing volumes that the app mounts in place of those that the file would create, by the names of the latter.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub volumes: BTreeMap<String, String>,
}

/// The value of a variable.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Value {
    /// Every role can read it.
    Plain(String),
    /// It becomes a secret of the cluster.
    Secret(Hidden<String>),
    /// The cluster's secret of this name has it.
    Kept(String),
}

/// A file beside the compose file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct File {
    /// Its bytes.
    pub content: Content,
    /// True if containers may execute it.
    pub executable: bool,
    /// The only user and group that may read it, if it has come from a server where it was private. It is then mounted as a secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private_to: Option<(u32, u32)>,
}

/// The bytes of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Content {
    /// Every role can read them.
    Plain(#[serde(serialize_with = "encode", deserialize_with = "decode")] Vec<u8>),
    /// They become a secret of the cluster.
    Secret(Hidden<Vec<u8>>),
    /// The cluster's secret of this name has them.
    Kept(String),
}

fn encode<S: Serializer>(bytes: &[u8], out: S) -> Result<S::Ok, S::Error> {
    out.serialize_str(&BASE64_STANDARD.encode(bytes))
}

fn decode<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
    BASE64_STANDARD
        .decode(String::deserialize(from)?)
        .map_err(serde::de::Error::custom)
}

impl Value {
    /// A secret if the name or the text looks like that of one.
    pub fn guess(name: &str, text: String) -> Self {
        match secrets::looks_secret(name, &text) {
            true => Self::Secret(Hidden::new(text)),
            false => Self::Plain(text),
        }
    }

    pub(crate) fn is_secret(&self) -> bool {
        !matches!(self, Self::Plain(_))
    }

    pub(crate) fn is_empty(&self) -> bool {
        matches!(self, Self::Plain(text) if text.is_empty())
    }
}

impl File {
    /// A file that is executable if it is a script.
    pub fn new(bytes: impl Into<Vec<u8>>) -> Self {
        let bytes = bytes.into();
        Self {
            executable: bytes.starts_with(b"#!"),
            content: Content::Plain(bytes),
            private_to: None,
        }
    }

    /// Its text, unless it is secret or binary.
    pub fn text(&self) -> Option<&str> {
        match &self.content {
            Content::Plain(bytes) => std::str::from_utf8(bytes).ok(),
            _ => None,
        }
    }

    pub(crate) fn is_secret(&self) -> bool {
        !matches!(self.content, Content::Plain(_))
    }
}

fn too_large() -> Problem {
    let text = format!(
        "An app can have {MAX_FILES} files and {MAX_VARIABLES} variables with {} KiB in all. Put larger files into a volume or an image.",
        MAX_SOURCE >> 10
    );
    Problem::error(None, text)
}

impl Source {
    /// Makes empty secrets plain: the cluster has no empty secrets.
    pub(crate) fn demote_empty_secrets(&mut self) {
        for value in self.variables.values_mut() {
            if matches!(value, Value::Secret(text) if text.reveal().is_empty()) {
                *value = Value::Plain(String::new());
            }
        }
        for file in self.files.values_mut() {
            if matches!(&file.content, Content::Secret(bytes) if bytes.reveal().is_empty()) {
                file.content = Content::Plain(Vec::new());
            }
        }
    }

    /// Problems of names and sizes, which must be ruled out before anything is written to the loader's folder.
    pub(crate) fn problems(&self) -> Vec<Problem> {
        // Each path is compared with all others below.
        if self.files.len().max(self.folders.len()) > MAX_FILES || self.variables.len() > MAX_VARIABLES {
            return vec![too_large()];
        }
        let mut problems = Vec::new();
        let mut size = self.file.len() + self.base.as_ref().map_or(0, Base::size);
        for (name, value) in &self.variables {
            let text = match value {
                Value::Plain(text) | Value::Kept(text) => text,
                Value::Secret(text) => text.reveal(),
            };
            size += name.len() + text.len();
            if !variables::is_name(name) || text.contains('\0') {
                let text = format!(
                    "The variable {name:?} needs a name of letters, digits and _, and a text as its value."
                );
                problems.push(Problem::error(None, text).of(Field::Variable(name.clone())));
            }
        }
        for (path, file) in &self.files {
            size += path.len()
                + match &file.content {
                    Content::Plain(bytes) => bytes.len(),
                    Content::Secret(bytes) => bytes.reveal().len(),
                    Content::Kept(_) => 0,
                };
            let is_folder = self.files.keys().any(|other| paths::below(path, other).is_some());
            if !paths::is_of_file(path) || is_folder {
                let text = format!("{path:?} is not the relative path of a file, such as conf/nginx.conf.");
                problems.push(Problem::error(None, text).of(Field::NamedFile(path.clone())));
            }
        }

        // Profiles become arguments of the loader.
        let is_valid = |profile: &String| profile.len() <= MAX_PROFILE && !profile.contains(char::is_control);
        if self.profiles.len() > MAX_PROFILES || !self.profiles.iter().all(is_valid) {
            let text = format!(
                "An app can have {MAX_PROFILES} profiles, each one line of at most {MAX_PROFILE} bytes."
            );
            problems.push(Problem::error(None, text));
        }

        size += self.folders.iter().map(String::len).sum::<usize>();
        problems.extend((size > MAX_SOURCE).then(too_large));
        problems
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_opens() {
        let stored = r#"{"File":"services: {}","Variables":{"A":{"Plain":"1"},"B":{"Kept":"shop.B-1"}},
            "Files":{"run.sh":{"Content":{"Plain":"IyE="},"Executable":true}},"Profiles":["tools"],"OfALaterRelease":1}"#;
        let source: Source = serde_json::from_str(stored).unwrap();
        assert_eq!(source.files["run.sh"], File::new("#!"));
        assert_eq!(source.variables["B"], Value::Kept("shop.B-1".to_owned()));
        let again = serde_json::to_vec(&source).unwrap();
        assert_eq!(serde_json::from_slice::<Source>(&again).unwrap(), source);
    }

    #[test]
    fn files_stay_in_the_loaders_folder() {
        let problems = |paths: &[&str]| {
            let files = paths
                .iter()
                .map(|path| ((*path).to_owned(), File::new("x")))
                .collect();
            Source {
                files,
                ..Source::default()
            }
            .problems()
            .len()
        };
        assert_eq!(problems(&["a.env", "conf/b", "../c", "~/d"]), 0);
        let far = "../".repeat(40) + "x";
        for wrong in [
            "/etc/passwd",
            "a/../../b",
            "",
            ".",
            "..",
            "~/../x",
            "a//b",
            "a\0",
            far.as_str(),
        ] {
            assert_eq!(problems(&[wrong]), 1, "{wrong}");
        }
        assert_eq!(problems(&["a", "a/b"]), 1);
        let too_many: Vec<String> = (0..=MAX_FILES).map(|number| format!("/{number}")).collect();
        let too_many: Vec<&str> = too_many.iter().map(String::as_str).collect();
        assert_eq!(problems(&too_many), 1, "they are counted before any is looked at");
    }
}

//! Finds a source's environment files. Pure.
//!
//! Compose 2.26 prints their variables, but not their paths, which may come from anchors, variables and other files. So each file that may
//! be one gets a further variable, its marker. The markers in the loaded project tell which files were read, and in which format.

use crate::dotenv::{self, Format};
use crate::load::{DOT_ENV, OVERRIDE_PREFIX};
use crate::problem::{Field, Problem};
use crate::source::{Content, Source};
use crate::text::indent;
use crate::{lines, paths};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// A marker's name, before the position of its file in the source.
const MARKER: &str = "__bramble_file_";
/// Only the raw format keeps the comment.
const MARKER_VALUE: &str = "read #raw";
const TOP_LEVEL_KEYS: [&str; 6] = ["services", "include", "networks", "volumes", "configs", "secrets"];

/// The formats in which Compose reads files, by their paths.
pub(crate) type EnvFiles = BTreeMap<String, BTreeSet<Format>>;

fn may_be_compose_file(path: &str, text: &str) -> bool {
    let mut keys = text.lines().filter_map(|line| line.split_once(':'));
    [".yaml", ".yml", ".json"].iter().any(|end| path.ends_with(end))
        || text.trim_start().starts_with('{')
        || keys.any(|(key, _)| TOP_LEVEL_KEYS.contains(&key.trim_matches([' ', '"', '\''])))
}

/// Adds the marker to the loader's copy of a file.
pub(crate) fn mark(position: usize, path: &str, bytes: &mut Vec<u8>) {
    if !may_be_compose_file(path, &String::from_utf8_lossy(bytes)) {
        bytes.extend_from_slice(format!("\n{MARKER}{position}={MARKER_VALUE}\n").as_bytes());
    }
}

/// Removes the markers from a loaded project, and returns the source's environment files.
pub(crate) fn take_markers(source: &Source, project: &mut Json) -> EnvFiles {
    let mut read = EnvFiles::new();
    let services = project.get_mut("services").and_then(Json::as_object_mut);
    for (_, service) in services.into_iter().flatten() {
        // A `label_file` has the same syntax.
        if let Some(labels) = service.get_mut("labels").and_then(Json::as_object_mut) {
            labels.retain(|name, _| !name.starts_with(MARKER));
        }
        let Some(environment) = service.get_mut("environment").and_then(Json::as_object_mut) else {
            continue;
        };
        for (position, path) in source.files.keys().enumerate() {
            if let Some(value) = environment.remove(&format!("{MARKER}{position}")) {
                let format = if value == MARKER_VALUE {
                    Format::Raw
                } else {
                    Format::Compose
                };
                read.entry(path.clone()).or_default().insert(format);
            }
        }
    }
    let mut all = named(source);
    all.extend(read);
    all
}

/// The words of the values of a compose file's keys of one name, which is given with its colon.
fn words_of_keys<'a>(text: &'a str, key: &str) -> Vec<&'a str> {
    let (mut words, mut margin) = (Vec::new(), None);
    for (_, line) in lines::numbered(text) {
        let line = line.split(" #").next().unwrap_or(line);
        let depth = indent(line) + usize::from(line.trim_start().starts_with("- "));
        margin = margin.filter(|margin: &usize| depth > *margin);
        let value = match line.split_once(key) {
            Some((before, value)) => {
                margin = Some(before.len());
                let end = if value.trim_start().starts_with('[') {
                    ']'
                } else {
                    ','
                };
                value.split(end).next()
            }
            None => margin.and(Some(line)),
        };
        words.extend(
            value
                .unwrap_or_default()
                .split([' ', ',', '[', ']', '{', '}', '"', '\'']),
        );
    }
    words
}

/// The texts that may be compose files, each with its folder.
fn compose_files(source: &Source) -> impl Iterator<Item = (&str, &str)> {
    let others = source.files.iter().filter_map(|(path, file)| {
        let text = file.text().filter(|text| may_be_compose_file(path, text))?;
        Some((path.rsplit_once('/').map_or(".", |(folder, _)| folder), text))
    });
    others.chain([(".", source.file.as_str())])
}

/// The `.env` of each included file. Compose reads it if it is there, and says nothing otherwise.
fn of_includes(source: &Source) -> BTreeSet<String> {
    let mut folders = Vec::new();
    for (folder, text) in compose_files(source) {
        let resolve = |word: &str| paths::relative(&format!("{folder}/{word}")).filter(|_| !word.is_empty());
        let included = words_of_keys(text, "include:").into_iter().filter_map(resolve);
        let included =
            included.filter(|path| source.files.contains_key(path) && may_be_compose_file(path, ""));
        folders.extend(included.filter_map(|path| Some(path.rsplit_once('/')?.0.to_owned())));
        folders.extend(
            words_of_keys(text, "project_directory:")
                .into_iter()
                .filter_map(resolve),
        );
    }

    let files = folders
        .iter()
        .filter_map(|folder| paths::relative(&format!("{folder}/{DOT_ENV}")));
    files.filter(|path| path != DOT_ENV).collect()
}

/// The files that compose files name under `env_file`, or include. Those of an `include` or of an inactive profile leave no marker.
fn named(source: &Source) -> EnvFiles {
    let present = of_includes(source)
        .into_iter()
        .filter(|path| source.files.contains_key(path));
    let mut all: EnvFiles = present.map(|path| (path, [Format::Compose].into())).collect();
    for (folder, text) in compose_files(source) {
        let words = words_of_keys(text, "env_file:");
        let raw = words.contains(&"raw").then_some(Format::Raw);
        let found = words
            .iter()
            .filter_map(|word| paths::relative(&format!("{folder}/{word}")));
        for path in found.filter(|path| source.files.contains_key(path)) {
            all.entry(path)
                .or_default()
                .extend(raw.into_iter().chain([Format::Compose]));
        }
    }
    all
}

/// The files that the loader skips without a word: those with `required: false`, and the `.env` of included files.
pub(crate) fn optional(source: &Source) -> Vec<String> {
    let overrides = source
        .files
        .iter()
        .filter(|(path, _)| path.starts_with(OVERRIDE_PREFIX));
    let texts = overrides
        .filter_map(|(_, file)| file.text())
        .chain([source.file.as_str()]);
    let all: Vec<&str> = texts.flat_map(lines::numbered).map(|(_, line)| line).collect();
    // A line with `format` may come between the two keys.
    let is_optional = |at: usize| {
        all.iter()
            .skip(at.saturating_sub(2))
            .take(5)
            .any(|line| line.contains("required: false"))
    };
    let optional = all.iter().enumerate().filter(|(at, _)| is_optional(*at));
    let found = optional
        .flat_map(|(_, line)| line.split("path:").skip(1))
        .filter_map(|rest| {
            let written = rest.split([',', '}', '#']).next()?;
            paths::relative(written.trim().trim_matches(['"', '\'']))
        });
    found
        .chain(of_includes(source))
        .filter(|path| paths::is_of_file(path))
        .collect()
}

/// A mistake in an environment file, as a problem of the source.
pub(crate) fn invalid(path: &str, mistake: &Problem) -> Problem {
    Problem::error(None, format!("The file {path} is invalid at {mistake}"))
        .of(Field::NamedFile(path.to_owned()))
}

/// The first mistake in the environment files of a source that does not load. Compose names neither its file nor its line reliably.
pub(crate) fn first_mistake(source: &Source) -> Option<Problem> {
    named(source).iter().find_map(|(path, formats)| {
        let Content::Plain(bytes) = &source.files.get(path)?.content else {
            return None;
        };
        Some(invalid(
            path,
            &dotenv::parse(&dotenv::decode(bytes), *formats.last()?).err()?,
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::File;

    #[test]
    fn an_included_file_has_its_own_dot_env() {
        for include in [
            "include: [db/compose.yaml]",
            "include:\n- db/compose.yaml",
            "include:\n  - path: ./db/compose.yaml",
        ] {
            let mut source = Source {
                file: format!("{include}\nservices:\n  web: {{extends: {{file: base/web.yaml}}}}\n"),
                ..Source::default()
            };
            for path in ["db/compose.yaml", "base/web.yaml"] {
                source.files.insert(path.to_owned(), File::new("services: {}"));
            }
            assert_eq!(optional(&source), ["db/.env"], "{include}");
        }
    }

    #[test]
    fn only_files_under_the_key_are_named() {
        let file = "include:\n  - env_file: ./a\n    path: sub/c.yaml\nservices:\n  x:\n    env_file:\n    - b # e\n    - path: 'c'\n    \
                    label_file: e\n  y: {env_file: [a], label_file: e}\n";
        let mut source = Source {
            file: file.to_owned(),
            ..Source::default()
        };
        for path in ["a", "b", "c", "d", "e", "sub/d"] {
            source.files.insert(path.to_owned(), File::new(""));
        }
        source
            .files
            .insert("sub/c.yaml".to_owned(), File::new("services: {z: {env_file: d}}"));
        assert_eq!(
            named(&source).into_keys().collect::<Vec<_>>(),
            ["a", "b", "c", "sub/d"]
        );
    }
}

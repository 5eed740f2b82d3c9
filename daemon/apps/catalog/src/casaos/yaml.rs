//! YAML as JSON values, and back. The library's own loader has no limits, and knows no merge keys.

use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;
use yaml_rust2::parser::{Event, Parser};
use yaml_rust2::scanner::TScalarStyle;
use yaml_rust2::{Yaml, YamlEmitter};

const MAX_DEPTH: usize = 24;
/// The memory for a document's values, with a copy for each anchor and alias.
const MAX_BYTES: usize = 2 << 20;
/// The memory of a value without its text, roughly.
const VALUE_BYTES: usize = 128;
/// Keys that readers look for first. The others are sorted, so a store that only reorders a file causes no difference.
const FIRST_KEYS: [&str; 2] = ["services", "image"];

struct Reader<'a> {
    parser: Parser<std::str::Chars<'a>>,
    anchors: BTreeMap<usize, Json>,
    bytes: usize,
}

/// The first document of a text.
pub(super) fn parse(text: &str) -> Result<Json, String> {
    let mut reader = Reader {
        parser: Parser::new_from_str(text.trim_start_matches('\u{feff}')),
        anchors: BTreeMap::new(),
        bytes: 0,
    };
    Ok(reader.value(0)?.unwrap_or_default())
}

impl Reader<'_> {
    /// The next value; none at the end of a collection.
    fn value(&mut self, depth: usize) -> Result<Option<Json>, String> {
        let (event, _) = self
            .parser
            .next_token()
            .map_err(|error| format!("its file is not valid YAML: {error}"))?;
        let (value, anchor) = match event {
            Event::StreamStart | Event::DocumentStart => return self.value(depth),
            Event::Scalar(text, style, anchor, tag) => {
                self.count(text.len(), depth)?;
                (
                    scalar(text, style == TScalarStyle::Plain && tag.is_none()),
                    anchor,
                )
            }
            Event::SequenceStart(anchor, _) => (self.sequence(depth)?, anchor),
            Event::MappingStart(anchor, _) => (self.mapping(depth)?, anchor),
            Event::Alias(anchor) => {
                let value = self
                    .anchors
                    .get(&anchor)
                    .cloned()
                    .ok_or("an alias in its file refers to itself")?;
                self.count_copy(&value, depth)?;
                return Ok(Some(value));
            }
            _ => return Ok(None),
        };
        if anchor > 0 {
            self.count_copy(&value, depth)?;
            self.anchors.insert(anchor, value.clone());
        }
        Ok(Some(value))
    }

    fn sequence(&mut self, depth: usize) -> Result<Json, String> {
        self.count(0, depth)?;
        let mut items = Vec::new();
        while let Some(item) = self.value(depth + 1)? {
            items.push(item);
        }
        Ok(items.into())
    }

    fn mapping(&mut self, depth: usize) -> Result<Json, String> {
        self.count(0, depth)?;
        let mut map = Map::new();
        while let Some(key) = self.value(depth + 1)? {
            map.insert(text(&key), self.value(depth + 1)?.unwrap_or_default());
        }
        let merged = map.remove("<<").unwrap_or_default();
        for (key, value) in items(&merged).iter().chain([&merged]).flat_map(members) {
            map.entry(key).or_insert_with(|| value.clone());
        }
        // Compose reads a file's mode as octal only if it has no quotes.
        let mode = map
            .get("mode")
            .and_then(Json::as_str)
            .and_then(|mode| mode.strip_prefix('0'));
        if let Some(mode) = mode.and_then(|mode| u32::from_str_radix(mode.trim_start_matches('o'), 8).ok()) {
            map.insert("mode".to_owned(), mode.into());
        }
        Ok(map.into())
    }

    fn count(&mut self, bytes: usize, depth: usize) -> Result<(), String> {
        self.bytes += VALUE_BYTES + bytes;
        match self.bytes > MAX_BYTES || depth > MAX_DEPTH {
            true => Err("its file is too large, or nested too deeply".to_owned()),
            false => Ok(()),
        }
    }

    fn count_copy(&mut self, value: &Json, depth: usize) -> Result<(), String> {
        self.count(value.as_str().map_or(0, str::len), depth)?;
        for (key, member) in members(value) {
            self.count(key.len(), depth)?;
            self.count_copy(member, depth + 1)?;
        }
        items(value)
            .iter()
            .try_for_each(|item| self.count_copy(item, depth + 1))
    }
}

/// Numbers such as `002` and `1.10` stay texts, since they would be printed differently.
fn scalar(text: String, is_plain: bool) -> Json {
    match is_plain.then(|| Yaml::from_str(&text)) {
        Some(Yaml::Null) => Json::Null,
        Some(Yaml::Boolean(value)) => value.into(),
        Some(Yaml::Integer(number)) if number.to_string() == text => number.into(),
        _ => text.into(),
    }
}

pub(super) fn print(value: &Json) -> Result<String, String> {
    let mut printed = String::new();
    YamlEmitter::new(&mut printed)
        .dump(&to_yaml(value))
        .map_err(|error| format!("printing its file: {error}"))?;
    Ok(format!("{}\n", printed.trim_start_matches("---\n")))
}

/// The emitter prints a `Real` verbatim.
fn to_yaml(value: &Json) -> Yaml {
    match value {
        Json::Array(items) => Yaml::Array(items.iter().map(to_yaml).collect()),
        Json::Object(map) => {
            let mut sorted = Vec::from_iter(map);
            sorted.sort_by_key(|&(key, _)| (!FIRST_KEYS.contains(&key.as_str()), key));
            Yaml::Hash(
                sorted
                    .into_iter()
                    .map(|(key, value)| (Yaml::String(key.clone()), to_yaml(value)))
                    .collect(),
            )
        }
        // Without quotes, Compose would take `2024-01-01` for a time and `1_000` for a number.
        Json::String(text) if !text.starts_with(|first: char| first.is_ascii_digit()) => {
            Yaml::String(text.clone())
        }
        _ => Yaml::Real(value.to_string()),
    }
}

/// A scalar as text; empty for any other value.
pub(super) fn text(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        Json::Number(_) | Json::Bool(_) => value.to_string(),
        _ => String::new(),
    }
}

/// The items of a sequence; none for any other value.
pub(super) fn items(value: &Json) -> &[Json] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The members of a mapping; none for any other value.
pub(super) fn members(value: &Json) -> impl Iterator<Item = (&String, &Json)> {
    value.as_object().into_iter().flatten()
}

/// Calls `edit` with each string in a value, in order.
pub(super) fn edit_strings(value: &mut Json, edit: &mut dyn FnMut(&mut String)) {
    match value {
        Json::String(text) => edit(text),
        Json::Array(items) => items.iter_mut().for_each(|item| edit_strings(item, edit)),
        Json::Object(map) => map.values_mut().for_each(|member| edit_strings(member, edit)),
        _ => {}
    }
}

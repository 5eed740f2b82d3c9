//! The variables that a compose file uses. The loader substitutes them, but tells neither their lines nor reliably which are required. Pure.

use crate::problem::{Field, Problem, Severity};
use crate::source::{Source, Value};
use crate::{lines, secrets};
use std::collections::{BTreeMap, BTreeSet};

/// Variables that the loader gets from Bramble.
const BUILT_IN: [&str; 3] = ["COMPOSE_PROJECT_NAME", "HOME", "PWD"];

/// A variable of an app.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Variable {
    /// Its name.
    pub name: String,
    /// What the file uses if it has no value.
    pub default: Option<String>,
    /// True if the app can't be deployed without a value.
    pub required: bool,
    /// True if its value is, or would be, kept as a secret.
    pub secret: bool,
    /// True if it has a value that is not empty.
    pub is_set: bool,
    /// Its first line in the compose file.
    pub line: Option<usize>,
}

/// One `${NAME…}` in a file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Use<'a> {
    pub name: &'a str,
    pub default: Option<&'a str>,
    need: Need,
    line: Option<usize>,
}

/// What it means if a use has no value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    /// The file provides for that.
    None,
    /// The text is empty.
    Wanted,
    /// The file demands a value.
    Demanded,
    /// `${DATA}/etc:/config` would mount the board's `/etc`.
    Folder,
}

pub(crate) fn is_name(name: &str) -> bool {
    !name.is_empty()
        && name.len() <= 200
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte))
}

fn without_comment(line: &str) -> &str {
    let is_unquoted = |before: &str| {
        ['"', '\'']
            .iter()
            .all(|quote| before.matches(*quote).count().is_multiple_of(2))
    };
    let mut starts = line.match_indices(" #").take(8).map(|(at, _)| &line[..at]);
    starts.find(|before| is_unquoted(before)).unwrap_or(line)
}

/// The uses in a line. `$$` is a dollar sign.
pub(crate) fn uses_in(line: &str) -> Vec<Use<'_>> {
    let line = without_comment(line);
    let (mut uses, mut rest, mut nested_until) = (Vec::new(), line, 0);
    while let Some((_, after)) = rest.split_once('$') {
        let start = line.len() - after.len() - 1;
        rest = after.strip_prefix('$').unwrap_or(after);
        let braced = after.strip_prefix('{');
        let text = braced.unwrap_or(after);
        let end = text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        let (name, tail) = text.split_at(end.unwrap_or(text.len()));
        if !name.starts_with(|first: char| !first.is_ascii_digit()) {
            continue;
        }
        let (modifier, tail) = match braced {
            Some(_) => up_to_brace(tail),
            None => ("", tail),
        };
        let modifier = modifier.strip_prefix(':').unwrap_or(modifier);
        let default = modifier.strip_prefix('-');
        let need = match modifier.chars().next() {
            Some('?') if start >= nested_until => Need::Demanded,
            _ if start < nested_until || default.is_some_and(|text| !text.is_empty()) => Need::None,
            Some('+') => Need::None,
            _ if begins_mount(&line[..start], tail) => Need::Folder,
            Some(_) => Need::None,
            None => Need::Wanted,
        };
        nested_until = nested_until.max(line.len() - tail.len());
        uses.push(Use {
            name,
            default,
            need,
            line: None,
        });
    }
    uses
}

/// The text before and after the brace that closes an open one.
fn up_to_brace(text: &str) -> (&str, &str) {
    let mut depth = 0;
    // Bounded, or a line of nothing but `${A` would take quadratic time.
    for (at, letter) in text.char_indices().take(2000) {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => return (&text[..at], &text[at + 1..]),
            '}' => depth -= 1,
            _ => {}
        }
    }
    ("", text)
}

/// True if a variable between these parts of a line begins the source of a mount.
fn begins_mount(before: &str, after: &str) -> bool {
    let before = before.trim_end_matches([' ', '"', '\'']);
    let is_item = before.trim_start() == "-" || before.ends_with(['[', ',']);
    let is_mount = after.starts_with(":/") || after.starts_with('/') && after.contains(":/");
    is_item && is_mount
        || (before.ends_with("source:") || before.ends_with("device:")) && !after.starts_with(':')
}

/// True for a file that `include` or `extends` may name.
pub(crate) fn is_compose_file(path: &str, text: &str) -> bool {
    (path.ends_with(".yaml") || path.ends_with(".yml"))
        && text.lines().any(|line| line.starts_with("services:"))
}

/// The uses in the compose file, and in those beside it.
pub(crate) fn uses(source: &Source) -> Vec<Use<'_>> {
    let others = source
        .files
        .iter()
        .filter_map(|(path, file)| file.text().filter(|text| is_compose_file(path, text)));
    let mut all = Vec::new();
    for (at, text) in [source.file.as_str()].into_iter().chain(others).enumerate() {
        for (number, line) in lines::numbered(text) {
            let line_number = (at == 0).then_some(number);
            all.extend(uses_in(line).into_iter().map(|one| Use {
                line: line_number,
                ..one
            }));
        }
    }
    all.retain(|one| !BUILT_IN.contains(&one.name));
    all
}

/// The variables of a source, and the problems of those without a value. `unset`: further ones that the loader has found. `of_secrets`: those
/// that the file names under `secrets`.
pub(crate) fn list(
    source: &Source,
    unset: &[String],
    of_secrets: &BTreeSet<String>,
) -> (Vec<Variable>, Vec<Problem>) {
    let mut all = uses(source);
    let further = unset
        .iter()
        .filter(|name| !all.iter().any(|one| one.name == *name))
        .map(|name| (name, Need::Wanted));
    let further = further.chain(of_secrets.iter().map(|name| (name, Need::Demanded)));
    let further = further.chain(source.variables.keys().map(|name| (name, Need::None)));
    let further: Vec<Use<'_>> = further
        .map(|(name, need)| Use {
            name,
            default: None,
            need,
            line: None,
        })
        .collect();
    all.extend(further);
    let mut places = BTreeMap::new();
    let mut merged: Vec<Use<'_>> = Vec::new();
    for one in all {
        let at = *places.entry(one.name).or_insert(merged.len());
        match merged.get_mut(at) {
            Some(first) => {
                (first.need, first.default) = (first.need.max(one.need), first.default.or(one.default))
            }
            None => merged.push(one),
        }
    }
    let (mut variables, mut problems) = (Vec::new(), Vec::new());
    for Use {
        name,
        default,
        need,
        line,
    } in merged
    {
        let value = source.variables.get(name);
        let is_set = value.is_some_and(|value| !value.is_empty());
        let secret = value.filter(|_| is_set).map_or(
            secrets::is_secret_name(name) || of_secrets.contains(name),
            Value::is_secret,
        );
        let problem = match need {
            _ if is_set => None,
            Need::Folder => Some((
                Severity::Error,
                "needs a value: a folder such as ./data, which becomes a volume, or a full path",
            )),
            Need::Demanded => Some((Severity::Error, "needs a value")),
            Need::Wanted if value.is_none() && secret => Some((
                Severity::Error,
                "needs a value. If the app has no use for it, set it to an empty text",
            )),
            Need::Wanted if value.is_none() => Some((Severity::Warning, "has no value, so it is empty")),
            _ => None,
        };
        let field = Field::Variable(name.to_owned());
        problems.extend(
            problem.map(|(severity, text)| Problem::new(severity, line, format!("{name} {text}.")).of(field)),
        );
        variables.push(Variable {
            name: name.to_owned(),
            default: default.map(str::to_owned),
            required: need >= Need::Demanded,
            secret,
            is_set,
            line,
        });
    }
    (variables, problems)
}

/// Values for the required variables that have none, with which the loader gets far enough to name the missing files.
pub(crate) fn stand_ins(source: &Source) -> Vec<(&str, &'static str)> {
    let is_unset = |name: &str| source.variables.get(name).is_none_or(Value::is_empty);
    let unset = uses(source)
        .into_iter()
        .filter(|one| one.need >= Need::Demanded && is_unset(one.name));
    unset
        .map(|one| (one.name, if one.need == Need::Folder { "/tmp" } else { "1" }))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uses_are_found_with_their_needs() {
        for (line, expected) in [
            ("image: db:${TAG:-17} # ${OLD}", vec![("TAG", Need::None)]),
            ("a: $$HOME $$$WORD $1 $", vec![("WORD", Need::Wanted)]),
            (
                "a: \"x #${A:?say it}${B:+b}\"",
                vec![("A", Need::Demanded), ("B", Need::None)],
            ),
            (
                "a: ${A:-${B}}${C}",
                vec![("A", Need::None), ("B", Need::None), ("C", Need::Wanted)],
            ),
            ("  - \"${DATA:-}/etc:/config\"", vec![("DATA", Need::Folder)]),
            ("  - $DATA:/data", vec![("DATA", Need::Folder)]),
            ("  - ${DATA:-./data}:/data", vec![("DATA", Need::None)]),
            ("  - ${PORT}:80", vec![("PORT", Need::Wanted)]),
            ("    source: ${DATA}/db", vec![("DATA", Need::Folder)]),
        ] {
            let found: Vec<_> = uses_in(line).iter().map(|one| (one.name, one.need)).collect();
            assert_eq!(found, expected, "{line}");
        }
    }
}

//! Old beside new.

use apps::{Content, Source, Value};
use maud::{Html, html};
use similar::{Algorithm, DiffOp, DiffTag};
use std::collections::BTreeSet;

/// Unchanged lines around a change.
const CONTEXT: usize = 2;
/// The most lines of two texts together that are compared: the time grows with their square.
const MAX_LINES: usize = 2000;

/// The differences in the file, the variables, the other files and the profiles.
pub(super) fn of_sources(old: &Source, new: &Source) -> Html {
    let variables: BTreeSet<&String> = old.variables.keys().chain(new.variables.keys()).collect();
    let files: BTreeSet<&String> = old.files.keys().chain(new.files.keys()).collect();
    let profiles = |source: &Source| {
        source
            .profiles
            .iter()
            .map(String::as_str)
            .collect::<Vec<_>>()
            .join(", ")
    };
    html! {
        (of_texts("Compose file", &old.file, &new.file))
        @for name in variables.into_iter().filter(|name| old.variables.get(*name) != new.variables.get(*name)) {
            (of_value(name, shown(old.variables.get(name), "a secret"), shown(new.variables.get(name), "a new secret")))
        }
        @for path in files.into_iter().filter(|path| old.files.get(*path) != new.files.get(*path)) {
            @match (text(old, path), text(new, path)) {
                (Some(old), Some(new)) => (of_texts(path, old, new)),
                _ => { p.change { (path) " has changed." } }
            }
        }
        @if old.profiles != new.profiles { (of_value("profiles", Some(&profiles(old)), Some(&profiles(new)))) }
    }
}

fn shown<'a>(value: Option<&'a Value>, secret: &'a str) -> Option<&'a str> {
    value.map(|value| match value {
        Value::Plain(text) => text.as_str(),
        _ => secret,
    })
}

/// A file's text, which is empty if there is no such file; none if it is secret or binary.
fn text<'a>(source: &'a Source, path: &str) -> Option<&'a str> {
    match source.files.get(path).map(|file| &file.content) {
        None => Some(""),
        Some(Content::Plain(bytes)) => std::str::from_utf8(bytes).ok(),
        Some(_) => None,
    }
}

pub(super) fn of_value(what: &str, old: Option<&str>, new: Option<&str>) -> Html {
    html! {
        p.change {
            span.quiet { (what) ": " }
            @if let Some(old) = old { del { (old) } " → " }
            @match new { Some(new) => { ins { (new) } } None => "none" }
        }
    }
}

/// The changed lines of two texts, side by side; nothing if they are the same.
fn of_texts(title: &str, old: &str, new: &str) -> Html {
    let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
    if old == new {
        return html! {};
    }
    if old.len() + new.len() > MAX_LINES {
        return html! { p.change { (title) " has changed, and is too long to compare." } };
    }
    let groups = similar::group_diff_ops(
        similar::capture_diff_slices(Algorithm::Myers, &old, &new),
        CONTEXT,
    );
    html! {
        table.difference {
            caption { (title) }
            thead { tr { th { "Before" } th { "After" } } }
            @for group in &groups { tbody { @for step in group { (rows(step, &old, &new)) } } }
        }
    }
}

fn rows(step: &DiffOp, old: &[&str], new: &[&str]) -> Html {
    let (tag, left, right) = step.as_tag_tuple();
    let is_same = tag == DiffTag::Equal;
    html! {
        @for at in 0..left.len().max(right.len()) {
            tr.same[is_same] {
                @match left.clone().nth(at) {
                    Some(line) => { td data-line=(line + 1) { @if is_same { (old[line]) } @else { del { (old[line]) } } } }
                    None => { td {} }
                }
                @match right.clone().nth(at) {
                    Some(line) => { td data-line=(line + 1) { @if is_same { (new[line]) } @else { ins { (new[line]) } } } }
                    None => { td {} }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_are_shown_and_never_a_secret() {
        let source = |image: &str, password: &str| Source {
            file: format!("far\nb\nc\nimage: {image}\n"),
            variables: [(
                "PASSWORD".to_owned(),
                Value::guess("PASSWORD", password.to_owned()),
            )]
            .into(),
            ..Source::default()
        };
        let (old, new) = (source("a:1", "sesame"), source("<a:2>", "barley"));
        let shown = of_sources(&old, &new).into_string();
        for part in [
            "<del>image: a:1</del>",
            "<ins>image: &lt;a:2&gt;</ins>",
            "a new secret",
        ] {
            assert!(shown.contains(part), "{part} in {shown}");
        }
        assert!(
            ["far", "sesame", "barley"]
                .iter()
                .all(|part| !shown.contains(part)),
            "{shown}"
        );
        assert_eq!(of_sources(&old, &old).into_string(), "");
    }
}

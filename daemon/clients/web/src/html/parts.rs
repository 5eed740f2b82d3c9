//! Pieces that all places are made of.

use crate::boards::Level;
use crate::place::link;
use maud::{Html, html};

/// The head of a place: the link and name of the place above, its title, and its main buttons.
pub(super) fn head(title: &str, above: Option<(&str, &str)>, beside: Html) -> Html {
    html! {
        @if let Some((link, name)) = above { a.back href=(link) { (name) } }
        div.title #head { h1 tabindex="-1" { (title) } (beside) }
    }
}

/// A section with a heading.
pub(super) fn section(id: &str, title: &str, content: Html) -> Html {
    html! { section id=(id) { h2 { (title) } (content) } }
}

/// Links to the places below `base`: their last segments and names.
pub(super) fn tabs(label: &str, base: &[&str], tabs: &[(&str, &str)], current: &str) -> Html {
    html! {
        nav.tabs aria-label=(label) {
            @for (segment, name) in tabs {
                a href=(link(&[base, &[*segment]].concat())) aria-current=[(*segment == current).then_some("page")] { (name) }
            }
        }
    }
}

/// A state with its colour.
pub(super) fn state(level: Level, text: &str) -> Html {
    html! { p class={ "state " (level.class()) } { (text) } }
}

/// An item of `dl.facts`.
pub(super) fn fact(name: &str, value: &str) -> Html {
    html! { div { dt { (name) } dd { (value) } } }
}

/// Content that is shown on request.
pub(super) fn fold(id: &str, summary: &str, content: Html) -> Html {
    html! { details.fold id=(id) { summary { (summary) } div { (content) } } }
}

/// The texts that are not empty, in one line.
pub(super) fn joined(texts: &[&str]) -> String {
    let known: Vec<&str> = texts.iter().copied().filter(|text| !text.is_empty()).collect();
    known.join(" · ")
}

/// A count with its noun.
pub(super) fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// A message in which quoted commands are set as code, so that they are easy to copy.
pub(super) fn with_commands(text: &str) -> Html {
    let start = ["\"docker ", "\"bramble "]
        .into_iter()
        .filter_map(|command| text.find(command))
        .min();
    let parts = start.and_then(|start| Some((&text[..start], text[start + 1..].split_once('"')?)));
    match parts {
        Some((before, (command, after))) => html! { (before) code { (command) } (with_commands(after)) },
        None => html! { (text) },
    }
}

pub(super) fn note_class(level: Level) -> &'static str {
    match level {
        Level::Quiet | Level::Well => "note calm",
        Level::Warm => "note",
        Level::Bad => "note bad",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_commands_are_set_as_code() {
        let shown = with_commands("\"a\", \"docker rm <b>\" or \"bramble x\", \"docker open").into_string();
        assert_eq!(
            shown,
            "&quot;a&quot;, <code>docker rm &lt;b&gt;</code> or <code>bramble x</code>, &quot;docker open"
        );
    }
}

//! Activity: operations, and the cluster's history.

use super::forms::Target;
use super::member;
use super::parts::{self, fact, fold, head, section, tabs, with_commands};
use crate::boards::Level;
use crate::lookups::Query;
use crate::operations::{can_be_cancelled, sorted, state};
use crate::place::link;
use crate::rows::{ago, lasting};
use crate::view::View;
use management::api;
use management::{Operation, OperationSpec};
use maud::{Html, html};
use model::{EntryType, HistoryEntry, HistoryPage, Notice, Severity};

/// The periods of the history: the segment of the address, the name, and its length.
const PERIODS: [(&str, &str, Option<&str>); 3] = [
    ("day", "Last 24 hours", Some("24h")),
    ("week", "Last 7 days", Some("168h")),
    ("all", "All", None),
];
/// The most entries that are shown.
const LIMIT: usize = 500;

pub(super) fn place(view: &View<'_>, rest: &[&str]) -> Option<Html> {
    let period = match rest {
        ["operation", id] => {
            return Some(operation(
                view,
                view.state
                    .operations
                    .iter()
                    .find(|one| one.has_id(&(*id).into()))?,
            ));
        }
        [] => "day",
        [period] => *period,
        _ => return None,
    };
    let (_, _, since) = PERIODS.into_iter().find(|(name, ..)| *name == period)?;
    let mut ended = sorted(&view.state.operations);
    ended.retain(|one| one.status.state.has_ended());
    Some(html! {
        (head("Activity", None, html! {}))
        (under_way(view))
        @if !ended.is_empty() { (fold("ended", "Recent backups, moves and updates", list(view, &ended))) }
        (tabs("Period", &["activity"], &PERIODS.map(|(name, label, _)| (name, label)), period))
        @match view.get::<HistoryPage>(Query::Slow(api::history(since, None, None, None, false, Some(LIMIT)).uri)) {
            Ok(page) => (history(view, page)),
            Err(note) => (note),
        }
    })
}

fn history(view: &View<'_>, mut page: HistoryPage) -> Html {
    page.entries.reverse();
    let day = |entry: &HistoryEntry| view.local(entry.at, "%A, %-d %B %Y");
    let level = |entry: &HistoryEntry| match entry.severity {
        _ if entry.entry_type == EntryType::End => Level::Well,
        Some(Severity::Critical) => Level::Bad,
        Some(Severity::Warning) => Level::Warm,
        _ => Level::Quiet,
    };
    html! {
        @for warning in &page.warnings { p.note { (warning) } }
        @if page.entries.is_empty() { p.none { "Nothing has happened." } }
        @for entries in page.entries.chunk_by(|one, next| day(one) == day(next)) {
            section {
                h2 { (day(&entries[0])) }
                ol.rows {
                    @for entry in entries {
                        li.row.event {
                            time.quiet datetime=(entry.at.to_string()) { (view.local(entry.at, "%H:%M")) }
                            div title={ (entry.subject()) ": " (entry.text()) } {
                                (parts::state(level(entry), &subject(view, entry)))
                                p { (happening(view, entry)) }
                            }
                        }
                    }
                }
            }
        }
        @if page.truncated { p.quiet { "For older entries, run " code { "bramble history" } "." } }
    }
}

/// The object of an entry, by the owner's name if it has one.
fn subject(view: &View<'_>, entry: &HistoryEntry) -> String {
    let name = entry.name.as_str();
    match entry.object.as_str() {
        "app" => view.title(name).to_owned(),
        noun @ ("service" | "container") => view.say(&Notice::member(name).with_noun(noun)),
        "volume" | "network" => view.state.names.part(name).unwrap_or_else(|| entry.subject()),
        _ => entry.subject(),
    }
}

/// What has happened, without the identifier of a condition's kind.
fn happening(view: &View<'_>, entry: &HistoryEntry) -> String {
    let message = view.say(&entry.notice());

    match entry.entry_type {
        EntryType::Begin => message,
        EntryType::End => {
            let lasted = entry.duration().map(|duration| format!(" after {duration}"));
            let lasted = lasted.unwrap_or_default();
            format!(
                "resolved{lasted}: {}",
                entry.kind.replace('-', " ").replace("tasks", "programs")
            )
        }
        _ => match &entry.by {
            Some(author) => format!("{message}, by {author}"),
            None => message,
        },
    }
}

/// The running operations, or empty markup.
pub(super) fn under_way(view: &View<'_>) -> Html {
    let mut all = sorted(&view.state.operations);
    all.retain(|one| !one.status.state.has_ended());
    html! { @if !all.is_empty() { (section("under-way", "Under way", list(view, &all))) } }
}

fn list(view: &View<'_>, all: &[&Operation]) -> Html {
    html! {
        ul.rows {
            @for operation in all {
                @let (level, text) = state(operation);
                li.row id={ "operation-" (operation.id) } {
                    div {
                        a.name href=(link(&["activity", "operation", operation.id.as_str()])) { (view.say(&operation.notice())) }
                        (progress(view, operation))
                    }
                    div.end { (parts::state(level, &text)) p.quiet { (time(view, operation)) } }
                }
            }
        }
    }
}

fn time(view: &View<'_>, operation: &Operation) -> String {
    match operation.status.state.has_ended() {
        true => ago(operation.meta.updated_at, view.now),
        false => lasting(operation.meta.created_at, view.now),
    }
}

/// An operation's error, or one of its notes.
fn sentence(view: &View<'_>, operation: &Operation, text: &str) -> Html {
    with_commands(&view.say(&operation.status.mentions.notice(text)))
}

/// Its progress, or the cause of its failure.
fn progress(view: &View<'_>, operation: &Operation) -> Html {
    html! {
        @if let Some(error) = &operation.status.error { p.note.bad { (sentence(view, operation, error)) } }
        @if let Some(progress) = operation.progress.as_ref().filter(|_| !operation.status.state.has_ended()) {
            p.quiet { (view.say(&progress.notice())) @if let Some(percent) = progress.percent() { " " (percent) "\u{a0}%" } }
            @if let Some(percent) = progress.percent() { meter aria-hidden="true" min="0" max="100" value=(percent) {} }
        }
    }
}

fn operation(view: &View<'_>, operation: &Operation) -> Html {
    let (level, text) = state(operation);
    let by = if operation.is_automatic {
        ", by the cluster"
    } else {
        ""
    };
    html! {
        (head(&view.say(&operation.notice()), Some(("#/activity", "Activity")), html! { div role="status" { (parts::state(level, &text)) } }))
        div.card {
            (progress(view, operation))
            @for note in &operation.status.notes { p { (sentence(view, operation, note)) } }
            dl.facts {
                (fact("Started", &(view.time(operation.meta.created_at) + by)))
                @if operation.status.state.has_ended() { (fact("Ended", &view.time(operation.meta.updated_at))) }
            }
            (fold("operation-details", "Details", html! {
                dl.facts { (fact("Operation", &operation.title)) (fact("ID", operation.id.as_str())) }
                @if let Some(error) = &operation.status.error { p { (with_commands(error)) } }
            }))
            // A restore needs them stopped.
            @if let OperationSpec::Restore(restore) = &operation.spec {
                @if view.is_admin() && operation.status.state.has_ended() { (member::users(view, &restore.volume)) }
            }
            @if view.is_admin() && can_be_cancelled(operation) {
                (Target(&format!("/act/operations/{}", operation.id), &[]).buttons("cancel", &[("cancel", "Cancel this operation")]))
            }
        }
    }
}

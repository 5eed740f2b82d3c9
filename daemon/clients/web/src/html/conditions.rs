//! Conditions: what is wrong, since when, and the next step.

use super::lost::Lost;
use super::parts::{self, with_commands};
use super::{notes, remedies};
use crate::conditions::level;
use crate::place::escape;
use crate::rows::lasting;
use crate::view::View;
use maud::{Html, html};
use model::{Condition, ConditionKind, Notice, RemedyAction, SubjectKind};
use std::collections::BTreeSet;

/// The most conditions in a list: a lost board may take hundreds of services with it.
const MAX_SHOWN: usize = 20;
/// The ID of the section whose entries can be dismissed.
const HINTS: &str = "hints";

/// The conditions that pass a filter, or empty markup. `has_steps` is false on the subject's own place, which has some remedies itself.
pub(super) fn section(
    view: &View<'_>,
    id: &str,
    has_steps: bool,
    is_shown: &dyn Fn(&Condition) -> bool,
) -> Html {
    let mut all: Vec<&Condition> = view
        .state
        .conditions
        .iter()
        // The app's card says that it is starting.
        .filter(|condition| condition.kind != ConditionKind::Starting && is_shown(condition))
        .collect();
    let losses: Vec<Lost<'_>> = all
        .iter()
        .filter_map(|condition| Lost::of(view, condition))
        .take(MAX_SHOWN)
        .collect();
    all.retain(|condition| !losses.iter().any(|lost| lost.explains(condition)));
    // One button continues all services of an app.
    let mut apps = BTreeSet::new();
    all.retain(|condition| {
        let continues = condition
            .remedy
            .as_ref()
            .is_some_and(|remedy| remedy.action == RemedyAction::ContinueApp);
        !continues || apps.insert(remedies::app_of(view, condition))
    });
    let title = if all.iter().any(|condition| condition.is_warning()) {
        "Needs attention"
    } else {
        "Hints"
    };
    let list = html! {
        ul.rows {
            @for condition in all.iter().take(MAX_SHOWN) {
                @match losses.iter().find(|lost| lost.condition == *condition) {
                    Some(lost) => (lost_entry(view, lost, has_steps)),
                    None => (entry(view, condition, has_steps, id == HINTS)),
                }
            }
            @if all.len() > MAX_SHOWN { li.row { p.quiet { "And " (all.len() - MAX_SHOWN) " more: see docker info." } } }
        }
    };
    html! { @if !all.is_empty() { (parts::section(id, title, list)) } }
}

fn heading(view: &View<'_>, condition: &Condition, text: &str, before_time: &str) -> Html {
    html! {
        h3 class={ "state " (level(condition).class()) } {
            (text)
            @if let Some(since) = condition.since { " " span.quiet title={ "Since " (view.time(since)) } { (before_time) (lasting(since, view.now)) } }
        }
    }
}

/// The message and the advice as the command prints them.
fn details(condition: &Condition) -> Html {
    html! { details.quiet { summary { "Details" } p { (with_commands(&condition.text())) } } }
}

pub(super) fn manual_link(kind: ConditionKind) -> Html {
    html! { p.quiet { a href=(kind.remedy_path()) target="manual" { "Help in the manual" } } }
}

fn lost_entry(view: &View<'_>, lost: &Lost<'_>, has_steps: bool) -> Html {
    html! {
        li.row.entry.lost-part id={ "lost-" (remedies::id(lost.condition)) } {
            div { (heading(view, lost.condition, &lost.heading(view), "Offline ")) }
            (lost.remedies(view, has_steps))
            (details(lost.condition))
            (manual_link(lost.condition.kind))
        }
    }
}

fn entry(view: &View<'_>, condition: &Condition, has_steps: bool, can_dismiss: bool) -> Html {
    // The key leaves out the message, whose figures change.
    let key = can_dismiss.then(|| format!("{}:{}", condition.kind.as_str(), escape(&condition.subject.name)));
    let has_remedy = condition
        .remedy
        .as_ref()
        .is_some_and(|remedy| remedy.action != RemedyAction::Unknown);
    html! {
        li.row.entry data-note=[key] {
            div {
                (heading(view, condition, &title(view, condition), ""))
                p { (with_commands(&view.say(&condition.notice()))) @if condition.blocks_scheduling { " · no app can start there" } }
                @if !condition.advice.is_empty() {
                    @if has_remedy { (details(condition)) } @else { p.quiet { "What to do: " (with_commands(&condition.advice)) } }
                }
                (manual_link(condition.kind))
            }
            (remedies::button(view, condition, !has_steps))
            @if can_dismiss { (notes::dismiss()) }
        }
    }
}

/// The subject of a condition in the owner's words.
pub(super) fn title(view: &View<'_>, condition: &Condition) -> String {
    let subject = &condition.subject;
    match subject.kind {
        SubjectKind::Service | SubjectKind::App => view.title(remedies::app_of(view, condition)).to_owned(),
        _ => view.say(&name(condition)),
    }
}

/// The subject of a condition by its own name.
pub(super) fn name(condition: &Condition) -> Notice {
    let subject = &condition.subject;
    match subject.kind {
        SubjectKind::Board => Notice::from(&subject.name),
        SubjectKind::Service => Notice::member(&subject.name),
        SubjectKind::App => Notice::app(&subject.name),
        SubjectKind::Volume if subject.name.starts_with('/') => format!("Folder {}", subject.name).into(),
        SubjectKind::Volume if super::shares::is_about_shares(condition) => {
            format!("Share {}", subject.name).into()
        }
        SubjectKind::Volume => Notice::volume(&subject.name).with_noun("Volume"),
        SubjectKind::Backups => "The backup".into(),
        SubjectKind::Cluster => "The cluster".into(),
    }
}

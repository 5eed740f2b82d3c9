//! The actions that can be undone, and what a question says about its own undo.

use super::forms::Target;
use super::parts::{count, joined, section};
use crate::boards::size;
use crate::names::Names;
use crate::view::View;
use management::{RestoreNotice, RestoreNoticeKind, Undoable, api};
use maud::{Html, html};

/// The list, if there is anything to undo.
pub(super) fn list(view: &View<'_>) -> Html {
    if !view.is_admin() {
        return html! {};
    }

    let all = view.call(api::undoable()).unwrap_or_default();
    if all.is_empty() {
        return html! {};
    }
    section(
        "undo",
        "Can be undone",
        html! { @for action in &all { (card(view, action)) } },
    )
}

fn card(view: &View<'_>, action: &Undoable) -> Html {
    let id = |form: &str| format!("{form}-{}", action.id);
    let hidden = [("id", action.id.as_str())];
    let target = Target("/act/storage", &hidden);

    let amount = action.size.map(|amount| {
        let files = usize::try_from(amount.files).unwrap_or(usize::MAX);
        format!("{}, {}", count(files, "file"), size(amount.bytes))
    });
    let amount = amount.unwrap_or_default();
    let sentences: Vec<String> = action.notices.iter().map(|one| view.say(&one.notice())).collect();
    let is_possible = action
        .notices
        .iter()
        .all(|one| one.kind != RestoreNoticeKind::NoUndo);

    html! {
        div.card id=(id("action")) {
            div {
                h3 { "The " (view.say(&action.notice())) }
                p.quiet { (joined(&[&view.time(action.time), &amount])) }
            }
            @if is_possible {
                (target.confirm(&id("undo"), &sentences.join(" "), ("undo", "Undo")))
            } @else {
                p.note { (sentences.join(" ")) }
            }
            (target.confirm(&id("delete"), "The old files are deleted, and no undo is possible afterwards.", ("delete-set-aside", "Delete for good")))
        }
    }
}

/// The sentences of a question that say how many files go, and whether those can come back.
pub(crate) fn outlook(names: &Names, notices: &[RestoreNotice]) -> Html {
    html! {
        @for notice in notices {
            @let text = names.say(&notice.notice());
            @match notice.kind {
                RestoreNoticeKind::NoUndo => { p.note.bad { (text) } }
                RestoreNoticeKind::SetAside => { p { (text) " The list is under Storage." } }
                _ => { p { (text) } }
            }
        }
    }
}

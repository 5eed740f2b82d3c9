//! The step from an app's installed file to the newest file of its catalog, store or Git repository.

use super::forms::{Target, input, select};
use super::{file, parts};
use crate::actions::compose::{KEEP, START_UNSAVED, UPGRADE, VARIABLE, keeps_volumes};
use crate::form::Fields;
use crate::lookups::Query;
use crate::names::Names;
use crate::place::link;
use crate::view::View;
use apps::upstream::Conflict;
use apps::{Check, Field, Source, Version};
use maud::{Html, html};
use std::collections::BTreeSet;

const EDITS: [(&str, &str); 4] = [
    ("", "Keep, and show conflicts"),
    ("mine", "Keep, also in conflicts"),
    ("theirs", "Keep, except in conflicts"),
    ("discard", "Discard"),
];

/// Nothing for an app whose file is the owner's own.
pub(super) fn section(view: &View<'_>, name: &str) -> Html {
    let versions: Vec<Version> = view.get(Query::Versions(name.to_owned())).unwrap_or_default();
    let source = Version::current(&versions).map(|version| &version.source);
    let Some((source, base)) = source.and_then(|source| Some((source, source.base.as_ref()?))) else {
        return html! {};
    };
    let upstream = base
        .repository
        .as_deref()
        .or(source.origin.as_deref())
        .unwrap_or_default();
    let fields = html! {
        div {
            p { "The file is that of " (upstream) " (" (base.title()) "). A newer file keeps your answers." }
            @if base.is_edited() { (select("Your edits", "edits", &EDITS, "")) }
        }
    };
    let hidden = [("name", name), (UPGRADE, "on")];
    parts::section(
        "upgrade",
        "Newer file",
        Target("/stack", &hidden).fields("upgrade-form", fields, ("check", "See what would change")),
    )
}

pub(crate) fn conflicts(all: &[Conflict]) -> Html {
    html! {
        p.note { "The newer file changes lines that you have edited. Choose a side under “Your edits”, and look again." }
        @for conflict in all {
            h3 { "Conflict at " (conflict.place()) }
            @for (side, text) in [("Yours", &conflict.mine), ("Newer", &conflict.theirs)] {
                p.quiet { (side) ":" }
                pre.text { @if text.is_empty() { "(removed)" } @else { (text) } }
            }
        }
    }
}

/// The plan can be applied once no volume is `unsaved`, or if the user does without a backup.
pub(crate) fn plan(check: &Check, installed: &Source, unsaved: &[String], form: &Fields) -> Html {
    if check.is_ready() && !check.changes_anything() {
        return html! { div data-plan { p.note.calm { (check.name) " has the newest file." } } };
    }
    let buttons = html! {
        @if keeps_volumes(form) { input type="hidden" name=(KEEP) value="on"; }
        @if unsaved.is_empty() {
            (file::buttons(check, true))
        } @else {
            p.note { "A newer program may change its data for good. There is no backup of " (Names::of_plan(check).say(&model::Notice::volumes(unsaved))) " from the last hour." }
            div.buttons {
                button.first name="act" value="back-up" { "Back up first" }
                button.danger name="act" value=(START_UNSAVED) { "Apply without a backup" }
            }
        }
    };
    html! {
        (questions(check, form))
        div data-plan { (file::findings(check)) @if check.is_ready() { (file::changes(check, Some(installed))) (buttons) } }
    }
}

/// Fields for the variables that the newer file asks for. Answered fields stay, so that the next request has them too.
fn questions(check: &Check, form: &Fields) -> Html {
    let asked = check.problems.iter().filter_map(|problem| match &problem.field {
        Field::Variable(name) => Some(name.as_str()),
        _ => None,
    });
    let names: BTreeSet<&str> = asked.chain(form.below(VARIABLE).map(|(name, _)| name)).collect();
    html! {
        @for name in names {
            @let field = format!("{VARIABLE}{name}");
            (input(name, &field).kind(if apps::is_secret_name(name) { "password" } else { "text" }).value(form.raw(&field)))
        }
    }
}

/// The passwords cannot be read again.
pub(crate) fn applied(check: &Check, version: u32, passwords: &[(String, String)]) -> Html {
    html! {
        div.card data-done {
            h3 { "Version " (version) " has the newest file" }
            @if check.is_update() { p { "The old images run until the update is ready, and return if the new ones fail." } }
            @for (label, password) in passwords { p.note { (label) ": " code { (password) } br; "Write it down: it is shown only now." } }
            a.button.first href=(link(&["apps", &check.name])) { "Go to the app" }
        }
    }
}

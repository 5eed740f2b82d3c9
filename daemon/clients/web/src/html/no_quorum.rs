//! The cluster without a quorum: the boards that are off, and the apps as they were last known.

use super::icon;
use super::parts::section;
use crate::addresses;
use crate::rows::Port;
use crate::view::{View, unavailable};
use management::api;
use maud::{Markup, html};
use model::{KnownApp, LastKnown};

/// The one sentence on why nothing can be shown or changed.
pub(super) fn note(view: &View<'_>) -> Markup {
    let silence = view.state.silence.as_deref().unwrap_or_default();
    let own = &view.state.own;
    let managers = own
        .seen
        .iter()
        .filter(|seen| seen.role == "manager" && seen.cluster == own.cluster);
    match view.call(api::last_known()) {
        Ok(known) if known.needed > 0 => html! { p.note.bad #no-quorum data-missing { (sentence(&known)) } },
        _ => html! {
            (unavailable(&format!("The cluster is unreachable. {silence}")))
            @for seen in managers.take(1) {
                p { a href={ "//" (seen.name) ".local:" (view.port) "/" } { "Open the page of " (seen.name) } ", which is a manager and may know more." }
            }
        },
    }
}

fn sentence(known: &LastKnown) -> String {
    let (boards, verb, which) = match (known.missing.split_last(), known.needed) {
        (Some((last, others @ [_, ..])), needed) => {
            let which = if needed == 1 {
                "one of them".to_owned()
            } else {
                format!("{needed} of them")
            };
            (format!("{} and {last}", others.join(", ")), "do", which)
        }
        _ => (known.missing.concat(), "does", "it".to_owned()),
    };
    format!("{boards} {verb} not answer. Switch {which} on: until then, nothing can be changed.")
}

pub(super) fn last_apps(view: &View<'_>) -> Markup {
    let Some(known) = view
        .call(api::last_known())
        .ok()
        .filter(|known| !known.apps.is_empty())
    else {
        return html! {};
    };
    let cards = html! { ul.launcher { @for app in &known.apps { (card(view, app, &known.missing)) } } };
    section("last-known", "Apps, as last known", cards)
}

fn card(view: &View<'_>, app: &KnownApp, missing: &[String]) -> Markup {
    let route = addresses::for_browser(&app.routes, view.host)
        .map(addresses::url)
        .next();
    let url = route.or_else(|| {
        app.ports
            .iter()
            .find_map(|(published, target)| Port::new(*published, *target, "tcp", view.host).url)
    });
    let is_off = app.boards.iter().all(|board| missing.contains(board));
    html! {
        li.card id={ "app-" (app.name) } {
            (icon::app(view, &app.name))
            h3 { (view.title(&app.name)) }
            p.quiet {
                @if app.boards.is_empty() { "Stopped" } @else { "On " (app.boards.join(", ")) @if is_off { ", offline" } }
            }
            @if let Some(url) = url.filter(|_| !is_off) { (super::apps::open_link(view.title(&app.name), &url)) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sentence_names_the_boards_and_how_many_are_needed() {
        for (missing, needed, start) in [
            ("a", 1, "a does not answer. Switch it on"),
            ("a b", 1, "a and b do not answer. Switch one of them on"),
            ("a b c d", 2, "a, b, c and d do not answer. Switch 2 of them on"),
        ] {
            let missing = missing.split(' ').map(str::to_owned).collect();
            assert!(
                sentence(&LastKnown {
                    missing,
                    needed,
                    apps: Vec::new()
                })
                .starts_with(start)
            );
        }
    }
}

//! The cluster without a quorum: the boards that are off, the apps as they were last known, and this board's logs.

use super::icon;
use super::parts::{head, section, tabs};
use crate::addresses;
use crate::lookups::Query;
use crate::place::link;
use crate::rows::Port;
use crate::view::{View, unavailable};
use management::api;
use maud::{Html, html};
use model::{KnownApp, LastKnown};

/// The one sentence on why nothing can be shown or changed.
pub(super) fn note(view: &View<'_>) -> Html {
    let silence = view.state.silence.as_deref().unwrap_or_default();
    let own = &view.state.own;
    let managers = own
        .seen
        .iter()
        .filter(|seen| seen.role == "manager" && seen.cluster == own.cluster);
    match view.call(api::last_known()) {
        Ok(known) if known.needed > 0 => html! {
            p.note.bad #no-quorum data-missing { (known.diagnosis()) }
            @if view.is_admin() { (way_on(view, &known)) }
        },
        _ => html! {
            (unavailable(&format!("The cluster is unreachable. {silence}")))
            @for seen in managers.take(1) {
                p { a href={ "//" (seen.name) ".local:" (view.port) "/" } { "Open the page of " (seen.name) } ", which is a manager and may know more." }
            }
        },
    }
}

/// What to do if the missing boards never return.
fn way_on(view: &View<'_>, known: &LastKnown) -> Html {
    html! {
        p #way-on {
            @if known.answering.contains(&view.state.own.name) {
                a.button href="#/boards/takeover" { "Continue without " (known.missing_names()) " …" }
            } @else if let Some(manager) = known.answering.first() {
                "If boards are gone for good, continue on the page of " (manager) "."
            } @else {
                "If all of them are gone for good, restore the cluster from a backup."
            }
        }
    }
}

/// The log of one of an app's containers on this board; by default that of the newest.
pub(super) fn log(view: &View<'_>, app: &str, id: Option<&str>) -> Html {
    let containers: Vec<serde_json::Value> = match view.get(Query::api(apps::CONTAINERS_HERE)) {
        Ok(containers) => containers,
        Err(note) => return note,
    };
    let programs = apps::programs_here(&containers, app, &[]);
    let all = programs
        .iter()
        .filter_map(|one| Some((one.container.as_deref()?, one.name.as_str())));
    let all: Vec<(&str, &str)> = all.collect();
    let chosen = all.iter().find(|(one, _)| Some(*one) == id).or(all.first());

    html! {
        (head(view.title(app), Some(("#/apps", "Apps")), html! {}))
        (note(view))
        @if let Some((id, name)) = chosen {
            @if all.len() > 1 { div.chips { (tabs("Containers", &["apps", app, "log"], &all, id)) } }
            (super::app::log_of(id, &format!("/containers/{id}"), name, "{}"))
        } @else {
            p.none { "This board has no container of this app. Open the page of the app's board." }
        }
    }
}

pub(super) fn last_apps(view: &View<'_>) -> Html {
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

fn card(view: &View<'_>, app: &KnownApp, missing: &[String]) -> Html {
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
            @if app.boards.contains(&view.state.own.name) { a href=(link(&["apps", &app.name, "log"])) { "Log" } }
        }
    }
}

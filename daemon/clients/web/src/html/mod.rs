//! The page's markup. `maud` escapes all untrusted text, and a strict content security policy (`guard`) allows only the page's own scripts.

mod access;
mod activity;
pub(crate) mod add;
mod addresses;
mod alerts;
mod app;
pub(crate) mod app_data;
pub(crate) mod app_settings;
mod apps;
mod arrivals;
mod backups;
mod board_settings;
mod boards;
mod catalog;
mod cluster_name;
mod computer;
mod conditions;
pub(crate) mod deletion;
mod departure;
pub(crate) mod devices;
mod difference;
mod discard;
mod entrances;
pub(crate) mod file;
pub(crate) mod files;
pub(crate) mod first_steps;
mod forms;
mod full;
mod gallery;
pub(crate) mod git;
mod graph;
mod household;
mod icon;
mod import;
mod lost;
mod member;
mod new_board;
mod no_quorum;
mod notes;
mod parts;
pub(crate) mod put_back;
mod remedies;
pub(crate) mod removal;
pub(crate) mod repository;
mod secrets;
pub(crate) mod shares;
mod shell;
mod sleep;
mod storage;
mod stores;
mod summary;
mod system_move;
pub(crate) mod tokens;
mod trust;
pub(crate) mod undo;
pub(crate) mod update;
pub(crate) mod upgrade;
mod ups;
mod usage;
mod volume;
pub(crate) mod whole_app;

pub(crate) use shell::shell;

use crate::app::App;
use crate::place::{link, segments};
use crate::rows::in_url;
use crate::update::Progress;
use crate::view::View;
use maud::{Html, html};
use model::NodeState;

/// The places of the navigation: the first segment of each address, its name, and the path of its icon.
const PLACES: [(&str, &str, &str); 6] = [
    (
        "apps",
        "Apps",
        "M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z",
    ),
    (
        "boards",
        "Boards",
        "M6 6h12v12H6zM10 10h4v4h-4zM9 3v3M15 3v3M9 18v3M15 18v3M3 9h3M3 15h3M18 9h3M18 15h3",
    ),
    (
        "storage",
        "Storage",
        "M4 6a8 3 0 1 0 16 0 8 3 0 1 0-16 0v12a8 3 0 0 0 16 0V6M4 12a8 3 0 0 0 16 0",
    ),
    (
        "backups",
        "Backups",
        "M12 3l8 3v6c0 4-3 8-8 9-5-1-8-5-8-9V6zM9 12l2 2 4-4",
    ),
    ("activity", "Activity", "M3 12h4l3-8 4 16 3-8h4"),
    (
        "settings",
        "Settings",
        "M4 7h9M19 7h1M4 17h1M11 17h9M13 7a3 3 0 1 0 6 0 3 3 0 1 0-6 0M5 17a3 3 0 1 0 6 0 3 3 0 1 0-6 0",
    ),
];
/// The most other boards that a page without its own board links to.
const MAX_OTHERS: usize = 5;

/// The place with this address, inside the header and the navigation.
pub(crate) fn place(view: &View<'_>, address: &str, update: Option<&Progress>) -> Html {
    let segments = segments(address);
    let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
    let (section, rest) = segments
        .split_first()
        .map_or(("apps", &[][..]), |(first, rest)| (*first, rest));
    let apps = crate::app::all(view.state, view.host, view.now);
    let content = match (section, rest) {
        ("apps", []) => Some(apps::list(view, &apps)),
        ("apps", [name, "log", rest @ ..]) if view.state.silence.is_some() => {
            Some(no_quorum::log(view, name, rest.first().copied()))
        }
        ("apps", [name, rest @ ..]) => {
            app::place(view, apps.iter().find(|app| app.name == *name), name, rest)
        }
        ("add", _) if view.may_deploy() => add::place(view, &apps, rest),
        // Update errors contain the bundle's URL, which may include a password.
        ("boards", ["update"]) if view.is_admin() => Some(update::place(view, update)),
        ("boards", _) => boards::place(view, &apps, rest),
        ("storage", []) => Some(storage::place(view, &apps)),
        ("storage", [name]) => volume::place(view, &apps, name),
        ("files", [volume, rest @ ..]) if view.is_admin() => files::place(view, volume, rest),
        ("import", [volume, rest @ ..]) if view.is_admin() => import::place(view, volume, rest),
        ("trust", []) => Some(trust::place(view)),
        ("backups", _) => backups::place(view, rest),
        ("activity", _) => activity::place(view, rest),
        ("settings", [] | [_]) => settings(view, rest.first().copied().unwrap_or("addresses")),
        _ => None,
    };
    let section = match section {
        "add" => "apps",
        "files" | "import" => "storage",
        "trust" => "settings",
        other => other,
    };
    html! {
        (header(view, &apps))
        (navigation(section))
        main {
            @match content {
                Some(content) => (content),
                None => (missing(view)),
            }
        }
    }
}

fn header(view: &View<'_>, apps: &[App<'_>]) -> Html {
    let state = view.state;
    let is_other = |node: &&model::Node| {
        node.status.state == NodeState::Ready && Some(node.id.as_str()) != state.own.node_id.as_deref()
    };
    let others = state.nodes.iter().filter(is_other).take(MAX_OTHERS);
    let others: Vec<_> = others
        .filter_map(|node| Some((&node.description.hostname, node.status.addr.as_deref()?)))
        .collect();
    html! {
        header.top {
            img src="/icon.svg" alt="";
            b { (state.own.cluster_title.as_ref().or(state.own.cluster.as_ref()).unwrap_or(&state.own.name)) }
            (summary::summary(state.silence.is_some(), summary::concern(view, apps), state.nodes.len()))
            @if !view.is_admin() { span.quiet { "Role: " (view.role) } }
            div.corner {
                a.button.plain href=(crate::manual::HOME) target="manual" { "Manual" }
                button.plain type="button" data-act="sign-out" { "Sign out" }
            }
            // Shown only while this board does not answer.
            @if !others.is_empty() {
                div.elsewhere {
                    "Try another board:"
                    @for (name, address) in others { a href={ "//" (in_url(address)) ":" (view.port) "/" } { (name) } }
                }
            }
        }
    }
}

fn navigation(section: &str) -> Html {
    html! {
        nav.places aria-label="Places" {
            @for (segment, name, icon) in PLACES {
                a href=(link(&[segment])) aria-current=[(segment == section).then_some("page")] {
                    svg viewBox="0 0 24 24" aria-hidden="true" { path d=(icon) {} }
                    (name)
                }
            }
        }
    }
}

fn missing(view: &View<'_>) -> Html {
    html! {
        @match &view.state.silence {
            Some(_) => {
                (parts::head("No answer", None, html! {}))
                (no_quorum::note(view))
            }
            None => {
                (parts::head("Not found", Some(("#/apps", "Apps")), html! {}))
                p.none data-missing { "This does not exist any more, or your role cannot see it." }
            }
        }
    }
}

fn settings(view: &View<'_>, tab: &str) -> Option<Html> {
    let content = match tab {
        "addresses" => addresses::tab(view),
        "alerts" => alerts::tab(view),
        "ups" => ups::tab(view),
        "secrets" => secrets::tab(view),
        "devices" if view.is_admin() => devices::tab(view),
        "household" if view.is_admin() => household::tab(view),
        "access" if view.is_admin() => access::tab(view),
        _ => return None,
    };
    let tabs = [
        ("addresses", "Addresses"),
        ("household", "Household"),
        ("devices", "Devices"),
        ("alerts", "Alerts"),
        ("ups", "UPS"),
        ("secrets", "Secrets"),
        ("access", "Access"),
    ];
    let tabs = tabs
        .into_iter()
        .filter(|(name, _)| !["access", "devices", "household"].contains(name) || view.is_admin());
    Some(html! {
        (parts::head("Settings", None, html! {}))
        (parts::tabs("Settings", &["settings"], &tabs.collect::<Vec<_>>(), tab))
        (content)
        @if tab == "addresses" && view.is_admin() { (cluster_name::form(view)) }
    })
}

#[cfg(test)]
#[path = "places_tests.rs"]
mod tests;

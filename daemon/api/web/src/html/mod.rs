//! The page's markup. `maud` escapes all untrusted text, and a strict content security policy (`guard`) allows only the page's own scripts.

mod addresses;
mod boards;
mod conditions;
mod graph;
mod operations;
mod panel;
mod password;
mod rows;
mod shell;
mod stack;
mod summary;
pub(crate) mod update;

pub(crate) use panel::panel;
pub(crate) use shell::shell;
pub(crate) use stack::plan;

use crate::boards::{Board, Level};
use crate::cluster::ClusterState;
use crate::order;
use crate::rows as values;
use maud::{Markup, html};
use model::{AccessRole, Timestamp};

/// The overview shown after signing in. `host`: the name by which the browser reaches this board.
pub(crate) fn overview(state: &ClusterState, role: AccessRole, host: &str, now: Timestamp) -> Markup {
    let mut boards: Vec<Board> = match state.silence {
        Some(_) => vec![Board::alone(&state.own)],
        None => state
            .nodes
            .iter()
            .map(|node| Board::of_node(node, state.reports.get(&node.id), &state.conditions))
            .collect(),
    };
    boards.sort_by_cached_key(|board| order::key(&board.name));
    let services = values::services(state, host, now);
    let containers = values::containers(state, host, now);
    let name = state.own.cluster.as_deref().unwrap_or(&state.own.name);
    html! {
        header.top {
            img src="/icon.svg" alt="";
            h1 { (name) }
            (summary::summary(state.silence.is_some(), &state.conditions, &boards, &[&services, &containers]))
            @if role == AccessRole::Admin {
                button.plain type="button" data-open="/panel/password/all" aria-label="Change passwords" { "Passwords" }
            } @else {
                span.quiet { "Role: " (role) }
            }
            button.plain type="button" data-act="sign-out" { "Sign out" }
        }
        main {
            @if let Some(silence) = &state.silence {
                p.note { "The cluster is unreachable. " (silence) }
            }
            (conditions::section(&state.conditions, now))
            section aria-labelledby="boards" {
                div.title {
                    h2 #boards { "Boards" }
                    div {
                        button.plain type="button" data-open="/panel/addresses/all" { "Addresses" }
                        @if role == AccessRole::Admin && state.has_images() {
                            button.plain type="button" data-open="/panel/update/all" aria-label="Update the boards" { "Update" }
                        }
                    }
                }
                (boards::list(&boards))
            }
            @if state.silence.is_none() {
                section aria-labelledby="services" {
                    div.title {
                        h2 #services { "Services" }
                        @if role >= AccessRole::Deploy {
                            button.first[services.is_empty()] type="button" data-open="/panel/new/service" { "Start a service" }
                        }
                    }
                    @if services.is_empty() {
                        p.none { "No services yet. A service is a program that your boards run for you, such as \
                             Pi-hole or Home Assistant." }
                    } @else {
                        (rows::list("services", &services))
                    }
                }
            }
            @if !containers.is_empty() {
                section aria-labelledby="containers" {
                    div.title { h2 #containers { "Containers" } }
                    (rows::list("containers", &containers))
                }
            }
            (operations::section(&state.operations, now))
        }
    }
}

/// A place and a time, as far as they are known.
fn place_and_time(place: &str, time: &str) -> String {
    let known = [place, time].into_iter().filter(|text| !text.is_empty());
    known.collect::<Vec<_>>().join(" · ")
}

/// Notes on something with this level.
fn notes(level: Level, texts: &[String]) -> Markup {
    html! { @for text in texts { p class=(note_class(level)) { (text) } } }
}

/// A message in which quoted commands are set as code, so that they are easy to copy.
fn with_commands(text: &str) -> Markup {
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

fn note_class(level: Level) -> &'static str {
    match level {
        Level::Quiet | Level::Well => "note calm",
        Level::Warm => "note",
        Level::Bad => "note bad",
    }
}

/// The head of a panel: its title, a state, and the button that closes it.
fn head(name: &str, level: Level, state: &str) -> Markup {
    html! {
        div.title {
            div {
                h2 #panel-name { (name) }
                @if !state.is_empty() { p class={ "state " (level.class()) } { (state) } }
            }
            button.plain type="button" data-act="close" { "Close" }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_people_name_is_text() {
        let evil = "<script>alert(1)</script>";
        let state = ClusterState {
            nodes: serde_json::from_value(json!([{ "ID": "n", "Description": { "Hostname": evil } }]))
                .unwrap(),
            services: serde_json::from_value(json!([{
                "ID": "\"><script>",
                "Spec": { "Name": evil, "TaskTemplate": { "ContainerSpec": { "Image": evil } } },
                "Endpoint": { "Ports": [{ "TargetPort": 80, "PublishedPort": 80 }] },
            }]))
            .unwrap(),
            containers: serde_json::from_value(json!([{ "Id": evil, "Names": [evil], "Image": evil }]))
                .unwrap(),
            silence: None,
            ..ClusterState::default()
        };
        let page = overview(&state, AccessRole::Admin, "\"><script>", Timestamp::UNIX_EPOCH).into_string();
        assert!(!page.contains("<script"), "{page}");
        assert!(page.contains("&lt;script&gt;alert(1)&lt;/script&gt;"), "{page}");
        assert!(
            !shell("<script>", "", Some("<script>"))
                .into_string()
                .contains("<title><script>")
        );
    }

    #[test]
    fn quoted_commands_are_set_as_code() {
        let shown = with_commands("\"a\", \"docker rm <b>\" or \"bramble x\", \"docker open").into_string();
        assert_eq!(
            shown,
            "&quot;a&quot;, <code>docker rm &lt;b&gt;</code> or <code>bramble x</code>, &quot;docker open"
        );
    }

    #[test]
    fn only_administrators_change_passwords() {
        let state = ClusterState::default();
        for (role, may) in [
            (AccessRole::Admin, true),
            (AccessRole::Deploy, false),
            (AccessRole::View, false),
        ] {
            let page = overview(&state, role, "", Timestamp::UNIX_EPOCH).into_string();
            assert_eq!(page.contains("/panel/password/"), may, "{page}");
            let opened = panel(&state, role, ("password", "all"), &[], Timestamp::UNIX_EPOCH);
            assert_eq!(opened.is_some(), may, "{role}");
        }
    }
}

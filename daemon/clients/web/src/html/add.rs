//! Adding an app: from the catalogue, from a compose file, or from an image.

use super::catalog::{self, Search};
use super::file;
use super::forms::{Target, input, select};
use super::parts::{self, head};
use crate::app::App;
use crate::boards::size;
use crate::lookups::Query;
use crate::order;
use crate::place::link;
use crate::view::View;
use apps::ready::{Field, Filled, Kind, Ready};
use apps::{Problem, Source, Value, Version};
use maud::{Html, ToHtml as _, html};
use model::{Availability, NodeState};

pub(super) const ABOVE: Option<(&str, &str)> = Some(("#/add", "Add an app"));

pub(super) fn place(view: &View<'_>, apps: &[App<'_>], rest: &[&str]) -> Option<Html> {
    Some(match rest {
        [] => start(view, apps, Search::default()),
        ["search", search @ ..] => start(view, apps, Search::parse(search)?),
        ["stores"] => super::stores::place(view),
        ["git"] if view.is_admin() => super::git::place(),
        ["image"] => image(),
        ["file"] => html! { (head("From a compose file", ABOVE, html! {})) (file::editor(None, None)) },
        ["ready", id @ ..] => match view.get::<Option<Ready>>(Query::Ready(id.join("/"))) {
            Ok(ready) => details(view, apps, &ready?),
            Err(note) => html! { (head(&id.join("/"), ABOVE, html! {})) (note) },
        },
        _ => return None,
    })
}

fn start(view: &View<'_>, apps: &[App<'_>], search: Search<'_>) -> Html {
    let other_ways = html! {
        div.buttons {
            a.button href="#/add/stores" { "Stores" }
            a.button href="#/add/file" { "From a compose file" }
            @if view.is_admin() { a.button href="#/add/git" { "From Git" } }
            a.button href="#/add/image" { "From an image" }
        }
    };
    html! {
        (head("Add an app", Some(("#/apps", "Apps")), other_ways))
        (catalog::results(view, apps, search))
        (removed(view))
    }
}

/// Apps whose files the cluster still has.
fn removed(view: &View<'_>) -> Html {
    let names: Vec<String> = view.get(Query::Removed).unwrap_or_default();
    let means = "The cluster deletes the app's file and passwords. A database in its volumes may need those passwords.";
    let list = html! {
        ul.rows {
            @for name in &names {
                li.row {
                    div { a href=(link(&["apps", name, "file"])) { (view.title(name)) } }
                    (Target("/act/apps", &[("name", name)]).confirm(&format!("forget-{name}"), means, ("forget", "Forget")))
                }
            }
        }
    };
    html! { @if !names.is_empty() { (parts::section("removed", "Removed apps that you can start again", list)) } }
}

fn image() -> Html {
    let fields = html! {
        (input("Image", "image").example("nginx:1.27").required())
        (input("Name", "name").example("automatic"))
        (input("Container port", "inside").kind("number").example("80"))
        (input("Published port, on every board", "outside").kind("number").example("same as the container port"))
        (input("Volumes, one per line", "volumes").kind("lines").example("data:/var/lib/mysql"))
        (input("Environment variables, one per line", "environment").kind("lines").example("TZ=Europe/London"))
        (input("Replicas", "copies").kind("number").value("1"))
    };
    html! { (head("From an image", ABOVE, html! {})) (Target("/start", &[]).fields("image", fields, ("start", "Start"))) }
}

fn details(view: &View<'_>, apps: &[App<'_>], ready: &Ready) -> Html {
    let has_docs = ["https://", "http://"]
        .into_iter()
        .any(|scheme| ready.docs.starts_with(scheme));
    html! {
        (head(&ready.title, ABOVE, html! {}))
        div.lead {
            (super::icon::listed(&ready.store, &ready.name))
            div {
                p { (ready.summary) }
                p.quiet {
                    @if ready.memory_mb > 0 { "Needs " (size(u64::from(ready.memory_mb) << 20)) " of memory" @if has_docs { " · " } }
                    @if has_docs { a href=(ready.docs) target="_blank" rel="noreferrer" { "Documentation" } }
                }
                @if let Some(notice) = ready.awake_notice() { p.quiet { (notice) } }
            }
        }
        @if !ready.description.is_empty() { p.description { (ready.description) } }
        @if !ready.listing().is_own() {
            p.quiet { "From the store " a href=(catalog::store_link(&ready.store)) { (ready.store) } ". Bramble's makers have not tested this app." }
            (parts::fold("store-file", "Its compose file", html! { pre.text { (ready.file()) } }))
        }
        @match &ready.obstacle {
            Some(reason) => { p.note.bad { "This cluster can't run the app: " (reason) "." } }
            None => (questions(view, apps, ready)),
        }
    }
}

fn questions(view: &View<'_>, apps: &[App<'_>], ready: &Ready) -> Html {
    let installed = |name: &str| apps.iter().find(|app| app.name == name);
    let versions = view.get::<Vec<Version>>(Query::Versions(ready.name.clone()));
    // The form is never redrawn, so it waits for the disks, which decide the proposed board.
    let disks = Query::Api(management::api::disks().uri);
    let asks_for_board = ready.fields.iter().any(|field| matches!(field.kind, Kind::Board));
    if asks_for_board && (view.ask)(disks.clone()).is_none() {
        return crate::pending::note(&disks, None);
    }
    let shares = Query::Api(management::api::shares().uri);
    let asks_for_library = ready.fields.iter().any(Field::is_library);
    if asks_for_library && (view.ask)(shares.clone()).is_none() {
        return crate::pending::note(&shares, None);
    }
    // On another board, it would begin with empty volumes.
    let home = installed(&ready.name).and_then(|app| app.home());
    html! {
        @if let Some(other) = ready.needs.as_deref().filter(|other| installed(other).is_none()) {
            p.note { "Install " a href=(link(&["add", "ready", other])) { (other) } " first" @if asks_for_library { ", or choose a share as the library" } "." }
        }
        @match versions {
            Ok(versions) => {
                @let last = Version::current(&versions).map(|version| &version.source);
                @let fields = html! {
                    @if last.is_some_and(|last| ready.is_origin_of(last)) {
                        p.note.calm { "Installing this app again changes only these settings. It keeps its data and its file." }
                    } @else if installed(&ready.name).is_some() {
                        p.note { "The cluster has another app of this name. Installing keeps its data, and replaces its file." }
                    }
                    @for field in &ready.fields { (question(view, field, last, home)) }
                };
                div #questions data-own { (Target("/stack", &[("ready", &ready.id)]).fields("ready", fields, ("start", "Install"))) }
                @if last.is_some_and(|last| ready.is_origin_of(last)) { (super::upgrade::section(view, &ready.name)) }
            }
            Err(note) => (note),
        }
    }
}

/// `last`: the answers of the previous installation. `home`: the board on which the app runs.
fn question(view: &View<'_>, field: &Field, last: Option<&Source>, home: Option<&str>) -> Html {
    let previous = last.and_then(|source| source.variables.get(&field.name));
    let known = match previous {
        Some(Value::Plain(text)) => Some(text.as_str()),
        _ => None,
    };
    let value = known.or(field.default.as_deref()).unwrap_or_default();
    let text = input(&field.label, &field.name);
    match field.kind {
        _ if field.is_library()
            && last.is_some_and(|last| last.origin.is_some() && !last.file.contains(&field.name)) =>
        {
            html! { p.quiet { "To choose a share as the library, take the app's newer file first." } }
        }
        _ if field.is_library() => super::shares::library(view, field, known),
        Kind::Generated => html! {},
        Kind::Board => {
            let nodes = view.state.nodes.iter();
            let home = home
                .or(known)
                .filter(|home| nodes.clone().any(|node| node.description.hostname == *home));
            let usable = nodes.filter(|node| {
                node.status.state == NodeState::Ready && node.spec.availability == Availability::Active
            });
            let disks = super::storage::data_disks(view).unwrap_or_default();
            let described: Vec<(&str, String)> = usable
                .map(|node| (node.description.hostname.as_str(), equipment(node, &disks)))
                .collect();
            let mut boards: Vec<(&str, &str)> = described
                .iter()
                .map(|(name, text)| (*name, text.as_str()))
                .collect();
            let proposed = apps::roomiest_disk(&disks, None).filter(|_| last.is_none());
            boards.sort_by_cached_key(|(name, _)| order::key(name));
            match home {
                Some(home) => boards = vec![(home, home)],
                None if field.optional => boards.insert(0, ("", "Any board with room")),
                None => {}
            }
            select(
                &field.label,
                &field.name,
                &boards,
                proposed.map_or(value, |disk| &disk.board),
            )
        }
        // It was installed without a stored file, and its data may need its password.
        Kind::Password if previous.is_none() && home.is_some() => text
            .kind("password")
            .hint("Enter the password that the app has now.")
            .required()
            .to_html(),
        Kind::Password if previous.is_some() => text
            .kind("password")
            .hint("Leave it empty to keep the password.")
            .to_html(),
        Kind::Password => text
            .kind("password")
            .hint("At least 8 characters. Leave it empty to get one.")
            .to_html(),
        Kind::Token if previous.is_some() => text
            .kind("password")
            .hint("Leave it empty to keep the token.")
            .to_html(),
        Kind::Token => text.kind("password").required().to_html(),
        Kind::FloatingAddress => {
            let current = view
                .state
                .floating
                .as_ref()
                .and_then(|status| Some(status.address?.to_string()));
            text.value(current.as_deref().unwrap_or(value))
                .required()
                .to_html()
        }
        Kind::Stick => {
            let plugged = view.state.nodes.iter().flat_map(|node| {
                let devices = node
                    .description
                    .devices
                    .iter()
                    .flatten()
                    .filter(|path| apps::ready::is_stick(path));
                devices.map(|path| {
                    (
                        path.as_str(),
                        format!(
                            "{} on {}",
                            path.rsplit('/').next().unwrap_or(path),
                            node.description.hostname
                        ),
                    )
                })
            });
            let mut sticks: Vec<(&str, String)> =
                [("", "None".to_owned())].into_iter().chain(plugged).collect();
            if sticks.iter().all(|(path, _)| *path != value) {
                sticks.push((value, format!("{value} (unplugged)")));
            }
            let sticks: Vec<(&str, &str)> =
                sticks.iter().map(|(path, text)| (*path, text.as_str())).collect();
            select(&field.label, &field.name, &sticks, value)
        }
        Kind::Setting if previous.is_some() && known.is_none() => text
            .kind("password")
            .hint("Leave it empty to keep the secret.")
            .to_html(),
        Kind::Setting if apps::is_secret_name(&field.name) => text.kind("password").to_html(),
        Kind::Zone => text.value(known.unwrap_or(view.zone)).to_html(),
        Kind::Port => text.kind("number").value(value).to_html(),
        _ => text.value(value).to_html(),
    }
}

/// A board with its memory and its disk, as a choice.
fn equipment(node: &model::Node, disks: &[model::DataDisk]) -> String {
    let name = &node.description.hostname;
    let memory = node
        .description
        .resources
        .memory_bytes
        .map(|bytes| format!("{} memory", size(bytes.unsigned_abs())));
    let disk = apps::roomiest_disk(disks, Some(name))
        .map(|disk| format!("disk with {} free", size(disk.free.unwrap_or_default())));
    parts::joined(&[
        name,
        &memory.unwrap_or_default(),
        disk.as_deref().unwrap_or("card only"),
    ])
}

/// The result of an installation. The passwords cannot be read again.
pub(crate) fn installed(ready: &Ready, filled: &Filled, host: &str, problems: &[Problem]) -> Html {
    html! {
        div.card data-done {
            h2 { (ready.title) " is installed" }
            p { "It starts once the boards have pulled its images, which may take a few minutes." }
            @for (label, password) in &filled.passwords { p.note { (label) ": " code { (password) } br; "Write it down: it is shown only now." } }
            (file::problems(problems, ""))
            ol.numbered { @for step in filled.steps(host) { li { (step) } } }
            a.button.first href=(link(&["apps", &ready.name])) { "Go to the app" }
        }
    }
}

//! One app: its overview, usage, log, file, versions, settings and shells.

use super::forms::Target;
use super::parts::{head, tabs};
use super::{app_data, apps, catalog, conditions, file, icon, member, trust, usage, whole_app};
use crate::app::{App, Object};
use crate::place::link;
use crate::tasks;
use crate::view::View;
use maud::{Html, html};
use model::usage_history::Period;

/// `app` is none for an app that was removed, whose file may be kept.
pub(super) fn place(view: &View<'_>, app: Option<&App<'_>>, name: &str, rest: &[&str]) -> Option<Html> {
    let above = Some(("#/apps", "Apps"));
    let Some(app) = app else {
        let has_file = rest == ["file"] && view.may_deploy();
        return has_file.then(|| html! { (head(name, above, html! {})) (file::tab(view, name)) });
    };
    let (tab, content) = match rest {
        [] | ["overview"] => ("overview", overview(view, app)),
        ["data"] if view.is_admin() => ("data", app_data::tab(view, app)),
        ["log"] => ("log", log(view, app, None)?),
        ["log", id] => ("log", log(view, app, Some(id))?),
        ["usage"] => ("usage", usage::tab(view, name, Period::Day)),
        ["usage", period] => ("usage", usage::tab(view, name, period.parse().ok()?)),
        ["file"] if view.may_deploy() => ("file", file::tab(view, name)),
        ["versions"] if view.may_deploy() => (
            "versions",
            html! { (super::upgrade::section(view, name)) (file::versions(view, name)) },
        ),
        ["settings"] if view.may_deploy() => ("settings", settings(view, app)),
        ["shell", container] if view.is_admin() => ("", shell(view, app, container)),
        _ => return None,
    };
    let mut shown = vec![("overview", "Overview"), ("usage", "Usage"), ("log", "Log")];
    if view.is_admin()
        && app
            .members
            .iter()
            .any(|member| !member.object.mounts().is_empty())
    {
        shown.insert(1, ("data", "Data"));
    }
    if view.may_deploy() {
        if app.is_stack() {
            shown.extend([("file", "File"), ("versions", "Versions")]);
        }
        shown.push(("settings", "Settings"));
    }
    let (level, state) = app.state();
    let boards = app.boards(view.state);
    let beside = html! {
        (icon::app(view, name))
        div.standing {
            (super::sleep::state_in(view, name, level, &state))
            @if !boards.is_empty() { p.quiet { "on " (boards.join(", ")) } }
        }
        (apps::open(view, app))
    };
    Some(html! {
        (head(view.title(name), above, beside))
        (tabs("App", &["apps", name], &shown, tab))
        (content)
    })
}

fn overview(view: &View<'_>, app: &App<'_>) -> Html {
    let used = usage::current(view);
    let is_own = |condition: &model::Condition| {
        let mut rows = app.members.iter().map(|member| &member.row);
        let is_said = |row: &crate::rows::Row| {
            condition.kind == model::ConditionKind::TasksFailing && row.remedy.is_some()
        };
        let subject = &condition.subject;
        subject.kind == model::SubjectKind::App && subject.name == app.name
            || rows.any(|row| row.id == subject.id && !is_said(row))
    };
    // The progress bar must be in sight on a phone.
    let rows = || app.members.iter().map(|member| &member.row);
    let is_first_download = rows().any(|row| row.download.is_some()) && !rows().any(|row| row.is_running);
    html! {
        (conditions::section(view, "attention", false, &is_own))
        @if !is_first_download {
            @match view.app_status(app.name) {
                Ok(Some(_)) => (whole_app::card(view, app)),
                Ok(None) => {}
                Err(note) => { div.card #whole-app-pending { (note) } }
            }
            @if view.is_admin() { (updates(view, app)) }
        }
        @for one in &app.members { (member::overview(view, app, one, &used)) }
        (trust::note())
    }
}

/// An update of one service takes the whole app along.
fn updates(view: &View<'_>, app: &App<'_>) -> Html {
    let services = app.members.iter().filter_map(|member| match member.object {
        Object::Service(service) => Some(service),
        Object::Container(_) => None,
    });
    let mut offers = services
        .clone()
        .map(|service| member::update(view, service).into_string());
    let check = || {
        Target("/act/app", &[("name", app.name)])
            .buttons("check-updates", &[("check-updates", "Check for updates")])
    };
    let offer = offers.find(|offer| !offer.is_empty());
    html! { @if services.count() > 0 { (offer.map_or_else(check, Html::from_already_escaped)) } }
}

fn settings(view: &View<'_>, app: &App<'_>) -> Html {
    let means =
        "Its services stop now, and its networks are removed. Its volumes stay, with all their files.";
    let status = view
        .call(management::api::apps(Some(app.name)))
        .unwrap_or_default()
        .pop();
    let followed = status.as_ref().and_then(|status| status.app.git.as_deref());
    let built_in = || (followed.is_none() && ::apps::ready::find(app.name).is_some()).then_some(app.name);
    let origin = status.as_ref().and_then(catalog::origin).or_else(built_in);
    html! {
        @if app.is_stack() {
            p.note.calm {
                "Each setting stays until you change the same value in " a href=(link(&["apps", app.name, "file"])) { "the app's file" } "."
                @if let Some(id) = origin {
                    " Change its address and password with " a href=(catalog::app_link(id)) { "the answers of its installation" } ", which the program reads too."
                }
            }
        }
        (super::app_settings::form(view, app, followed))
        @if followed.is_some() && view.is_admin() { (super::git::unfollow(app.name)) }
        @if view.is_admin() { p { a href="#/settings/household" { "Choose the apps of the household's page" } } }
        @for one in &app.members { (member::changes(view, app, one)) }
        @if app.is_stack() || app.members.len() > 1 {
            (Target("/act/apps", &[("name", app.name)]).confirm("remove", means, ("remove", &format!("Remove {}", view.title(app.name)))))
            @if view.is_admin() { (super::removal::form(view, app.name)) }
        }
    }
}

/// The log of the member with this ID; by default that of a member that fails.
fn log(view: &View<'_>, app: &App<'_>, id: Option<&str>) -> Option<Html> {
    let mut members = app.members.iter();
    let chosen = members.find(|member| id.map_or(member.row.remedy.is_some(), |id| member.row.id == id));
    let chosen = chosen.or(app.members.first())?;
    let titles: Vec<String> = app.members.iter().map(|one| member::title(view, one)).collect();
    let members: Vec<(&str, &str)> = app
        .members
        .iter()
        .zip(&titles)
        .map(|(member, title)| (member.row.id.as_str(), title.as_str()))
        .collect();
    let boards = view
        .state
        .nodes
        .iter()
        .map(|node| (node.id.to_string(), node.description.hostname.as_str().into()));
    let is_spread = matches!(chosen.object, Object::Service(service) if service.spec.replicas() != Some(1));
    let boards = serde_json::Value::Object(boards.filter(|_| is_spread).collect()).to_string();
    Some(html! {
        @if members.len() > 1 { div.chips { (tabs("Services", &["apps", app.name, "log"], &members, &chosen.row.id)) } }
        (log_of(&chosen.row.id, &chosen.object.path(), &chosen.row.name, &boards))
    })
}

/// The log of the object at `path` in the API. `boards`: JSON with the names to show for nodes' IDs.
pub(super) fn log_of(id: &str, path: &str, name: &str, boards: &str) -> Html {
    html! {
        div.log id={ "log-" (id) } data-log={ "/logs" (path) } data-name=(name) data-boards=(boards) data-own {
            div.line {
                label { "Search the last lines" input type="search" autocapitalize="none"; }
                button type="button" { "Download" }
            }
            // Screen readers must not announce every log line.
            pre tabindex="0" role="log" aria-live="off" aria-label="Log" {}
        }
    }
}

fn shell(view: &View<'_>, app: &App<'_>, container: &str) -> Html {
    let of_member = |member: &crate::app::Member<'_>| {
        let row = &member.row;
        let mut tasks = tasks::of_service(view.state, &row.id, view.now).0.into_iter();
        let board = tasks
            .find(|task| task.container.as_deref() == Some(container))
            .map(|task| task.place);
        let board = board.or_else(|| (row.id == container).then(|| row.place.clone()))?;
        Some(format!("Shell in {} on {board}", member::title(view, member)))
    };
    html! {
        h2 { (app.members.iter().find_map(of_member).unwrap_or_else(|| "Shell".to_owned())) }
        div.shell #shell data-shell={ "/shell/containers/" (crate::place::escape(container)) } data-own {
            pre tabindex="0" role="log" aria-label="Terminal" {}
            textarea aria-label="Type here" rows="1" spellcheck="false" autocapitalize="none" autocomplete="off" {}
            // Phones lack these keys.
            div.buttons.keys {
                button type="button" data-key="Tab" { "Tab" }
                button type="button" data-key="c" data-ctrl { "Ctrl C" }
                button type="button" data-key="d" data-ctrl { "Ctrl D" }
                button type="button" data-key="Escape" { "Esc" }
                button type="button" data-key="ArrowUp" aria-label="Up" { "↑" }
                button type="button" data-key="ArrowDown" aria-label="Down" { "↓" }
            }
        }
        p.quiet.keyboard { "Shift+Tab leaves the shell." }
    }
}

//! Shares: folders on a NAS, which every board mounts as a volume.

use super::conditions;
use super::forms::{Target, check_box, input, select};
use super::parts::{self, fact, fold, head, joined};
use crate::app::App;
use crate::boards::Level;
use crate::lookups::Query;
use crate::pending;
use crate::place::{file_link, link};
use crate::view::View;
use apps::ready::Field;
use management::{ShareReport, ShareStatus, api};
use maud::{Html, html};
use model::{Condition, ConditionKind, ShareProtocol, ShareTrial, Subject};
use workflows::share::{compose_example, faults, hints, outcome, protocol, state};

const TO: &str = "/act/shares";

/// All shares, or the note to show in their place. A leader of the previous release has none.
pub(super) fn all(view: &View<'_>) -> Result<Vec<ShareStatus>, Html> {
    match (view.ask)(Query::Api(api::shares().uri)) {
        Some(Err(error)) if pending::is_absence(&error) => Ok(Vec::new()),
        _ => view.call(api::shares()),
    }
}

pub(super) fn is_about_shares(condition: &Condition) -> bool {
    matches!(
        condition.kind,
        ConditionKind::ShareUnavailable | ConditionKind::ShareConflict
    )
}

fn state_of(share: &ShareStatus) -> Html {
    let level = if !share.faults.is_empty() {
        Level::Bad
    } else if share.users.is_empty() && !share.has_backups {
        Level::Quiet
    } else {
        Level::Well
    };
    parts::state(level, state(share))
}

/// The list of shares, and the form that adds one.
pub(super) fn list(view: &View<'_>) -> Html {
    let row = |share: &ShareStatus| {
        let users: Vec<&str> = share.users.iter().map(|app| view.title(app)).collect();
        html! {
            li.row {
                div {
                    h3 { a.name href=(link(&["storage", &share.name])) { (share.name) } }
                    p.quiet { (joined(&[&users.join(", "), &share.address])) }
                }
                div.end { (state_of(share)) }
            }
        }
    };
    let fields = html! {
        (input("Name", "name").example("films").hint("Apps mount the share by this name.").required())
        (settings(&ShareStatus::default()))
    };
    html! {
        @match all(view) {
            Ok(all) if all.is_empty() => { p.none { "A share is a folder on your NAS. Apps use it like a volume, from any board." } }
            Ok(all) => { ul.rows { @for share in &all { (row(share)) } } }
            Err(note) => (note),
        }
        @if view.is_admin() { (fold("add-share", "Add a share …", Target(TO, &[]).fields("add-share-form", fields, ("add", "Try and add")))) }
    }
}

/// The fields that both adding and changing have.
fn settings(share: &ShareStatus) -> Html {
    let of_password = if share.has_password {
        "Leave it empty to keep the password."
    } else {
        ""
    };
    let options = input("Mount options", "options")
        .value(&share.options)
        .example("vers=3,ro");
    let id = if share.name.is_empty() {
        "new-share-options"
    } else {
        "share-options"
    };
    html! {
        (input("Address", "address").value(&share.address).hint("nas.local:/volume1/films for NFS, or //nas.local/films for SMB.").required())
        (input("User", "user").value(share.user.as_deref().unwrap_or_default()).hint("Only for SMB. Leave it empty for a guest."))
        (input("Password", "password").kind("password").hint(of_password))
        (fold(id, "More options", html! { (options) (check_box("Save it even if boards can't mount it now", "force", false)) }))
    }
}

pub(super) fn place(view: &View<'_>, apps: &[App<'_>], share: &ShareStatus) -> Html {
    let name = share.name.as_str();
    let is_own = |condition: &Condition| condition.subject == Subject::volume(name);
    let files = html! { @if view.is_admin() { a.button.first href=(file_link(name, "", &[])) { "Files" } } };
    let user = |user: &str| match apps.iter().find(|app| app.name == user) {
        Some(app) => html! { a href=(link(&["apps", app.name])) { (view.title(app.name)) } },
        None => html! { span { (user) } },
    };
    html! {
        (head(name, Some(("#/storage", "Storage")), html! { (state_of(share)) (files) }))
        (conditions::section(view, "attention", false, &is_own))
        div.card #facts {
            // A server has one condition, whose subject is only the first of its shares.
            @if !view.state.conditions.iter().any(is_own) { @for fault in faults(share) { p.note.bad { (fault) } } }
            dl.facts {
                (fact("Share", &share.address))
                @if share.protocol != ShareProtocol::Other { (fact("Protocol", protocol(share))) }
                @if let Some(user) = &share.user { (fact("User", user)) }
                div { dt { "Apps" } dd.ports { @if share.users.is_empty() { "none" } @for one in &share.users { (user(one)) } } }
            }
            (fold("share-use", "How to use it", html! {
                p { "Choose it as the library when you " a href="#/add" { "add a ready app" } ", or name it in a compose file:" }
                pre.text { (compose_example(name)) }
            }))
        }
        @if view.is_admin() { (actions(share)) }
    }
}

fn actions(share: &ShareStatus) -> Html {
    let hidden = [("name", share.name.as_str())];
    let target = Target(TO, &hidden);
    let check =
        html! { button name="act" value="check" { "Try it from every board" } div data-result data-own {} };
    let change = html! {
        @if !share.users.is_empty() { p { "The apps that use the share restart." } }
        @if share.has_backups { p { "Backups go to this share. Before you change its address, copy their folder to the new place." } }
        (settings(share))
    };
    html! {
        (target.form("check-share", "fields", check))
        (fold("change-share", "Change …", target.fields("change-share-form", change, ("change", "Try and save"))))
        @if share.users.is_empty() && !share.has_backups {
            (target.confirm("remove-share", "The cluster forgets the share. Its files stay on the server.", ("remove", "Remove the share")))
        }
    }
}

/// What each board has found.
pub(crate) fn results(report: &ShareReport) -> Html {
    let level = |trial: &ShareTrial| match (&trial.fault, &trial.skipped) {
        (Some(_), _) => Level::Bad,
        (None, Some(_)) => Level::Quiet,
        (None, None) => Level::Well,
    };
    html! {
        div.fields data-plan {
            @for trial in &report.trials { (parts::state(level(trial), &format!("On {}: {}", trial.board, outcome(trial)))) }
            @for hint in hints(report) { p.note { (hint) } }
        }
    }
}

/// The choice of a ready app's library. `previous`: the answer of the installed app, which is empty for the app's own volume.
pub(super) fn library(view: &View<'_>, field: &Field, previous: Option<&str>) -> Html {
    let shares = all(view).unwrap_or_default();
    let usual = field.default.as_deref().unwrap_or_default();
    let mut choices: Vec<(&str, String)> = Vec::new();

    // An empty answer keeps the previous one, so it can't lead back to the app's own volume.
    if !usual.is_empty() {
        choices.push((usual, view.volume_name(usual)));
    } else if previous.is_none_or(str::is_empty) {
        choices.push(("", "A volume of its own".to_owned()));
    }
    let others = shares.iter().filter(|share| share.name != usual);
    choices.extend(others.map(|share| (share.name.as_str(), format!("{} ({})", share.name, share.address))));
    if let Some(previous) = previous.filter(|previous| choices.iter().all(|(name, _)| name != previous)) {
        choices.push((previous, view.volume_name(previous)));
    }

    let choices: Vec<(&str, &str)> = choices
        .iter()
        .map(|(name, text)| (*name, text.as_str()))
        .collect();
    html! {
        (select(&field.label, &field.name, &choices, previous.unwrap_or(usual)))
        @if shares.is_empty() { p.quiet { "For a library on a NAS, first add a share under " a href="#/storage" { "Storage" } "." } }
    }
}

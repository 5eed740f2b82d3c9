//! The first place: the cluster, what needs attention, and all apps.

use super::parts::{self, head};
use super::{activity, backups, catalog, computer, conditions, icon, member, no_quorum, notes, trust, usage};
use crate::app::App;
use crate::place::link;
use crate::view::View;
use apps::ready;
use management::{AppStatus, ClusterUsage, api};
use maud::{Html, html};
use model::{Condition, ConditionKind};

/// The ready apps that an empty cluster offers.
const SUGGESTED: [&str; 6] = [
    "immich",
    "home-assistant",
    "pi-hole",
    "jellyfin",
    "nextcloud",
    "vaultwarden",
];
/// From so many apps on, the place has a search.
const MANY: usize = 7;

pub(super) fn list(view: &View<'_>, apps: &[App<'_>]) -> Html {
    if view.state.silence.is_some() {
        // The board's other conditions only repeat that there is no leader.
        let is_shown = |condition: &Condition| condition.is_warning() && condition.remedy.is_some();
        return html! {
            (head("Apps", None, html! {}))
            (no_quorum::note(view))
            (conditions::section(view, "attention", true, &is_shown))
            (no_quorum::last_apps(view))
        };
    }
    let used = usage::current(view);
    let statuses = view.call(api::apps(None)).unwrap_or_default();
    // The app's own card says it better.
    let is_on_card = |condition: &Condition| {
        let mut rows = apps.iter().flat_map(|app| &app.members).map(|member| &member.row);
        condition.kind == ConditionKind::TasksFailing
            && rows.any(|row| row.id == condition.subject.id && row.remedy.is_some())
    };
    // Apps with a note come first, and among them those that need a remedy.
    let mut ordered: Vec<&App<'_>> = apps.iter().collect();
    ordered.sort_by_key(|app| {
        let noted = app.members.iter().filter(|member| !member.row.notes.is_empty());
        std::cmp::Reverse(noted.map(|member| member.row.remedy.is_some()).max())
    });
    let beside = html! {
        @if apps.len() >= MANY { input #search type="search" aria-label="Search the apps" placeholder="Search" autocapitalize="none"; }
        @if view.may_deploy() { a.button.first href="#/add" { "Add an app" } }
    };
    let first_steps = super::first_steps::panel(view, apps);
    html! {
        // The boards belong together before anything is set up.
        @if let Some(panel) = &first_steps { (super::arrivals::panel(view)) (panel) }
        (computer::picture(view, apps, &statuses, &used))
        @if first_steps.is_none() { (super::arrivals::panel(view)) }
        (conditions::section(view, "attention", true, &|condition| condition.is_warning() && !is_on_card(condition)))
        (head("Apps", None, beside))
        @if apps.is_empty() { (suggestions(view)) } @else {
            ul.launcher #apps {
                @for app in ordered { (tile(view, app, statuses.iter().find(|status| status.app.name == app.name), &used)) }
            }
            p.none #no-match { "No app matches." }
        }
        (activity::under_way(view))
        (trust::note())
        @if first_steps.is_none() && let Some(steps) = precautions(view) { (steps) }
        (conditions::section(view, "hints", true, &|condition| !condition.is_warning()))
        (notes::bring_back())
    }
}

fn suggestions(view: &View<'_>) -> Html {
    let cards = html! { ul.cards.ready { @for ready in SUGGESTED.into_iter().filter_map(ready::find) { (catalog::card(&ready.listing(), false)) } } };
    match view.may_deploy() {
        true => parts::section("suggested", "No apps yet. Start with one of these", cards),
        false => html! { p.none { "No apps yet." } },
    }
}

fn tile(view: &View<'_>, app: &App<'_>, status: Option<&AppStatus>, used: &ClusterUsage) -> Html {
    let (level, state) = app.state();
    let title = view.title(app.name);
    let noted = app.members.iter().filter(|member| !member.row.notes.is_empty());
    let mut words = vec![app.name, title];
    words.extend(app.boards(view.state));
    words.extend(app.members.iter().map(|member| member.row.image.as_str()));
    let warnings = status.map(data_warnings).unwrap_or_default();
    html! {
        li.card id={ "app-" (app.name) } data-words=(words.join(" ")) {
            (icon::app(view, app.name))
            h2 { a.name href=(link(&["apps", app.name])) { (title) } }
            (super::sleep::state(status, level, &state))
            @if let Some((memory, processor)) = usage::figures(used, &app.members) {
                p.quiet.used title="Memory and processor in use" { (memory) " · " (processor) " CPU" }
            }
            @if !warnings.is_empty() { ul.marks { @for warning in warnings { li.warm { (warning) } } } }
            (open(view, app))
            @if let Some(member) = noted.min_by_key(|member| member.row.remedy.is_none()) { (member::notes(view, app, member)) }
        }
    }
}

/// The failures of an app's data and backups. Precautions that the owner has not taken are on the app's own page.
fn data_warnings(status: &AppStatus) -> Vec<&'static str> {
    let rehearsals = status.app.rehearsals.as_ref();
    let all = [
        (!status.shrunk_volumes.is_empty()).then_some("Has lost files"),
        (!status.old_backups.is_empty()).then_some("Backup is old"),
        rehearsals
            .is_some_and(|last| last.failure.is_some())
            .then_some("Proof failed"),
    ];
    all.into_iter().flatten().collect()
}

/// The link to an app's own page, if it has one and runs.
pub(super) fn open(view: &View<'_>, app: &App<'_>) -> Html {
    html! { @if let Some(url) = app.url() { (open_link(view.title(app.name), url)) } }
}

pub(super) fn open_link(title: &str, url: &str) -> Html {
    html! { a.button.open href=(url) target="_blank" rel="noreferrer" aria-label={ "Open " (title) } { "Open" } }
}

/// What a safe cluster needs; none once it has all of it.
fn precautions(view: &View<'_>) -> Option<Html> {
    if !view.is_admin() {
        return None;
    }
    let (secrets, alerts) = (view.secrets(), view.call(api::alerts()));
    let has_schedule = backups::settings(&secrets.ok()?)
        .is_some_and(|labels| model::settings::backup::SCHEDULE.is_set(labels));
    let steps = [
        (
            has_schedule,
            "Back up every night",
            "Cards wear out.",
            "#/backups",
        ),
        (
            !alerts.ok()?.targets.is_empty(),
            "Get alerts",
            "Hear of a failure on your phone.",
            "#/settings/alerts",
        ),
        (
            view.state.floating.as_ref()?.setting.is_some(),
            "Give the cluster an address",
            "It stays reachable when a board fails.",
            "#/settings/addresses",
        ),
    ];
    let list = html! {
        ol.rows {
            @for (is_done, title, why, link) in steps {
                li.row.step.done[is_done] {
                    div { a.name href=(link) { (title) } p.quiet { @if is_done { "Done." } @else { (why) } } }
                }
            }
        }
    };
    let section = parts::section("steps", "Make your cluster safe", list);
    let note = html! { div.aside #steps-note data-note="steps" { (section) (notes::dismiss()) } };
    steps.iter().any(|(is_done, ..)| !is_done).then_some(note)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_failure_is_marked() {
        let mut status = AppStatus::default();
        status.volumes.push(management::AppVolume::default());
        status.risks.push("db has one copy".to_owned());
        assert!(data_warnings(&status).is_empty());
        status.old_backups.push("db".to_owned());
        assert_eq!(data_warnings(&status), ["Backup is old"]);
    }
}

//! The first place: all apps, with what needs attention above them.

use super::parts::{self, count, head, icon, joined};
use super::{activity, backups, conditions, member};
use crate::app::App;
use crate::boards::size;
use crate::lookups::Query;
use crate::place::link;
use crate::usage::Usages;
use crate::view::{View, unavailable};
use maud::{Markup, html};
use model::api;
use model::{Condition, ConditionKind};

pub(super) fn list(view: &View<'_>, apps: &[App<'_>]) -> Markup {
    let usages = usages(view, apps);
    let steps = first_steps(view);
    // The app's own card says it better.
    let is_on_card = |condition: &Condition| {
        let mut rows = apps.iter().flat_map(|app| &app.members).map(|member| &member.row);
        condition.kind == ConditionKind::TasksFailing
            && rows.any(|row| row.id == condition.subject.id && row.remedy.is_some())
    };
    let is_usable = view.state.silence.is_none();
    html! {
        (head("Apps", None, html! { @if view.may_deploy() && is_usable { a.button.first href="#/add" { "Add an app" } } }))
        @if let Some(silence) = &view.state.silence { (unavailable(&format!("The cluster is unreachable. {silence}"))) }
        (conditions::section(view, "attention", true, &|condition| condition.is_warning() && !is_on_card(condition)))
        @if !apps.is_empty() {
            ul.cards #apps { @for app in apps { (card(view, app, &usages)) } }
        } @else if is_usable {
            p.none { "No apps yet. An app is a program that your boards run for you, such as Pi-hole or Home Assistant." }
        }
        (activity::under_way(view))
        @if let Some(steps) = steps { (steps) }
        (conditions::section(view, "hints", true, &|condition| !condition.is_warning()))
    }
}

/// The last measurement; empty until there is one.
pub(super) fn usages(view: &View<'_>, apps: &[App<'_>]) -> Usages {
    match apps {
        [] => Usages::new(),
        _ => view.get(Query::Usage).unwrap_or_default(),
    }
}

/// The memory and processor time of these services and containers together; empty if none was measured.
pub(super) fn usage(usages: &Usages, ids: &[&str]) -> String {
    let known = ids.iter().filter_map(|id| usages.get(*id).copied());
    let sum = known.reduce(|sum, one| (sum.0.saturating_add(one.0), sum.1.saturating_add(one.1)));
    sum.map(|(memory, processor)| format!("{} memory · {processor}\u{a0}% CPU", size(memory)))
        .unwrap_or_default()
}

fn card(view: &View<'_>, app: &App<'_>, usages: &Usages) -> Markup {
    let (level, state) = app.state();
    let ids: Vec<&str> = app.members.iter().map(|member| member.row.id.as_str()).collect();
    let noted = app.members.iter().filter(|member| !member.row.notes.is_empty());
    let about = match &app.members[..] {
        [only] => joined(&[&only.row.image, &only.row.place]),
        all => count(all.len(), "service"),
    };
    html! {
        li.card.app id={ "app-" (app.name) } {
            (icon(app.name))
            div {
                h2 { a.name href=(link(&["apps", app.name])) { (app.name) } }
                (parts::state(level, &state))
            }
            (open(app))
            p.quiet { (about) br; (usage(usages, &ids)) }
            @if let Some(member) = noted.min_by_key(|member| member.row.remedy.is_none()) { (member::notes(view, app, member)) }
        }
    }
}

/// The link to an app's own page, if it has one.
pub(super) fn open(app: &App<'_>) -> Markup {
    html! {
        @if let Some(url) = app.url() { a.button.open href=(url) target="_blank" rel="noreferrer" aria-label={ "Open " (app.name) } { "Open" } }
    }
}

/// What a safe cluster needs; none once it has all of it.
fn first_steps(view: &View<'_>) -> Option<Markup> {
    if !view.is_admin() || view.state.silence.is_some() {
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
        button.plain type="button" data-act="hide-steps" { "Hide this list" }
    };
    steps
        .iter()
        .any(|(is_done, ..)| !is_done)
        .then(|| parts::section("steps", "Make your cluster safe", list))
}

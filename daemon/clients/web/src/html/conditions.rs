//! Conditions: what is wrong, since when, and the next step.

use super::parts::{self, with_commands};
use crate::conditions::level;
use crate::place::link;
use crate::rows::lasting;
use crate::view::View;
use maud::{Markup, html};
use model::{Condition, ConditionKind as Kind, SubjectKind};

/// The most conditions in a list: a lost board may take hundreds of services with it.
const MAX_SHOWN: usize = 20;

/// The conditions that pass a filter, or empty markup. With `has_steps`, each gets a button that leads to its fix.
pub(super) fn section(
    view: &View<'_>,
    id: &str,
    has_steps: bool,
    is_shown: &dyn Fn(&Condition) -> bool,
) -> Markup {
    let all: Vec<&Condition> = view
        .state
        .conditions
        .iter()
        .filter(|condition| is_shown(condition))
        .collect();
    let title = if all.iter().any(|condition| condition.is_warning()) {
        "Needs attention"
    } else {
        "Hints"
    };
    let list = html! {
        ul.rows {
            @for condition in all.iter().take(MAX_SHOWN) { (entry(view, condition, has_steps)) }
            @if all.len() > MAX_SHOWN { li.row { p.quiet { "And " (all.len() - MAX_SHOWN) " more: see docker info." } } }
        }
    };
    html! { @if !all.is_empty() { (parts::section(id, title, list)) } }
}

fn entry(view: &View<'_>, condition: &Condition, has_steps: bool) -> Markup {
    html! {
        li.row.entry {
            div {
                h3 class={ "state " (level(condition).class()) } {
                    (name(condition))
                    @if let Some(since) = condition.since { span.quiet title={ "Since " (view.time(since)) } { " " (lasting(since, view.now)) } }
                }
                p {
                    (with_commands(&condition.message))
                    @if condition.blocks_scheduling { " · no new tasks" }
                }
                @if !condition.advice.is_empty() { p.quiet { "What to do: " (with_commands(&condition.advice)) } }
            }
            @if let Some((link, label)) = next_step(view, condition).filter(|_| has_steps) { a.button href=(link) { (label) } }
        }
    }
}

/// The subject of a condition as a title. Boards and services have the names that they have elsewhere on the page.
pub(super) fn name(condition: &Condition) -> String {
    let subject = &condition.subject;
    match subject.kind {
        SubjectKind::Board | SubjectKind::Service | SubjectKind::App => subject.name.clone(),
        SubjectKind::Volume if subject.name.starts_with('/') => format!("Folder {}", subject.name),
        SubjectKind::Volume => format!("Volume {}", subject.name),
        SubjectKind::Backups => "The backup".to_owned(),
        SubjectKind::Cluster => "The cluster".to_owned(),
    }
}

/// The place where a condition is mended, and the label of the button that leads there.
fn next_step(view: &View<'_>, condition: &Condition) -> Option<(String, &'static str)> {
    let subject = &condition.subject;
    let service = view
        .state
        .services
        .iter()
        .find(|service| service.id.as_str() == subject.id);
    let app = service.map(|service| service.spec.stack().unwrap_or(&service.spec.name));
    Some(match (condition.kind, subject.kind) {
        (Kind::ManagerLost, _) if view.is_admin() => (link(&["boards", "takeover"]), "Take over …"),
        (Kind::ReleaseAvailable | Kind::ReleaseFailed, _) if view.is_admin() => {
            (link(&["boards", "update"]), "Update …")
        }
        (Kind::Full, _) => (link(&["storage"]), "Free space"),
        (Kind::DiskMissing | Kind::DiskFailing | Kind::DiskFull | Kind::DiskConflict, _) => {
            (link(&["storage"]), "See the disks")
        }
        (Kind::AlertFailed, _) => (link(&["settings", "alerts"]), "See the alerts"),
        (
            Kind::CertificateFailed
            | Kind::CertificateExpiring
            | Kind::AuthorityExpiring
            | Kind::NoCertificate
            | Kind::FloatingAddress,
            _,
        ) => (link(&["settings", "addresses"]), "See the addresses"),
        (Kind::NoBackup, _) => (link(&["backups"]), "Set up backups"),
        (_, SubjectKind::Backups) => (link(&["backups"]), "See the backups"),
        (Kind::TasksFailing, _) => (link(&["apps", app?, "log", &subject.id]), "Read the log"),
        (_, SubjectKind::Service) => (link(&["apps", app?]), "See the app"),
        (_, SubjectKind::App) => (link(&["apps", &subject.name]), "See the app"),
        (_, SubjectKind::Volume) if !subject.name.starts_with('/') => {
            (link(&["storage", &subject.name]), "See the volume")
        }
        (_, SubjectKind::Board) if !subject.id.is_empty() && view.state.silence.is_none() => {
            (link(&["boards", &subject.id]), "See the board")
        }
        _ => return None,
    })
}

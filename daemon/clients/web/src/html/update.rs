//! Updating the boards' systems.

use super::parts::head;
use crate::update::{LATEST, Progress};
use crate::view::View;
use maud::{Html, html};
use model::{Condition, ConditionKind};
use workflows::update::Plan;

/// The place for administrators. `own`: the update that this board is performing, or has failed to hand over.
pub(crate) fn place(view: &View<'_>, own: Option<&Progress>) -> Html {
    let of_managers = Progress::of_operation(&view.state.operations, &view.state.nodes);
    let running = of_managers.as_ref().filter(|progress| progress.ended.is_none());
    let last = running.or(own).or(of_managers.as_ref());
    let mut conditions = view.state.conditions.iter();
    let release = conditions.find(|one| {
        matches!(
            one.kind,
            ConditionKind::ReleaseAvailable | ConditionKind::ReleaseFailed | ConditionKind::ReleaseBlocked
        )
    });
    let is_under_way = last.is_some_and(|last| last.ended.is_none());
    html! {
        (head("Update the boards", Some(("#/boards", "Boards")), html! {}))
        @if let Some(last) = last { (progress(last)) }
        @if !is_under_way {
            (latest(release))
            (form())
        }
    }
}

fn progress(progress: &Progress) -> Html {
    html! {
        @match &progress.ended {
            None => p { "To version " (progress.version) ", one board after the other. You can close this window." },
            Some(Ok(())) => p.note.well { "All boards run version " (progress.version) "." },
            Some(Err(why)) => p.note.bad { (why) },
        }
        ol.tasks {
            @for board in &progress.boards {
                li { b { (board.name) } span.quiet { (board.state) } }
            }
        }
        @if progress.ended.is_none() && !progress.note.is_empty() { p.quiet { (progress.note) } }
    }
}

fn latest(release: Option<&Condition>) -> Html {
    html! {
        form.fields #latest method="post" action="/update" {
            @if let Some(release) = release { p { (release.message) "." } }
            input type="hidden" name="url" value=(LATEST);
            button.first name="act" value="check" { @if release.is_some() { "Install it …" } @else { "Look for a new release" } }
            div data-result data-own {}
        }
    }
}

fn form() -> Html {
    html! {
        form.fields #update method="post" action="/update" {
            p { "A bundle is a system image for your boards, built by " code { "image/bundle" } "." }
            label { "Bundle file (.raucb)" input type="file" accept=".raucb" data-upload="/update/bundle"; }
            label { "Or the bundle's URL" input name="url" type="url" placeholder="https://…"; }
            button name="act" value="check" { "Check" }
            div data-result data-own {}
        }
    }
}

/// The effects of an update.
pub(crate) fn plan(plan: &Plan) -> Html {
    html! { div data-plan { (steps(plan)) } }
}

fn steps(plan: &Plan) -> Html {
    let skipped = html! { @for sentence in &plan.skipped { p.note { (sentence) } } };
    if plan.boards.is_empty() {
        let other = if plan.skipped.is_empty() { "" } else { "other " };
        return html! { (skipped) p { "All " (other) "boards run version " (plan.version) " already." } };
    }
    html! {
        h2 { "Version " (plan.version) ", one board after the other" }
        ol.tasks {
            @for (name, version) in &plan.boards {
                li { b { (name) } span.quiet { "currently " (version) } }
            }
        }
        @for warning in &plan.warnings { p.note { (warning) } }
        (skipped)
        p.quiet {
            "While a board restarts, its services run on other boards if possible. If a board fails, it \
             rolls back to its old system, and the other boards are left as they are."
        }
        input type="hidden" name="version" value=(plan.version);
        button.first name="act" value="start" { "Update" }
    }
}

//! Operations: their list, and one operation in detail.

use super::{head, notes, with_commands};
use crate::boards::Level;
use crate::operations::{can_be_cancelled, current, sorted, state};
use crate::rows::{ago, lasting};
use axum::http::Method;
use maud::{Markup, html};
use model::{AccessRole, Operation, Timestamp};

/// The section of the overview; nothing if the cluster has had no operation.
pub(super) fn section(all: &[Operation], now: Timestamp) -> Markup {
    let shown = current(all, now);
    html! {
        @if !all.is_empty() {
            section aria-labelledby="operations" {
                div.title {
                    h2 #operations { "Operations" }
                    @if shown.len() < all.len() {
                        button.plain type="button" data-open="/panel/operations/all" aria-label="Show all operations" { "Show all" }
                    }
                }
                @if shown.is_empty() {
                    p.none { "No moves, backups or restores in the last 24 hours." }
                } @else {
                    ul.rows { @for operation in shown { (row("operation", operation, now)) } }
                }
            }
        }
    }
}

/// `list`: tells the ids of the overview's rows from those in a panel.
fn row(list: &str, operation: &Operation, now: Timestamp) -> Markup {
    let (level, text) = state(operation);
    html! {
        li.row id={ (list) "-" (operation.id) } {
            div {
                h3 { button.name type="button" data-open={ "/panel/operations/" (operation.id) } { (operation.title) } }
                @if operation.is_automatic { p.quiet { "Started by the cluster" } }
            }
            p class={ "state " (level.class()) } { (text) }
            div { (progress(operation)) }
            p.quiet { (time(operation, now)) }
            (notes(Level::Bad, operation.status.error.as_slice()))
        }
    }
}

fn time(operation: &Operation, now: Timestamp) -> String {
    match operation.status.state.has_ended() {
        true => ago(operation.meta.updated_at, now),
        false => lasting(operation.meta.created_at, now),
    }
}

fn progress(operation: &Operation) -> Markup {
    let progress = operation
        .progress
        .as_ref()
        .filter(|_| !operation.status.state.has_ended());
    html! {
        @if let Some(progress) = progress {
            p.quiet {
                (progress.message)
                @if let Some(percent) = progress.percent() { " " (percent) "\u{a0}%" }
            }
            @if let Some(percent) = progress.percent() {
                meter aria-hidden="true" min="0" max="100" value=(percent) {}
            }
        }
    }
}

/// One operation with what its reader may do, or the list of `all`; none if the operation is gone.
pub(super) fn panel(all: &[Operation], role: AccessRole, id: &str, now: Timestamp) -> Option<Markup> {
    if id == "all" {
        return Some(history(all, now));
    }
    let operation = all.iter().find(|operation| operation.id.as_str() == id)?;
    let (level, text) = state(operation);
    let may_cancel = role >= server::roles::least(&Method::PUT, &crate::actions::cancel_path(id));
    Some(html! {
        (head(&operation.title, level, &text))
        (notes(Level::Bad, operation.status.error.as_slice()))
        @if !operation.status.state.has_ended() { div data-live { (progress(operation)) } }
        @for note in &operation.status.notes { p { (with_commands(note)) } }
        dl.facts {
            div { dt { "Started" } dd { (ago(operation.meta.created_at, now)) @if operation.is_automatic { ", by the cluster" } } }
            @if operation.status.state.has_ended() { div { dt { "Ended" } dd { (time(operation, now)) } } }
            div { dt { "ID" } dd { (operation.id) } }
        }
        @if may_cancel && can_be_cancelled(operation) {
            form.buttons method="post" action={ "/act/operations/" (operation.id) } {
                button.danger name="act" value="cancel" { "Cancel this operation" }
            }
        }
    })
}

fn history(all: &[Operation], now: Timestamp) -> Markup {
    html! {
        (head("Operations", Level::Quiet, ""))
        ul.rows { @for operation in sorted(all) { (row("listed", operation, now)) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operations::tests::operation;
    use model::{OperationState, Progress};

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    #[test]
    fn only_an_administrator_can_cancel_and_only_before_the_commit() {
        for (role, state, can) in [
            (AccessRole::Admin, OperationState::Running, true),
            (AccessRole::Deploy, OperationState::Running, false),
            (AccessRole::View, OperationState::Running, false),
            (AccessRole::Admin, OperationState::Finishing, false),
            (AccessRole::Admin, OperationState::Done, false),
        ] {
            let shown = panel(&[operation("o1", 0, state)], role, "o1", NOW)
                .unwrap()
                .into_string();
            assert_eq!(shown.contains("value=\"cancel\""), can, "{role} {state}");
        }
        assert!(panel(&[], AccessRole::Admin, "o1", NOW).is_none());
    }

    #[test]
    fn progress_and_errors_are_shown_as_text() {
        let mut running = operation("o1", 0, OperationState::Running);
        running.progress = Some(Progress {
            message: "<b>db".to_owned(),
            current: 1,
            total: 4,
        });
        let mut failed = operation("o2", 0, OperationState::Failed);
        failed.status.error = Some("<i>no room".to_owned());
        let shown = section(&[running, failed], NOW).into_string();
        for part in ["&lt;b&gt;db 25\u{a0}%", "value=\"25\"", "&lt;i&gt;no room"] {
            assert!(shown.contains(part), "{part} in {shown}");
        }
    }
}

//! The cluster's health in a few words.

use crate::boards::{Board, Level};
use crate::conditions::level;
use crate::rows::Row;
use maud::{Markup, html};
use model::Condition;
use std::collections::BTreeSet;

/// A link to what needs attention, or a note that everything is healthy. `is_silent`: the cluster is unreachable.
pub(super) fn summary(
    is_silent: bool,
    conditions: &[Condition],
    boards: &[Board],
    rows: &[&[Row]],
) -> Markup {
    if is_silent {
        return state(Level::Warm, &html! { "The cluster does not answer" });
    }
    let of_conditions = conditions.iter().map(|condition| {
        let name = super::conditions::name(condition);
        (level(condition), name, "#/apps".to_owned(), &condition.subject.id)
    });
    // Containers have no conditions, and a board may be shown as offline before the leader marks it as down.
    let of_boards = boards
        .iter()
        .map(|board| (board.level, board.name.clone(), "#/boards".to_owned(), &board.id));
    let rows = rows.iter().copied().flatten();
    let of_rows = rows.map(|row| (row.level, row.name.clone(), "#/apps".to_owned(), &row.id));
    let mut unwell: Vec<_> = of_conditions.chain(of_boards).chain(of_rows).collect();
    unwell.retain(|(level, ..)| matches!(level, Level::Warm | Level::Bad));
    let is_bad = unwell.iter().any(|(level, ..)| *level == Level::Bad);
    let mut seen = BTreeSet::new();
    unwell.retain(|(_, name, _, id)| {
        seen.insert(if id.is_empty() {
            name.clone()
        } else {
            (*id).clone()
        })
    });
    let Some((_, name, place, _)) = unwell.first() else {
        let count = boards.len();
        return state(
            Level::Well,
            &html! { (count) @if count == 1 { " board" } @else { " boards" } ", all healthy" },
        );
    };
    let level = if is_bad { Level::Bad } else { Level::Warm };
    let text = match unwell.len() - 1 {
        0 => format!("{name} needs attention"),
        more => format!("{name} and {more} more need attention"),
    };
    state(level, &html! { a href=(place) { (text) } })
}

fn state(level: Level, text: &Markup) -> Markup {
    html! { p class={ "state " (level.class()) } role="status" { (text) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_head_says_first_what_matters() {
        let board = |name: &str, level| Board {
            id: name.to_owned(),
            name: name.to_owned(),
            level,
            ..Board::default()
        };
        let row = |name: &str, level| Row {
            id: name.to_owned(),
            name: name.to_owned(),
            level,
            ..Row::default()
        };
        let (well, warm, bad) = (Level::Well, Level::Warm, Level::Bad);
        for (boards, services, containers, class, text) in [
            (
                vec![board("a", well)],
                vec![],
                vec![],
                "well",
                "1 board, all healthy",
            ),
            (
                vec![board("a", well), board("b", Level::Quiet)],
                vec![row("web", well)],
                vec![],
                "well",
                "2 boards, all healthy",
            ),
            (
                vec![board("a", well), board("b", warm)],
                vec![],
                vec![],
                "warm",
                "<a href=\"#/boards\">b needs attention</a>",
            ),
            (
                vec![board("a", well)],
                vec![row("web", warm)],
                vec![row("db", bad), row("box", warm)],
                "bad",
                "<a href=\"#/apps\">web and 2 more need attention</a>",
            ),
        ] {
            let shown = summary(false, &[], &boards, &[&services, &containers]).into_string();
            let expected = format!("<p class=\"state {class}\" role=\"status\">{text}</p>");
            assert_eq!(shown, expected);
        }
    }

    #[test]
    fn all_is_well_only_without_a_warning() {
        use model::{ConditionKind, Subject};
        let shown = |kinds: &[ConditionKind]| {
            let conditions = kinds
                .iter()
                .map(|kind| Condition::new(*kind, "").about(Subject::backups()));
            summary(false, &conditions.collect::<Vec<_>>(), &[Board::default()], &[]).into_string()
        };
        assert!(shown(&[ConditionKind::NoBackup]).contains("all healthy"));
        let failed = shown(&[ConditionKind::BackupFailed, ConditionKind::BackupOverdue]);
        assert!(
            failed.contains("\"#/apps\">The backup needs attention<"),
            "{failed}"
        );
    }

    #[test]
    fn a_cluster_that_does_not_answer_is_not_well() {
        let board = Board {
            level: Level::Well,
            ..Board::default()
        };
        let shown = summary(true, &[], &[board], &[]).into_string();
        assert!(shown.contains("state warm") && !shown.contains("well"), "{shown}");
    }
}

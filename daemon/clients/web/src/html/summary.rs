//! The cluster's health in a few words.

use crate::app::App;
use crate::boards::{Board, Level};
use crate::conditions::level;
use crate::rows::Row;
use crate::view::View;
use maud::{Html, html};
use model::{Condition, Notice};
use std::collections::BTreeSet;

/// The things that need attention in a few words, and the place that shows the first.
pub(super) struct Concern {
    pub level: Level,
    pub text: String,
    place: String,
}

/// A link to what needs attention, or a note that all boards are healthy. `is_silent`: the cluster is unreachable.
pub(super) fn summary(is_silent: bool, concern: Option<Concern>, boards: usize) -> Html {
    match concern {
        _ if is_silent => state(Level::Warm, &html! { "The cluster does not answer" }),
        Some(Concern { level, text, place }) => state(level, &html! { a href=(place) { (text) } }),
        None => state(
            Level::Well,
            &html! { (super::parts::count(boards, "board")) ", all healthy" },
        ),
    }
}

/// None if all is well.
pub(super) fn concern(view: &View<'_>, apps: &[App<'_>]) -> Option<Concern> {
    let rows: Vec<&Row> = apps
        .iter()
        .flat_map(|app| &app.members)
        .map(|member| &member.row)
        .collect();
    concern_of(
        &view.state.conditions,
        &super::boards::all(view.state),
        &rows,
        |name| view.say(name),
    )
}

fn concern_of(
    conditions: &[Condition],
    boards: &[Board],
    rows: &[&Row],
    say: impl Fn(&Notice) -> String,
) -> Option<Concern> {
    let of_conditions = conditions.iter().map(|condition| {
        let name = super::conditions::name(condition);
        (level(condition), name, "#/apps".to_owned(), &condition.subject.id)
    });
    // Containers have no conditions, and a board may be shown as offline before the leader marks it as down.
    let of_boards = boards.iter().map(|board| {
        (
            board.level,
            Notice::from(&board.name),
            "#/boards".to_owned(),
            &board.id,
        )
    });
    let of_rows = rows
        .iter()
        .map(|row| (row.level, Notice::member(&row.name), "#/apps".to_owned(), &row.id));
    let mut unwell: Vec<_> = of_conditions.chain(of_boards).chain(of_rows).collect();
    unwell.retain(|(level, ..)| matches!(level, Level::Warm | Level::Bad));
    let is_bad = unwell.iter().any(|(level, ..)| *level == Level::Bad);
    let mut seen = BTreeSet::new();
    unwell.retain(|(_, name, _, id)| {
        seen.insert(if id.is_empty() {
            name.text.clone()
        } else {
            (*id).clone()
        })
    });
    let (_, name, place, _) = unwell.first()?;
    let name = say(name);
    let level = if is_bad { Level::Bad } else { Level::Warm };
    let text = match unwell.len() - 1 {
        0 => format!("{name} needs attention"),
        more => format!("{name} and {more} more need attention"),
    };
    Some(Concern {
        level,
        text,
        place: place.clone(),
    })
}

fn state(level: Level, text: &Html) -> Html {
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
            let rows: Vec<&Row> = services.iter().chain(&containers).collect();
            let shown = summary(
                false,
                concern_of(&[], &boards, &rows, Notice::to_string),
                boards.len(),
            )
            .into_string();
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
            summary(
                false,
                concern_of(&conditions.collect::<Vec<_>>(), &[], &[], Notice::to_string),
                1,
            )
            .into_string()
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
        let shown = summary(true, None, 1).into_string();
        assert!(shown.contains("state warm") && !shown.contains("well"), "{shown}");
    }
}

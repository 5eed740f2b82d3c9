//! The cluster as one computer: the headline, the pooled memory, and the boards with their load and apps.

use super::parts::{self, count};
use super::{boards, icon, summary, usage};
use crate::app::App;
use crate::boards::{Board, load, share, size};
use crate::headline::{Facts, headline};
use crate::place::link;
use crate::view::View;
use crate::whereabouts::{Presence, Whereabouts};
use management::{AppStatus, BoardFigures, ClusterUsage};
use maud::{Html, html};

/// The most boards that are drawn.
pub(super) const MAX_BOARDS: usize = 12;
/// The icons that fit on a board, including the count of the other apps.
const MAX_ICONS: usize = 10;

pub(super) fn picture(
    view: &View<'_>,
    apps: &[App<'_>],
    statuses: &[AppStatus],
    used: &ClusterUsage,
) -> Html {
    let mut all = boards::all(view.state);
    if all.len() > MAX_BOARDS {
        all.sort_by_key(|board| !board.is_offline());
    }
    let placed: Vec<_> = apps
        .iter()
        .map(|app| Whereabouts::of(view.state, app, statuses))
        .collect();
    let offline = || all.iter().filter(|board| board.is_offline());
    let waiting = placed
        .iter()
        .filter(|one| offline().any(|board| one.on(board).is_some()));
    let facts = Facts {
        offline: offline().map(|board| board.name.as_str()).collect(),
        waiting: waiting.map(|one| view.title(one.app)).collect(),
        concern: summary::concern(view, apps).map(|concern| (concern.level, concern.text)),
        apps: placed
            .iter()
            .map(|one| Some((view.title(one.app), one.status?)))
            .collect(),
    };
    let sentence = headline(facts, view.now);
    html! {
        section #cluster aria-label="The cluster" {
            div.verdict {
                p #headline data-level=(sentence.level.class()) { strong { (sentence.lead) } " " (sentence.rest) }
                (pool(used))
            }
            ul.vine aria-label="Boards" {
                @for board in all.iter().take(MAX_BOARDS) { (machine(view, board, &placed, used)) }
            }
            @if all.len() > MAX_BOARDS { a.more-boards href="#/boards" { "And " (count(all.len() - MAX_BOARDS, "more board")) } }
            @for line in placed.iter().filter_map(|one| transit(view, one, &all)) { (line) }
        }
    }
}

/// The memory and cores of all boards that report them.
fn pool(used: &ClusterUsage) -> Html {
    let sum = |figure: fn(BoardFigures) -> u64| {
        used.boards
            .iter()
            .filter_map(|board| board.figures)
            .map(figure)
            .fold(0, u64::saturating_add)
    };
    let (memory, total) = (sum(|board| board.memory_used), sum(|board| board.memory_total));
    let cores = usage::cores(sum(|board| board.millicores_total));
    html! {
        @if let Some(percent) = share(memory, total) {
            a #pool href="#/boards/usage" {
                svg viewBox="0 0 40 40" aria-hidden="true" {
                    circle cx="20" cy="20" r="17" {}
                    circle cx="20" cy="20" r="17" pathLength="100" stroke-dasharray={ (percent) " 100" } {}
                }
                span { strong { (size(memory)) " of " (size(total)) } " memory in use · " (cores) }
            }
        }
    }
}

fn machine(view: &View<'_>, board: &Board, placed: &[Whereabouts<'_>], used: &ClusterUsage) -> Html {
    let mut here: Vec<(&str, Presence)> = placed
        .iter()
        .filter_map(|one| Some((one.app, one.on(board)?)))
        .collect();
    let shown = if here.len() > MAX_ICONS {
        MAX_ICONS - 1
    } else {
        here.len()
    };
    let others = here.split_off(shown).len();
    let reported = used.boards.iter().find(|one| one.id.as_str() == board.id);
    let figures = reported
        .and_then(|one| one.figures)
        .filter(|_| !board.is_offline());
    html! {
        li.machine.pc[board.is_pc].off[board.is_offline()] id={ "machine-" (board.id) } data-board=(board.name) data-level=(board.level.class()) {
            div.plate { a.name href=(link(&["boards", &board.id])) { (board.name) } (parts::state(board.level, board.state)) }
            div.drawing {
                div.seats {
                    @for (app, presence) in here {
                        @let label = format!("{}, {}", view.title(app), presence.word());
                        span class=(presence.word()) id={ "seat-" (board.id) "-" (app) } data-app=(app) role="img" aria-label=(label) title=(label) { (icon::app(view, app)) }
                    }
                    @if others > 0 { span.others { "+" (others) } }
                }
                @if let Some(figures) = figures {
                    dl.load {
                        @for gauge in load(figures) {
                            div data-load=(gauge.name) { dt { (gauge.name) } dd { span { (gauge.value) " %" } (boards::meter(&gauge)) } }
                        }
                    }
                }
            }
        }
    }
}

/// The progress of an app's move.
fn transit(view: &View<'_>, placed: &Whereabouts<'_>, all: &[Board]) -> Option<Html> {
    let (operation, to) = placed.transit?;
    let board = all.iter().find(|board| board.id == to)?;
    let part = view
        .state
        .operations
        .iter()
        .find(|one| Some(&one.id) == operation.current_part());
    let step = part.unwrap_or(operation);
    let percent = step.progress.as_ref().and_then(|progress| progress.percent());
    let (_, phase) = crate::operations::state(step);
    Some(html! {
        a.transit id={ "transit-" (placed.app) } href=(link(&["activity", "operation", operation.id.as_str()])) {
            (icon::app(view, placed.app))
            span {
                strong { (view.title(placed.app)) " is moving to " (board.name) } " · " (phase)
                @if let Some(percent) = percent { " " (percent) "\u{a0}%" meter aria-hidden="true" min="0" max="100" value=(percent) {} }
            }
        }
    })
}

//! The memory, processor and disk that boards and apps use, and the room that is left.

use super::parts::{count, fact, head, section};
use super::{boards, graph};
use crate::app::{Member, Object};
use crate::boards::{share, size};
use crate::place::link;
use crate::view::View;
use management::{ClusterUsage, UsageOfApp, UsageOfBoard, api};
use maud::{Html, html};
use model::usage_history::{Measure, Period, SeriesKind};
use workflows::usage::{largest_apps, room};

const BOARD_COLUMNS: [&str; 4] = ["Memory", "CPU", "Disk", "Room"];
const APP_COLUMNS: [&str; 4] = ["Memory", "Expected", "CPU", "Disk"];
const LEGEND: &str = "Expected is the memory that the cluster plans for an app. An app that keeps one core busy has 100 % CPU.";

/// The link and name of a board or app, and its figures.
type Row<'a> = (String, &'a str, [String; 4]);

/// The leader's figures; empty without an answer.
pub(super) fn current(view: &View<'_>) -> ClusterUsage {
    view.call(api::usage()).unwrap_or_default()
}

/// All boards and apps, as `bramble top` lists them.
pub(super) fn place(view: &View<'_>) -> Html {
    html! {
        (head("Usage", boards::ABOVE, html! {}))
        @match view.call(api::usage()) {
            Ok(usage) => (tables(view, &usage)),
            Err(note) => (note),
        }
    }
}

/// A processor's size.
pub(super) fn cores(millicores: u64) -> String {
    count(
        usize::try_from(millicores.div_ceil(1000)).unwrap_or_default(),
        "core",
    )
}

/// The cells of `bramble top`, with the CPU as a share of the whole board, as on its drawing.
fn board_cells(board: &UsageOfBoard) -> [String; 4] {
    let [memory, processor, disk, room] = workflows::usage::board_cells(board);
    let of_all = board.figures.and_then(|figures| {
        let percent = share(figures.millicores, figures.millicores_total)?;
        Some(format!("{percent} % of {}", cores(figures.millicores_total)))
    });
    [memory, of_all.unwrap_or(processor), disk, room]
}

/// The cells of `bramble top`, with a word for an empty size.
fn app_cells(app: &UsageOfApp) -> [String; 4] {
    workflows::usage::app_cells(app).map(|cell| if cell == size(0) { "none".to_owned() } else { cell })
}

fn tables(view: &View<'_>, usage: &ClusterUsage) -> Html {
    let boards = usage.boards.iter().map(|board| {
        (
            link(&["boards", board.id.as_str()]),
            board.name.as_str(),
            board_cells(board),
        )
    });
    let apps = largest_apps(usage).into_iter().map(|app| {
        (
            link(&["apps", app.name.as_str(), "usage"]),
            view.title(&app.name),
            app_cells(app),
        )
    });
    html! {
        p #room { (room(usage)) }
        (section("board-usage", "Boards", table(BOARD_COLUMNS, boards.collect())))
        @if !usage.apps.is_empty() { (section("app-usage", "Apps", table(APP_COLUMNS, apps.collect()))) }
        p.quiet { (LEGEND) }
    }
}

fn table(columns: [&str; 4], rows: Vec<Row<'_>>) -> Html {
    html! {
        div.card {
            table.usage {
                thead { tr { th scope="col" { "Name" } @for column in columns { th scope="col" { (column) } } } }
                tbody {
                    @for (to, name, cells) in rows {
                        tr { th scope="row" { a href=(to) { (name) } } @for cell in cells { td { (cell) } } }
                    }
                }
            }
        }
    }
}

/// An app's figures now and over a period.
pub(super) fn tab(view: &View<'_>, name: &str, period: Period) -> Html {
    let usage = current(view);
    html! {
        @if let Some(app) = usage.apps.iter().find(|app| app.name == name) {
            div.card #usage {
                dl.facts { @for (column, cell) in APP_COLUMNS.into_iter().zip(app_cells(app)) { (fact(column, &cell)) } }
                p.quiet { (LEGEND) }
            }
        }
        (graph::past(view, (SeriesKind::App, name), &["apps", name, "usage"], period))
    }
}

/// [`figures`] as a line, which may be empty.
pub(super) fn summary(usage: &ClusterUsage, members: &[Member<'_>]) -> String {
    figures(usage, members)
        .map(|(memory, processor)| format!("{memory} memory · {processor} CPU"))
        .unwrap_or_default()
}

/// The memory and processor time of these services and containers together, unless none is measured or their app sleeps.
pub(super) fn figures(usage: &ClusterUsage, members: &[Member<'_>]) -> Option<(String, String)> {
    let known = members.iter().filter_map(|member| {
        let app = usage
            .apps
            .iter()
            .find(|app| app.name == member.object.app() && !app.is_asleep)?;
        let found = app.services.iter().find(|used| match member.object {
            Object::Service(service) => used.id == service.id,
            Object::Container(container) => used.name == container.name(),
        });
        found.map(|used| (used.memory, used.millicores))
    });
    let sum = known.reduce(|sum, one| (sum.0.saturating_add(one.0), sum.1.saturating_add(one.1)));
    let (memory, millicores) = sum?;
    let processor = Measure::Processor.in_words(millicores).replace(' ', "\u{a0}");
    Some((size(memory), processor))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn cells_count_cores_and_have_no_empty_sizes() {
        let board = json!({ "Figures": { "Millicores": 100, "MillicoresTotal": 2000 } });
        assert_eq!(board_cells(&from_value(board).unwrap())[1], "5 % of 2 cores");
        assert_eq!(app_cells(&from_value(json!({ "Disk": 0 })).unwrap())[3], "none");
    }
}

//! The past usage of a board or app as graphs.

use super::parts::{section, tabs};
use crate::lookups::Query;
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::usage_history::{Measure, Period, Series, SeriesKind, UsageHistory};

/// The height of a graph, in the units of its `viewBox`.
const HEIGHT: u64 = 100;
/// An area ends below the graph, which hides its lower outline.
const FLOOR: u64 = HEIGHT + 5;
const NO_FIGURES: &str = "No figures yet. They are recorded every five minutes.";

/// The graphs of a period, below links to the other periods. `base`: the place's address without its period.
pub(super) fn past(view: &View<'_>, (kind, name): (SeriesKind, &str), base: &[&str], period: Period) -> Html {
    let [board, app] = [SeriesKind::Board, SeriesKind::App].map(|wanted| (kind == wanted).then_some(name));
    let content = html! {
        (periods(base, period))
        @match history(view, board, app, period) {
            Ok(history) => {
                @for warning in &history.warnings { p.note { (warning) } }
                @if history.series.is_empty() {
                    p.none { (NO_FIGURES) }
                } @else {
                    div.card.graphs { @for series in &history.series { (graph(series, period)) } }
                }
            }
            Err(note) => (note),
        }
    };
    section("past", "Past usage", content)
}

/// The figures of a board or an app; without either, those of all.
pub(super) fn history(
    view: &View<'_>,
    board: Option<&str>,
    app: Option<&str>,
    period: Period,
) -> Result<UsageHistory, Html> {
    view.get(Query::Slow(
        api::usage_history(Some(period.as_str()), board, app).uri,
    ))
}

/// Links to the periods below `base`.
pub(super) fn periods(base: &[&str], current: Period) -> Html {
    let all = Period::ALL.map(|period| (period.as_str(), length(period)));
    html! { div.chips { (tabs("Period", base, &all, current.as_str())) } }
}

/// One board's graphs, from the figures of all.
pub(super) fn of_board(history: &UsageHistory, name: &str, period: Period) -> Html {
    let own: Vec<&Series> = history
        .series
        .iter()
        .filter(|series| series.key.kind == SeriesKind::Board && series.key.name == name)
        .collect();
    html! {
        div.graphs {
            @for series in &own { (graph(series, period)) }
            @if own.is_empty() { p.quiet { (NO_FIGURES) } }
        }
    }
}

fn length(period: Period) -> &'static str {
    match period {
        Period::Day => "24 hours",
        Period::Week => "7 days",
        Period::Month => "30 days",
    }
}

fn graph(series: &Series, period: Period) -> Html {
    let measure = series.key.measure;
    // The least scale keeps the noise of an idle program flat.
    let (name, least_scale) = match measure {
        Measure::Memory => ("Memory", 10_000_000),
        Measure::Processor => ("CPU", 1000),
        Measure::Disk => ("Disk", 10_000_000),
        Measure::Temperature => ("Temperature", 100),
    };
    let (lowest, peak) = (
        series.values.iter().flatten().copied().min().unwrap_or(0),
        series.peak().unwrap_or(0),
    );
    // A board's percentages elsewhere are of all its cores, whose number the history lacks.
    let is_in_cores = measure == Measure::Processor && series.key.kind == SeriesKind::Board;
    let [low, high] = [lowest, peak].map(|value| {
        if is_in_cores {
            format!("{:.1}", value as f64 / 1000.0)
        } else {
            measure.in_words(value)
        }
    });
    html! {
        figure data-measure=(name) {
            figcaption { (name) span { @if low != high { (low) " to " } (high) @if is_in_cores { " cores" } } }
            svg viewBox={ "0 0 " (series.values.len()) " " (HEIGHT) } preserveAspectRatio="none" aria-hidden="true" {
                path d=(area(&series.values, peak.saturating_add(peak / 2).max(least_scale))) {}
            }
            p.axis aria-hidden="true" { span { (length(period)) " ago" } span { "now" } }
        }
    }
}

/// An SVG path with an area for each run of values. A step has a width, so that a value between two gaps is visible too. `scale` is the value at the top.
fn area(values: &[Option<u64>], scale: u64) -> String {
    let (mut path, mut start) = (String::new(), 0);
    for run in values.chunk_by(|one, next| one.is_some() == next.is_some()) {
        let heights: Vec<u64> = run
            .iter()
            .flatten()
            .map(|value| HEIGHT.saturating_sub(value.saturating_mul(HEIGHT) / scale))
            .collect();
        if !heights.is_empty() {
            path += &format!("M{start} {FLOOR}");
            path.extend(
                heights
                    .chunk_by(|one, next| one == next)
                    .map(|level| format!("V{}h{}", level[0], level.len())),
            );
            path += &format!("V{FLOOR}");
        }
        start += run.len();
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_not_drawn() {
        assert_eq!(
            area(&[Some(80), Some(80), Some(120), None, Some(100)], 200),
            "M0 105V60h2V40h1V105M4 105V50h1V105"
        );
        assert_eq!(area(&[None, None], 200), "");
    }
}

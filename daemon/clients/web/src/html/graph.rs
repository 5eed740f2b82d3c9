//! A day of a reading as a line.

use crate::history::{DAY, Day};
use maud::{Markup, html};

/// The highest value that is drawn: percent and degrees.
const MAX_VALUE: u8 = 100;

pub(super) fn day(day: &Day) -> Markup {
    let known = || day.values.iter().flatten();
    let (low, high) = (known().min(), known().max());
    let range = match low.zip(high) {
        Some((low, high)) if low == high => format!("{low} {}", day.unit),
        Some((low, high)) => format!("{low} to {high} {}", day.unit),
        None => return html! {},
    };
    // The newest value is at the right edge.
    let (width, first) = (DAY - 1, DAY.saturating_sub(day.values.len()));
    let lines = day.values.split(Option::is_none).scan(first, |start, values| {
        let from = *start;
        *start += values.len() + 1;
        Some((from, values))
    });
    let points = |(from, values): (usize, &[Option<u8>])| -> String {
        let values = values.iter().flatten().enumerate();
        let points = values.map(|(at, value)| format!("{},{} ", from + at, MAX_VALUE.saturating_sub(*value)));
        points.collect()
    };
    html! {
        figure {
            figcaption { (day.name) span { (range) } }
            svg viewBox={ "0 0 " (width) " " (MAX_VALUE) } preserveAspectRatio="none" aria-hidden="true" {
                @for line in lines.map(points).filter(|line| !line.is_empty()) {
                    polyline points=(line) {}
                }
            }
            p.axis aria-hidden="true" { span { "24 h ago" } span { "12 h" } span { "now" } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_not_drawn() {
        let values = vec![Some(40), Some(60), None, Some(50)];
        let day = |values| {
            day(&Day {
                name: "Memory",
                unit: "%",
                values,
            })
            .into_string()
        };
        let text = day(values);
        assert!(
            text.contains("40 to 60 %") && text.contains("viewBox=\"0 0 287 100\""),
            "{text}"
        );
        assert!(
            text.contains("points=\"284,60 285,40 \"") && text.contains("points=\"287,50 \""),
            "{text}"
        );
        assert_eq!(day(vec![None, None]), "");
    }
}

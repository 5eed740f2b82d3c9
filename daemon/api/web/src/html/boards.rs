//! The boards.

use crate::boards::{Board, Gauge};
use maud::{Markup, html};

pub(super) fn list(boards: &[Board]) -> Markup {
    html! {
        ul.boards {
            @for board in boards {
                li.board id={ "board-" (board.id) } {
                    div {
                        div.title {
                            h3 {
                                @if board.id.is_empty() { (board.name) }
                                @else { button.name type="button" data-open={ "/panel/nodes/" (board.id) } { (board.name) } }
                            }
                            span class={ "state " (board.level.class()) } { (board.state) }
                        }
                        p.quiet { (board.about.join(" · ")) }
                    }
                    @if !board.gauges.is_empty() {
                        dl.gauges { @for reading in &board.gauges { (gauge(reading)) } }
                    }
                }
            }
        }
    }
}

fn gauge(gauge: &Gauge) -> Markup {
    let value = gauge.value.round();
    html! {
        div {
            dt { (gauge.name) }
            dd {
                (value) " " (gauge.unit)
                meter aria-hidden="true" min="0" max=(gauge.most) low=(gauge.high) high=(gauge.too_high) optimum="0"
                    value=(value) {}
            }
        }
    }
}

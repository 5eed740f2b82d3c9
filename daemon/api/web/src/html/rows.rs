//! Services and containers.

use super::notes;
use crate::rows::{Port, Row};
use maud::{Markup, html};

/// `kind`: as in the Engine API's paths.
pub(super) fn list(kind: &str, rows: &[Row]) -> Markup {
    html! {
        ul.rows {
            @for row in rows {
                li.row id={ "row-" (row.id) } {
                    div {
                        h3 { button.name type="button" data-open={ "/panel/" (kind) "/" (row.id) } { (row.name) } }
                        p.quiet { (row.image) }
                    }
                    p class={ "state " (row.level.class()) } { (row.state) }
                    // In one line on a phone.
                    p.quiet { span { (row.place) } " " span { (row.since) } }
                    (ports(row))
                    (notes(row.level, &row.notes))
                }
            }
        }
    }
}

/// Links to routes and pages, and the other ports.
fn ports(row: &Row) -> Markup {
    let others: Vec<&str> = row
        .ports
        .iter()
        .filter(|port| port.url.is_none())
        .map(|port| port.text.as_str())
        .collect();
    html! {
        p.ports {
            @for (name, url) in &row.routes {
                a href=(url) target="_blank" rel="noreferrer" { (name) }
            }
            @for Port { url, text } in &row.ports {
                @if let Some(url) = url {
                    a href=(url) target="_blank" rel="noreferrer" aria-label={ "Open :" (text) " of " (row.name) } {
                        "Open :" (text)
                    }
                }
            }
            @if !others.is_empty() {
                span.quiet { @if others.len() == 1 { "Port " } @else { "Ports " } (others.join(", ")) }
            }
        }
    }
}

//! The boards that ask to join.

use super::forms::{Target, input};
use super::parts::{joined, section};
use crate::view::View;
use management::adoption::{Arrival, Proof, READING_THE_CODE};
use management::api;
use maud::{Html, html};

/// Nothing while no board asks.
pub(super) fn panel(view: &View<'_>) -> Html {
    let arrivals = view.call(api::arrivals()).unwrap_or_default();
    let adopters: Vec<&str> = arrivals.adopters.iter().map(String::as_str).collect();
    let title = if arrivals.boards.len() == 1 {
        "A board asks to join"
    } else {
        "Boards ask to join"
    };
    let cards = html! { ul.cards.arrivals { @for arrival in &arrivals.boards { (card(view, arrival)) } } };

    html! {
        @if !adopters.is_empty() {
            p.note #adopters {
                "This board is alone, and your network has another cluster, with " (joined(&adopters)) ". If that cluster is yours, \
                set nothing up here: open its page, and adopt " (view.state.own.name) " there."
            }
        }
        @if !arrivals.boards.is_empty() { (section("arrivals", title, cards)) }
    }
}

fn card(view: &View<'_>, arrival: &Arrival) -> Html {
    let about = match arrival.proof {
        Proof::Password => {
            "Its card was written with Raspberry Pi Imager, and has started a cluster of its own, which is unused."
        }
        Proof::Code => "It has no apps and no data. Its code shows that it is your board.",
    };
    html! {
        li.card id={ "arrival-" (arrival.id) } {
            h3 { (arrival.name) " " span.quiet { (arrival.address) } }
            p.quiet { (about) }
            @if view.is_admin() { (form(view, arrival)) } @else { p.quiet { "An administrator can adopt it." } }
        }
    }
}

fn form(view: &View<'_>, arrival: &Arrival) -> Html {
    let target = Target("/act/boards", &[("arrival", &arrival.id)]);
    let members: Vec<&str> = view
        .state
        .nodes
        .iter()
        .map(|node| node.description.hostname.as_str())
        .collect();
    let name = arrival.proposed_name(&members);

    let secret = match arrival.proof {
        Proof::Password => {
            input("The password that you typed into Imager for this card", "secret").kind("password")
        }
        Proof::Code => input("Its code", "secret").hint(READING_THE_CODE),
    };
    let fields =
        html! { (secret.required()) (input("Its name in the cluster", "name").value(&name).required()) };

    html! {
        @if arrival.proof == Proof::Code {
            (target.buttons(&format!("code-{}", arrival.id), &[("blink-code", "Flash its code")]))
        }
        (target.fields(&format!("adopt-{}", arrival.id), fields, ("adopt", "Adopt")))
    }
}

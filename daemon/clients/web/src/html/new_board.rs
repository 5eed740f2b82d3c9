//! Adding a board: the steps, and the settings for its card.

use super::boards::ABOVE;
use super::forms::{Target, input};
use super::parts::{count, fold, head};
use crate::view::View;
use management::adoption::{next_board_name, next_in_series};
use maud::{Html, html};

const TO: &str = "/act/boards";

pub(super) fn place(view: &View<'_>) -> Html {
    let cluster = view.state.own.cluster.as_deref().unwrap_or("home");
    let nodes = view.state.nodes.iter();
    let names: Vec<&str> = nodes.map(|node| node.description.hostname.as_str()).collect();
    html! {
        (head("Add a board", ABOVE, html! {}))
        ol.card.numbered {
            li { p { "Write Bramble's image to a card with Raspberry Pi Imager. A board with a network cable needs no customisation." } }
            li { p { "Put the card into the board, connect it to the same network, and then to the power." } }
            li { p { "After a few minutes, the board appears here. Adopt it." } }
        }
        (super::arrivals::panel(view))
        p role="status" { "The cluster has " (count(view.state.nodes.len(), "board")) " now." }
        @if view.is_admin() {
            (fold("by-file", "With a file on its card instead …", by_file(view, &next_board_name(&names))))
            (fold("flash", "With hardware/flash instead …", flash(cluster, next_in_series(&names))))
        }
    }
}

/// For a board whose announcement can't reach the cluster, or whose light can't be seen.
fn by_file(view: &View<'_>, name: &str) -> Html {
    html! {
        p { "Download the board's settings. Keep that file secret: it gives full access to the cluster." }
        (settings(view, name))
        p {
            "Copy " code { "bramble.toml" } " to the card's drive BRAMBLE, in place of the file there. If the computer offers to \
            format the card, decline. Then delete the download, and start the board. It joins by itself."
        }
    }
}

fn settings(view: &View<'_>, name: &str) -> Html {
    let wifi = html! {
        (input("Network", "ssid"))
        (input("Its password", "passphrase").kind("password"))
        (input("Country", "country").example("DE"))
    };
    let fields = html! {
        (input("Name", "hostname").value(name).required())
        (input("Public SSH key", "ssh-keys").hint("Only if you want to log in to this board").example("ssh-ed25519 AAAA…"))
        (fold("wifi", "Wi-Fi …", html! { div.fields { (wifi) } }))
    };
    Target(TO, &[("zone", view.zone)]).fields("card", fields, ("card", "Download bramble.toml"))
}

fn flash(cluster: &str, (stem, number): (&str, usize)) -> Html {
    html! {
        p { "Put the join key beside Bramble's image, and your own image and card in place of IMAGE and /dev/sdX." }
        (Target(TO, &[]).buttons("join-key", &[("join-key", "Download the join key")]))
        pre.text {
            "sudo hardware/flash IMAGE /dev/sdX --unmount --cluster " (cluster) " --hostname " (stem) "-%n --number " (number)
            " --join-key-file " (cluster) ".key"
        }
    }
}

//! Adding a board: the steps, and the settings for its card.

use super::boards::ABOVE;
use super::forms::{Target, input};
use super::parts::{count, fold, head};
use crate::view::View;
use maud::{Markup, html};

const TO: &str = "/act/boards";

pub(super) fn place(view: &View<'_>) -> Markup {
    let cluster = view.state.own.cluster.as_deref().unwrap_or("home");
    let number = next_number(view);
    html! {
        (head("Add a board", ABOVE, html! {}))
        ol.card.numbered {
            li { p { "Write Bramble's image to a card, for example with Raspberry Pi Imager. Skip Imager's customisation." } }
            li {
                p { "Download the board's settings. Keep that file secret: it gives full access to the cluster." }
                @if view.is_admin() { (settings(view, cluster, number)) } @else { p.quiet { "An administrator can download it here." } }
            }
            li {
                p {
                    "Insert the card into your computer again, and copy " code { "bramble.toml" } " to the drive BRAMBLE, in place of the \
                    file there. If the computer offers to format the card, decline. Then delete the download."
                }
            }
            li { p { "Put the card into the board, and connect it to the same network. It joins by itself within a few minutes." } }
        }
        p role="status" { "The cluster has " (count(view.state.nodes.len(), "board")) " now." }
        @if view.is_admin() { (fold("flash", "With hardware/flash instead …", flash(cluster, number))) }
    }
}

/// The number after the highest one in a board's name.
fn next_number(view: &View<'_>) -> usize {
    let names = view.state.nodes.iter().map(|node| &node.description.hostname);
    let numbers = names.filter_map(|name| name.rsplit('-').next()?.parse::<usize>().ok());
    numbers.fold(view.state.nodes.len(), usize::max).saturating_add(1)
}

fn settings(view: &View<'_>, cluster: &str, number: usize) -> Markup {
    let name = format!("{}-{number}", cluster.replace(['_', '.'], "-"));
    let wifi = html! {
        (input("Network", "ssid"))
        (input("Its password", "passphrase").kind("password"))
        (input("Country", "country").example("DE"))
    };
    let fields = html! {
        (input("Name", "hostname").value(&name).required())
        (input("Public SSH key", "ssh-keys").hint("Only if you want to log in to this board").example("ssh-ed25519 AAAA…"))
        (fold("wifi", "Wi-Fi …", html! { div.fields { (wifi) } }))
    };
    Target(TO, &[("zone", view.zone)]).fields("card", fields, ("card", "Download bramble.toml"))
}

fn flash(cluster: &str, number: usize) -> Markup {
    html! {
        p { "Put the join key beside Bramble's image, and your own image and card in place of IMAGE and /dev/sdX." }
        (Target(TO, &[]).buttons("join-key", &[("join-key", "Download the join key")]))
        pre.text {
            "sudo hardware/flash IMAGE /dev/sdX --unmount --cluster " (cluster) " --hostname " (cluster) "-%n --number " (number)
            " --join-key-file " (cluster) ".key"
        }
    }
}

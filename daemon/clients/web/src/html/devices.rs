//! The devices of the VPN, and the password for apps with a sign-in. For administrators.

use super::forms::{Target, check_box, input};
use super::parts::section;
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::password::MIN_LENGTH;
use model::remote::{RemoteStatus, VpnDevice};
use workflows::device::{Added, DNS_WARNING, notes};

pub(super) const TO: &str = "/act/devices";

pub(super) fn tab(view: &View<'_>) -> Html {
    let status = match view.call(api::devices()) {
        Ok(status) => status,
        Err(note) => return note,
    };
    let hint = format!(
        "At least {MIN_LENGTH} characters, and not this page's password. A new one signs everybody out."
    );
    let password = input("Password for apps", "password")
        .kind("password")
        .hint(&hint)
        .required();
    html! {
        (section("devices", "Devices", list(view, &status)))
        (section("add-device", "Add a device", html! { div.card { (form(&status)) } }))
        (section("apps-password", "Apps that ask for a sign-in", html! {
            div.card { (Target(TO, &[]).line("apps-password-form", &password, ("password", "Set"))) }
        }))
        (section("tokens", "Tokens for phone apps", super::tokens::list_and_form(view)))
    }
}

fn list(view: &View<'_>, status: &RemoteStatus) -> Html {
    html! {
        @if status.devices.is_empty() {
            p.none { "None yet. A device reaches your apps from anywhere with the WireGuard app, and they stay closed to everybody else." }
        } @else {
            ul.rows { @for device in &status.devices { (row(view, device)) } }
            p.quiet { (notes(status).join(" ")) }
        }
    }
}

fn row(view: &View<'_>, device: &VpnDevice) -> Html {
    let id = format!("revoke-{}", device.address.to_bits());
    html! {
        li.row {
            div {
                h3 { (device.name) }
                p.quiet {
                    @if device.lan.is_some() { "apps and the whole LAN" } @else { "only apps" } " · "
                    @match device.last_contact { Some(time) => { "last contact " (view.time(time)) }, None => "no contact yet" }
                }
            }
            (Target(TO, &[("name", &device.name)]).confirm(&id, "The device loses its access at once.", ("revoke", "Revoke")))
        }
    }
}

fn form(status: &RemoteStatus) -> Html {
    if status.floating_address.is_none() {
        return html! { p { "Devices connect to the floating address. " a href="#/settings/addresses" { "Set one first." } } };
    }
    let public_name = input("Your home's name on the internet", "public-name")
        .value(status.public_name.as_deref().unwrap_or_default())
        .example("myhome.duckdns.org")
        .hint("If it is in the domain of your certificates, the cluster keeps its address current.");
    let fields = html! {
        (input("Name of the device", "name").example("Ann's phone").required())
        (public_name.required())
        (check_box("It may reach the whole LAN, not only the apps", "lan", false))
        p.quiet { (DNS_WARNING) }
        (check_box("Keep the device's own DNS instead: its internet stays, but .internal names don't work", "no-dns", false))
    };
    Target(TO, &[]).fields("device-form", fields, ("add", "Add a device"))
}

/// The QR code and the file of a new device.
pub(crate) fn added(name: &str, added: &Added) -> Html {
    let rows = added.qr_code();
    let dark = rows.iter().enumerate().flat_map(|(y, row)| {
        row.iter()
            .enumerate()
            .filter(|(_, dark)| **dark)
            .map(move |(x, _)| (x, y))
    });
    let path: Vec<String> = dark.map(|(x, y)| format!("M{x} {y}h1v1h-1z")).collect();
    let file = format!(
        "data:application/octet-stream,{}",
        model::percent_encoded(added.file.reveal())
    );
    html! {
        div data-done {
            p { "On " (name) ", scan this code with the WireGuard app. It has the device's private key, and is shown only now." }
            svg.qr viewBox={ "0 0 " (rows.len()) " " (rows.len()) } role="img" aria-label="QR code" shape-rendering="crispEdges" {
                rect width="100%" height="100%" fill="#fff" {}
                path d=(path.concat()) fill="#000" {}
            }
            // WireGuard names the tunnel after the file, and takes only short names.
            p { "On a computer, " a href=(file) download="home.conf" { "download the file" } " instead." }
            p { (added.dns_note()) }
        }
    }
}

//! The boards' settings: of all boards, or of one.

use super::forms::{Target, check_box, input, select};
use super::parts::{fold, head, section};
use crate::place::link;
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::Node;
use model::board_settings::{BoardListing, SettingName, SettingRow, SettingsListing};

const TO: &str = "/act/boards";
const TRIAL: &str = "These can cut a board off, so the boards restart and try a change one at a time. A board that does not come back \
    takes the change back by itself, and no other board gets it.";

fn title(name: SettingName) -> &'static str {
    match name {
        SettingName::SshKey => "SSH key",
        SettingName::RevokedKey => "Revoked SSH key",
        SettingName::TimeServers => "Time servers",
        SettingName::Wifi => "Wi-Fi",
        SettingName::Address => "Address",
        SettingName::Overlays => "Overlays",
        SettingName::Modules => "Kernel modules",
        SettingName::UsbQuirks => "USB quirks",
        SettingName::SerialConsole => "Serial console",
        SettingName::Other => "Another setting",
    }
}

/// The place for one board, or for all.
pub(super) fn place(view: &View<'_>, node: Option<&Node>) -> Html {
    let back = node.map(|node| {
        (
            link(&["boards", node.id.as_str()]),
            node.description.hostname.as_str(),
        )
    });
    let above = back.as_ref().map(|(link, name)| (link.as_str(), *name));
    let heading = match node {
        Some(node) => format!("Settings of {}", node.description.hostname),
        None => "Settings of all boards".to_owned(),
    };

    html! {
        (head(&heading, above.or(super::boards::ABOVE), html! {}))
        @match view.call(api::board_settings()) {
            Ok(listing) => (content(view, &listing, node)),
            Err(note) => (note),
        }
    }
}

fn content(view: &View<'_>, listing: &SettingsListing, node: Option<&Node>) -> Html {
    let is_shown = |board: &&BoardListing| node.is_none_or(|node| node.id == board.node);
    let boards = Vec::from_iter(listing.boards.iter().filter(is_shown));
    let stored = match node {
        Some(_) => boards.first().map_or(&[][..], |board| &board.exceptions),
        None => &listing.all,
    };
    let forms = Forms {
        node: node.map_or("", |node| node.id.as_str()),
        stored,
    };

    html! {
        @if view.is_admin() && boards.iter().any(|board| board.takes_settings) {
            (section("ssh-keys", "SSH keys", forms.keys(&boards)))
            (section("time", "Time", forms.list(SettingName::TimeServers, "pool.ntp.org", "Names or addresses, one on each line.")))
            (section("tried", "Network and hardware", forms.tried(&boards)))
        }
        (section("in-effect", "In effect", html! {
            @for board in &boards { (in_effect(board)) }
            p.quiet { "A setting holds until it is edited on a board's card. The card then holds until you set it here again." }
        }))
    }
}

fn in_effect(board: &BoardListing) -> Html {
    html! {
        div.card id={ "settings-" (board.node) } {
            h3 { a href=(link(&["boards", board.node.as_str(), "settings"])) { (board.name) } }
            @for note in &board.notes { p.note { (board.name) " " (note) "." } }
            @if board.takes_settings && board.in_effect.is_empty() { p.quiet { "It has none of these settings." } }
            @if !board.in_effect.is_empty() {
                dl.facts {
                    @for row in &board.in_effect {
                        div { dt { (title(row.name)) } dd { (row.value) " " span.quiet { "(" (row.source) ")" } } }
                    }
                }
            }
        }
    }
}

/// The forms for one board, or for all.
struct Forms<'a> {
    /// Empty for all boards.
    node: &'a str,
    stored: &'a [SettingRow],
}

impl Forms<'_> {
    fn value(&self, name: SettingName) -> Option<&str> {
        let row = self.stored.iter().find(|row| row.name == name);
        row.map(|row| row.value.as_str())
    }

    fn keys(&self, boards: &[&BoardListing]) -> Html {
        let rows = boards
            .iter()
            .flat_map(|board| &board.in_effect)
            .chain(self.stored);
        let labels = rows
            .filter(|row| row.name == SettingName::SshKey)
            .map(|row| row.value.as_str());
        let mut keys =
            Vec::from_iter(labels.map(|label| label.split_once(' ').unwrap_or((label, "Without a name"))));
        keys.sort_unstable();
        keys.dedup_by_key(|(fingerprint, _)| *fingerprint);
        // A board that is off still reports a key that is revoked.
        keys.retain(|(fingerprint, _)| {
            let mut revoked = self
                .stored
                .iter()
                .filter(|row| row.name == SettingName::RevokedKey);
            !revoked.any(|row| row.value == *fingerprint)
        });

        let key = input("Public key", "value")
            .kind("lines")
            .example("ssh-ed25519 AAAA… ann@laptop");
        let key = key
            .hint("The content of a file such as id_ed25519.pub. The key logs in as root.")
            .required();
        html! {
            @if keys.is_empty() { p.none { "None, so SSH is off." } } @else {
                ul.rows {
                    @for (fingerprint, comment) in keys {
                        @let id = format!("revoke-{}", fingerprint.replace(|c: char| !c.is_ascii_alphanumeric(), ""));
                        li.row {
                            div { h3 { (comment) } p.quiet { (fingerprint) } }
                            (Target(TO, &[("node", self.node), ("value", fingerprint)]).confirm(
                                &id,
                                "The key can't log in any more, even if it is on a card. A board that is off learns that when it is back.",
                                ("settings-revoke-key", "Revoke"),
                            ))
                        }
                    }
                }
            }
            (fold("add-key", "Add a key …", Target(TO, &[("node", self.node)]).fields("add-key-form", html! { (key) }, ("settings-add-key", "Add the key"))))
        }
    }

    fn tried(&self, boards: &[&BoardListing]) -> Html {
        let console = self.value(SettingName::SerialConsole).unwrap_or("on");
        let states = [("on", "On"), ("off", "Off: a HAT can use the port")];
        html! {
            p.quiet { (TRIAL) }
            (self.setting(SettingName::Wifi, wifi()))
            @if !self.node.is_empty() { (self.setting(SettingName::Address, address())) }
            (self.list(SettingName::Overlays, "rpi-poe\ndtparam=i2c_arm=on", "Overlays, and other harmless lines of config.txt, one on each line."))
            (self.list(SettingName::Modules, "w1-therm", "They are loaded at each start. One on each line."))
            (self.list(SettingName::UsbQuirks, "152d:0578:u", "For USB disks that hang: VENDOR:PRODUCT:FLAGS, one on each line."))
            (self.setting(SettingName::SerialConsole, select("Console on the serial port", "value", &states, console)))
            @if boards.iter().any(|board| board.has_failed) {
                (Target(TO, &[("node", self.node)]).buttons("apply", &[("settings-apply", "Try the settings again")]))
            }
        }
    }

    fn list(&self, name: SettingName, example: &str, hint: &str) -> Html {
        let value = self
            .value(name)
            .filter(|value| *value != "none")
            .unwrap_or_default();
        let lines = value.replace(' ', "\n");
        let field = input(title(name), "value")
            .kind("lines")
            .value(&lines)
            .example(example)
            .hint(hint);
        self.setting(name, html! { (field) })
    }

    /// A setting's form, folded below its value.
    fn setting(&self, name: SettingName, fields: Html) -> Html {
        let (absent, unset) = match self.node.is_empty() {
            true if name == SettingName::Wifi => ("as on the cards", "Leave it to the cards"),
            true => ("not set", "Remove the setting"),
            false => ("as for all boards", "Follow the settings of all boards"),
        };
        let summary = format!("{}: {} …", title(name), self.value(name).unwrap_or(absent));
        let save = if name == SettingName::TimeServers {
            "Save"
        } else {
            "Restart and try"
        };

        let hidden = [("node", self.node), ("setting", name.as_str())];
        let target = Target(TO, &hidden);
        let forms = html! {
            (target.fields(&format!("set-{name}-form"), fields, ("settings-set", save)))
            @if self.value(name).is_some() { (target.buttons(&format!("unset-{name}"), &[("settings-unset", unset)])) }
        };
        fold(&format!("set-{name}"), &summary, forms)
    }
}

fn wifi() -> Html {
    html! {
        (input("Network", "ssid"))
        (input("Its password", "passphrase").kind("password").hint("Leave it empty for an open network."))
        (input("Country", "country").example("DE").hint("Two letters. Leave it empty to keep the card's."))
        (check_box("The network hides its name", "hidden", false))
        (check_box("Switch Wi-Fi off instead", "off", false))
    }
}

fn address() -> Html {
    html! {
        (input("Address", "value").example("192.168.1.10/24").hint("Outside the range of your router's DHCP. Leave it empty for DHCP."))
        (input("Router", "gateway").example("192.168.1.1"))
        (input("Name servers", "dns").hint("Leave it empty for the router."))
        (input("Interface", "interface").example("wlan0").hint("Leave it empty for the cable."))
    }
}

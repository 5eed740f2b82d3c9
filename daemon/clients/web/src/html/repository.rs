//! Choosing the place for backups, and their key.

use super::backups::{ABOVE, TO};
use super::forms::{Target, check_box, input, select};
use super::parts::{fold, head, section};
use super::storage;
use crate::actions::backups::USUAL_TIME;
use crate::lookups::Query;
use crate::view::View;
use maud::{Markup, html};
use model::DiskState;
use serde_json::Value;

/// A form for each kind of place. `is_first`: the cluster has no schedule to keep.
pub(super) fn choices(view: &View<'_>, is_first: bool) -> Markup {
    let form = |kind: &str, summary: &str, fields: Markup| {
        let fields = html! {
            (fields)
            (input("Key", "key").kind("password").hint("Only if this place already has backups"))
            (check_box(&format!("Back up every night at {USUAL_TIME}"), "nightly", is_first))
        };
        let button = if kind == "sftp" {
            ("introduce", "Connect")
        } else {
            ("set-up", "Set up backups")
        };
        fold(
            kind,
            summary,
            Target(TO, &[("kind", kind), ("zone", view.zone)]).fields(
                &format!("{kind}-form"),
                fields,
                button,
            ),
        )
    };
    let disks = storage::data_disks(view).unwrap_or_default();
    let usable = disks.iter().filter(|disk| disk.state == DiskState::InUse);
    let disks: Vec<(String, String)> = usable
        .filter_map(|disk| {
            Some((
                format!("{}:{}/backups", disk.board, disk.path.as_ref()?),
                format!("{} on {}", disk.summary(), disk.board),
            ))
        })
        .collect();
    let disks: Vec<(&str, &str)> = disks
        .iter()
        .map(|(place, text)| (place.as_str(), text.as_str()))
        .collect();
    let boards: Vec<(&str, &str)> = view
        .state
        .nodes
        .iter()
        .map(|node| node.description.hostname.as_str())
        .map(|name| (name, name))
        .collect();
    let place = |label, example| input(label, "place").example(example).required();
    let all = html! {
        @if disks.is_empty() {
            (fold("no-disk", "On a disk of a board", html! { p { "Plug a disk into a board, and take it into use in " a href="#/storage" { "Storage" } "." } }))
        } @else {
            (form("disk", "On a disk of a board", select("Disk", "place", &disks, "")))
        }
        (form("sftp", "On a NAS or server, by SSH", html! { (place("User, server and folder", "me@nas:/home/backups")) }))
        (form("s3", "In an S3 bucket", html! {
            (place("URL of the bucket, with a folder", "https://s3.eu-central-1.amazonaws.com/BUCKET/home"))
            (input("Access key", "id").required())
            (input("Secret key", "secret").kind("password").required())
        }))
        (form("rest", "On a restic REST server", html! { (place("URL", "http://nas:8000/")) }))
        (form("folder", "In a folder of a board", html! { (select("Board", "board", &boards, "")) (place("Folder", "/mnt/usb/backups")) }))
    };
    section("choices", "Where should they go?", all)
}

/// The second step for an SFTP server: the user checks its key, and lets the cluster in.
pub(crate) fn introduction(access: &Value, fingerprint: &str) -> Markup {
    html! {
        div data-plan {
            p { "Check that this is the server's host key: " code { (fingerprint) } }
            p { "Then add this line to " code { ".ssh/authorized_keys" } " of the user on the server:" }
            pre.text { (access["PublicKey"].as_str().unwrap_or_default()) }
            input type="hidden" name="access" value=(access.to_string());
            button.first name="act" value="set-up" { "Set up backups" }
        }
    }
}

pub(super) fn key(view: &View<'_>) -> Markup {
    html! {
        (head("The key of your backups", ABOVE, html! {}))
        div.card {
            p { "Write this key down, and keep it away from the boards. If all boards are lost, the backups cannot be read without it." }
            @match view.get::<String>(Query::BackupKey) {
                Ok(key) => { pre.text #key { (key) } }
                Err(note) => (note),
            }
            a.button.first href="#/backups" { "I have written it down" }
        }
    }
}

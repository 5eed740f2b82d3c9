//! Choosing the place for backups, and their key.

use super::backups::{ABOVE, TO, settings};
use super::forms::{Target, check_box, input, select};
use super::parts::{fact, fold, head, section};
use super::storage;
use crate::lookups::Query;
use crate::view::View;
use maud::{Html, html};
use model::settings::backup::SCHEDULE;
use model::{BackupPlace, DiskState, Snapshot, Timestamp};
use serde_json::Value;
use workflows::backup::disaster_recovery;
use workflows::backup::schedule::USUAL_TIME;
use workflows::backup::sheet::Sheet;

/// A form for each kind of place.
pub(super) fn choices(view: &View<'_>, which: BackupPlace) -> Html {
    let secrets = match view.secrets() {
        Ok(secrets) => secrets,
        Err(note) => return note,
    };
    let has_schedule = settings(&secrets).is_some_and(|labels| SCHEDULE.is_set(labels));
    let form = |kind: &str, summary: &str, fields: Html| {
        let fields = html! {
            (fields)
            (input("Key", "key").kind("password").hint("Only if this place already has backups"))
            @if which.is_first() && !has_schedule { (check_box(&format!("Back up every night at {USUAL_TIME}"), "nightly", true)) }
        };
        let button = if kind == "sftp" {
            ("introduce", "Connect")
        } else {
            ("set-up", "Set up backups")
        };
        fold(
            kind,
            summary,
            Target(
                TO,
                &[
                    ("kind", kind),
                    ("zone", view.zone),
                    ("secret-name", which.secret()),
                ],
            )
            .fields(&format!("{kind}-form"), fields, button),
        )
    };
    let listed = storage::data_disks(view);
    let usable = listed
        .iter()
        .flatten()
        .filter(|disk| matches!(disk.state, DiskState::InUse | DiskState::OtherCluster));
    let disks: Vec<(String, String)> = usable
        .filter_map(|disk| {
            // The board gives another cluster's disk its folder when it adopts the disk.
            let path = disk
                .path
                .clone()
                .unwrap_or(format!("/disks/{}", disk.name.as_ref()?));
            let remark = match disk.state {
                DiskState::OtherCluster => ", of another cluster",
                _ if disk.volumes.is_empty() => "",
                _ => ", beside volumes that it would take with it",
            };
            Some((
                format!("{}:{path}/backups", disk.board),
                format!("{} on {}{remark}", disk.summary(), disk.board),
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
    let shares = super::shares::all(view).unwrap_or_default();
    let shares = Vec::from_iter(
        shares
            .iter()
            .map(|share| (share.name.as_str(), share.name.as_str())),
    );
    let place = |label, example| input(label, "place").example(example).required();
    let all = html! {
        @if let Err(note) = &listed {
            (note)
        } @else if disks.is_empty() {
            (fold("no-disk", "On a disk of a board", html! { p { "Plug a disk into a board, and take it into use in " a href="#/storage" { "Storage" } "." } }))
        } @else {
            (form("disk", "On a disk of a board", select("Disk", "place", &disks, "")))
        }
        @if shares.is_empty() {
            (fold("no-share", "On a share of a NAS", html! { p { "First add the share in " a href="#/storage" { "Storage" } "." } }))
        } @else {
            (form("share", "On a share of a NAS", html! {
                (select("Share", "share", &shares, ""))
                (input("Folder", "place").value("backups").hint("An empty or new folder of the share, or the one with your backups"))
            }))
        }
        (form("sftp", "On a NAS or server, by SSH", html! { (place("User, server and folder", "me@nas:/home/backups")) }))
        (form("s3", "In an S3 bucket", html! {
            (place("URL of the bucket, with a folder", "https://s3.eu-central-1.amazonaws.com/BUCKET/home"))
            (input("Access key", "id").required())
            (input("Secret key", "secret").kind("password").required())
        }))
        (form("rest", "On a restic REST server", html! { (place("URL", "http://nas:8000/")) (input("User, if it asks for one", "user")) (input("Password", "password").kind("password")) }))
        (form("folder", "In a folder of a board", html! { (select("Board", "board", &boards, "")) (place("Folder", "/mnt/usb/backups")) }))
    };
    section("choices", "Where should they go?", all)
}

/// The second step for an SFTP server: the user checks its key, and lets the cluster in.
pub(crate) fn introduction(access: &Value, fingerprint: &str) -> Html {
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

/// The fields that offer the saved states of another cluster. `all`: the repository's snapshots, the oldest first.
pub(super) fn offer(all: &[Snapshot], time: &dyn Fn(Timestamp) -> String) -> Html {
    let states = disaster_recovery::states(all).into_iter().map(|state| {
        (
            &state.id,
            format!(
                "{}, {}",
                time(state.timestamp()),
                disaster_recovery::describe(state)
            ),
        )
    });
    let states: Vec<(&String, String)> = states.collect();
    let states: Vec<(&str, &str)> = states
        .iter()
        .map(|(id, text)| (id.as_str(), text.as_str()))
        .collect();
    html! {
        p { "This place has the backups of another cluster. Its apps, settings and files can come back on these boards. Switch all boards on first." }
        (select("Its state on", "state", &states, disaster_recovery::choose(all, None).map_or("", |state| &state.id)))
        button.first name="act" value="restore-cluster" { "Restore that cluster" }
    }
}

/// The last step of a cluster's restore, if the owner has to know something first.
pub(crate) fn plan_of_restore(notes: &[String], request: &management::RestoreClusterRequest) -> Html {
    html! {
        div.fields data-plan {
            @for note in notes { p { (note) } }
            input type="hidden" name="confirmed" value=(request.snapshot);
            @if request.repository.starts_with("sftp:") {
                input type="hidden" name="access" value=(request.access.reveal().to_string());
            }
            button.danger name="act" value="restore-cluster" { "Restore it all the same" }
        }
    }
}

/// The second step for a place that has another cluster's backups.
pub(crate) fn choice_of_cluster(all: &[Snapshot], access: &Value, zone: &str) -> Html {
    let time = |time: Timestamp| {
        time.in_tz(zone)
            .map(|time| time.strftime("%Y-%m-%d %H:%M").to_string())
            .unwrap_or_default()
    };
    html! {
        div.fields data-plan {
            (offer(all, &time))
            input type="hidden" name="access" value=(access.to_string());
            button name="act" value="share" { "Keep this cluster, and back it up there too" }
        }
    }
}

/// The recovery sheet. `next`: the link that its button follows.
pub(super) fn key(view: &View<'_>, next: &str) -> Html {
    html! {
        (head("The key of your backups", ABOVE, html! {}))
        div.card {
            p { "Print this page or write it down, and keep it away from the boards. If all boards are lost, the backups cannot be read without the key." }
            @match view.get::<Sheet>(Query::BackupSheet) {
                Ok(sheet) => {
                    pre.text #key { (sheet.key) }
                    dl.facts { @for (caption, value) in &sheet.facts { (fact(caption, value)) } }
                    h2 { "If all boards are lost" }
                    ol { @for step in &sheet.steps { li { (step) } } }
                }
                Err(note) => (note),
            }
            a.button.first href=(next) { "I have written it down" }
        }
    }
}

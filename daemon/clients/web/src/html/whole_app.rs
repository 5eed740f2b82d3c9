//! An app as a whole: the place of its data, and the buttons that stop, move, protect and recover it.

use super::forms::{Target, input, select};
use super::parts::{fact, fold, joined};
use super::{lost, storage};
use crate::app::App;
use crate::names::Names;
use crate::order;
use crate::place::link;
use crate::view::View;
use management::{AppStatus, AppVolume, RecoveryOffer};
use management::{RestoreNotice, api};
use maud::{Html, html};
use model::{CARD, DiskState, Node, NodeState};

const TO: &str = "/act/app";

pub(super) fn card(view: &View<'_>, app: &App<'_>) -> Html {
    let status = match view.call(api::apps(Some(app.name))).map(|mut all| all.pop()) {
        Ok(Some(status)) => status,
        Ok(None) => return html! {},
        Err(note) => return note,
    };
    let hidden = [("name", app.name)];
    let (target, is_whole) = (Target(TO, &hidden), status.lost_boards.is_empty());
    html! {
        (update(&status))
        section.card #whole-app {
            @if is_whole { p { (view.say(&status.survival())) } }
            @if let Some(notice) = status.sleep_notice() { p #sleep { (view.say(&notice)) } }
            @let data = Vec::from_iter(status.titled_volumes().chain(status.titled_shares()));
            @if !data.is_empty() { dl.facts { @for (title, volume) in data { (fact(&view.say(&title), &place(view, volume))) } } }
            @for share in super::shares::all(view).iter().flatten().filter(|share| share.users.iter().any(|user| user == app.name)) {
                p { "It uses the share " a href=(link(&["storage", &share.name])) { (share.name) } ", at " (share.address) "." }
            }
            @for gap in status.backup_gaps(&|time| format!("on {}", view.time(time))) { p { (view.say(&gap)) } }
            @if status.titled_volumes().any(|(_, volume)| volume.last_backup.is_some()) { (proof(view, &status)) }
            @for warning in status.backup_warnings(view.now) { p.note { (view.say(&warning)) } }
            @if view.is_admin() && !is_whole { (giving_up(view, &status, "continue-app")) }
            @if status.app.unfinished_restore.is_none() {
                @if view.may_deploy() { (run_buttons(target, &status)) }
            } @else if view.is_admin() {
                (repeat_restore(view, &status, "repeat-restore"))
                (target.confirm("start-mixed", &mixture(view, &status), ("start-mixed", "Start anyway")))
            }
            @if view.may_deploy() && is_whole && !status.services.is_empty() { (super::sleep::switch(target, &status)) }
            @if view.is_admin() && is_whole {
                @if !status.volumes.is_empty() || status.app.board.is_some() { (moving(view, app.name, "move-app", None)) }
                @if !status.risks.is_empty() && status.containers.is_empty() { (protection(view, target, &status)) }
            }
        }
        (super::entrances::card(view, &status))
    }
}

/// Running tasks may be the old ones: an update holds the new tasks back, or has gone back.
fn update(status: &AppStatus) -> Html {
    html! {
        @if let Some(id) = &status.update {
            p.note.calm { "An update is under way: " a href=(link(&["activity", "operation", id.as_str()])) { "see its progress" } "." }
        } @else if let Some(number) = ::apps::undone_version(&status.app) {
            p.note { "Version " (number) " was undone, and the app has its previous services again. " a href=(link(&["activity"])) { "Activity" } " has the cause." }
        }
    }
}

/// The date of the backup whose restore has ended halfway.
fn restored_date(view: &View<'_>, status: &AppStatus) -> String {
    let snapshots = status
        .app
        .unfinished_restore
        .iter()
        .flat_map(|restore| &restore.snapshots);
    snapshots
        .map(|one| one.time)
        .min()
        .map_or_else(|| "its backup".to_owned(), |time| view.time(time))
}

fn mixture(view: &View<'_>, status: &AppStatus) -> String {
    if status.app.damaged_restore().is_some() {
        return "The backup was damaged, so files are missing. The app may fail, or begin anew without them."
            .to_owned();
    }

    format!(
        "Some volumes may have the data of {}, and others newer data. The app may fail on that mixture.",
        restored_date(view, status)
    )
}

pub(super) fn repeat_restore(view: &View<'_>, status: &AppStatus, id: &str) -> Html {
    let app = status.app.name.as_str();
    let loss = format!(
        "All changes to {} since {} are lost.",
        view.title(app),
        restored_date(view, status)
    );
    Target(super::backups::TO, &[("app", app)]).confirm(id, &loss, ("repeat-restore", "Repeat the restore"))
}

fn proof(view: &View<'_>, status: &AppStatus) -> Html {
    let buttons = [("run", "Back up now"), ("rehearse", "Rehearse a restore")];
    let summary = management::Rehearsals::summary(status.app.rehearsals.as_ref(), &|time| {
        format!("on {}", view.time(time))
    });
    html! {
        p #proof { (summary) }
        @if view.is_admin() { (Target(super::backups::TO, &[("volume", &status.app.name)]).buttons("prove", &buttons)) }
    }
}

fn place(view: &View<'_>, volume: &AppVolume) -> String {
    let saved = volume
        .last_backup
        .as_ref()
        .map(|backup| format!("saved {}", view.time(backup.time)));
    joined(&[
        &volume.boards.join(" and "),
        if volume.is_lost { "offline" } else { "" },
        saved.as_deref().unwrap_or("no backup"),
    ])
}

fn run_buttons(target: Target<'_>, status: &AppStatus) -> Html {
    let (start, stop) = (("start", "Start the app"), ("stop", "Stop the app"));
    let buttons = match (status.services.len(), status.containers.len()) {
        _ if status.app.spec.is_stopped => vec![start],
        // The only member has buttons of its own.
        (0, 1) | (1, 0) => return html! {},
        (_, 0) => vec![stop],
        _ => vec![start, stop],
    };
    target.buttons("run-app", &buttons)
}

fn boards<'a>(view: &View<'a>) -> impl Iterator<Item = &'a Node> {
    let all = view.state.nodes.iter();
    let mut ready: Vec<&Node> = all
        .filter(|node| node.status.state == NodeState::Ready && !node.description.witness)
        .collect();
    ready.sort_by_cached_key(|node| order::key(&node.description.hostname));
    ready.into_iter()
}

fn choice(label: &str, places: &[(String, String)]) -> Html {
    let places: Vec<(&str, &str)> = places
        .iter()
        .map(|(value, text)| (value.as_str(), text.as_str()))
        .collect();
    select(label, "to", &places, "")
}

/// `full` names a board that lacks space, and so is the last choice.
pub(super) fn moving(view: &View<'_>, app: &str, id: &str, full: Option<&str>) -> Html {
    let disks = storage::data_disks(view).unwrap_or_default();
    let mut places = Vec::new();
    let mut nodes: Vec<&Node> = boards(view).collect();
    // The first place is preselected.
    nodes.sort_by_key(|node| {
        let is_active = node.spec.availability == model::Availability::Active;
        (!is_active, Some(node.description.hostname.as_str()) == full)
    });
    for node in nodes {
        let (id, board) = (&node.id, &node.description.hostname);
        let own = disks
            .iter()
            .filter(|disk| disk.node_id == id.as_str() && disk.state == DiskState::InUse);
        let (of_backups, own): (Vec<_>, Vec<_>) = own.partition(|disk| disk.has_backups);
        let place = |disk: &&model::DataDisk| {
            let mark = if disk.has_backups {
                " (has the backups)"
            } else {
                ""
            };
            let label = format!("{board}: {}{mark}", disk.summary());
            (format!("{id}/{}", disk.id()), label)
        };

        let card = match own.is_empty() && of_backups.is_empty() {
            true => (id.to_string(), board.clone()),
            false => (format!("{id}/{CARD}"), format!("{board}: {CARD}")),
        };
        places.extend(own.iter().map(place).chain([card]));
        places.extend(of_backups.iter().map(place));
    }
    let fields = html! {
        p { (view.title(app)) " keeps running while its files are copied, and then stops for a moment." }
        (choice("To", &places))
    };
    fold(
        id,
        "Move …",
        Target(TO, &[("name", app)]).fields(&format!("{id}-form"), fields, ("move", "Move")),
    )
}

fn protection(view: &View<'_>, target: Target<'_>, status: &AppStatus) -> Html {
    let local = status
        .volumes
        .iter()
        .filter(|volume| !volume.is_replicated && !volume.name.starts_with('/'));
    let fields = html! {
        p { "A second board keeps a copy of every write, and the app is no longer bound to one board. It stops for a moment for each volume." }
        @for volume in local {
            (input(&format!("Size of {} in GB", view.volume_name(&volume.name)), &format!("size:{}", volume.name)).kind("number").example("1.5 times its files, at least 1"))
        }
    };
    fold(
        "protect-app",
        "Protect …",
        target.fields("protect-app-form", fields, ("protect", "Protect")),
    )
}

/// The gentle remedy for one app that has lost a board, and behind it the recovery.
pub(super) fn giving_up(view: &View<'_>, status: &AppStatus, id: &str) -> Html {
    html! {
        p { (view.title(&status.app.name)) " waits for " (status.lost_boards.join(" and ")) ". If you can, switch the board on, or plug its disk back in." }
        (fold(id, lost::GONE, recovery(view, status, &format!("{id}-form"))))
    }
}

/// The open question before an app continues on another board.
pub(super) fn recovery(view: &View<'_>, status: &AppStatus, id: &str) -> Html {
    let (lost, offers) = (status.lost_boards.join(" and "), status.recovery_offers());
    let lacks_backup = |volume: &AppVolume| volume.last_backup.is_none() && volume.second_backup.is_none();
    let unsaved = status
        .volumes
        .iter()
        .find(|volume| volume.is_lost && (volume.is_replicated || lacks_backup(volume)));
    let Some(offer) = offers.first().filter(|_| unsaved.is_none()) else {
        let reason = match unsaved {
            Some(volume) => format!("no backup can stand in for {}", view.volume_name(&volume.name)),
            None => status
                .absent_backups()
                .unwrap_or_else(|| "no place has all of its backups".to_owned()),
        };
        // Storage does not list the volumes of a board that was removed.
        let is_removed = |board: &String| {
            view.state
                .nodes
                .iter()
                .all(|node| node.description.hostname != *board)
        };
        let forgotten =
            unsaved.filter(|volume| !volume.is_replicated && status.lost_boards.iter().any(is_removed));
        return html! {
            p { "The app needs " (lost) ", as " (reason) ". " a href="#/storage" { "See the volumes" } }
            @if let Some(volume) = forgotten {
                @let loss = format!("The app starts without the files of {}.", view.volume_name(&volume.name));
                (Target("/act/storage", &[("volume", &volume.name)]).confirm(&format!("{id}-empty"), &loss, ("start-empty", "Start without the data")))
            }
        };
    };
    let loss = status.recovery_loss(offer, &|time| view.time(time));
    let mut places: Vec<_> = boards(view)
        .filter(|node| node.spec.availability == model::Availability::Active)
        .map(|node| (node.id.to_string(), node.description.hostname.clone()))
        .collect();
    places.sort_by_key(|(_, board)| status.continue_on.as_ref() != Some(board));
    let label = if loss.is_empty() {
        "Continue there"
    } else {
        "Continue from the last backup"
    };
    let fields = html! {
        p { @if loss.is_empty() { "No data is lost." } @else { (view.say(&model::Notice::join(loss.iter().cloned(), " "))) } }
        (backup_choice(view, &offers))
        (choice("Board", &places))
    };
    Target(TO, &[("name", &status.app.name)]).question(id, fields, ("continue", label))
}

/// The question before an app continues without its newest backups.
pub(crate) fn passed_over_question(names: &Names, notices: &[RestoreNotice]) -> Html {
    html! {
        div.fields data-plan {
            p.note { "The app can't continue from its newest backups. They are kept, and you can get their files under Backups." }
            @for notice in notices { p { (names.say(&notice.notice())) } }
            button.danger name="act" value="continue-anyway" { "Continue anyway" }
        }
    }
}

/// The first place's backups need no mention if they are the only ones.
fn backup_choice(view: &View<'_>, offers: &[RecoveryOffer]) -> Html {
    let option = |offer: &RecoveryOffer| {
        let time = offer.time().map(|time| view.time(time)).unwrap_or_default();
        (
            offer.snapshots().join(" "),
            format!("{time}, at the {}", offer.place.title()),
        )
    };
    let options: Vec<(String, String)> = offers.iter().map(option).collect();
    let options: Vec<(&str, &str)> = options
        .iter()
        .map(|(ids, text)| (ids.as_str(), text.as_str()))
        .collect();
    match (offers, options.as_slice()) {
        ([only], [(ids, _)]) if only.place.is_first() || only.backups.is_empty() => {
            html! { input type="hidden" name="snapshots" value=(ids); }
        }
        _ => select("Backup", "snapshots", &options, ""),
    }
}

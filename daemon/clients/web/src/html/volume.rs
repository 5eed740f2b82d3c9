//! One volume, and its actions.

use super::forms::{Target, check_box, input, select};
use super::parts::{self, fact, fold, head, joined};
use super::{backups, conditions, discard, shares, storage};
use crate::app::App;
use crate::boards::{Level, size};
use crate::lookups::Query;
use crate::place::{file_link, link};
use crate::view::{View, unavailable};
use management::api;
use maud::{Html, html};
use model::{CARD, ConditionKind, DiskState, Node, NodeState, REPLICATED, Subject, Volume, VolumeStatus};
use serde::Deserialize;
use std::collections::BTreeSet;
use workflows::files::Place;

const TO: &str = "/act/storage";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Volumes {
    volumes: Option<Vec<Volume>>,
}

/// A volume of the list. Its name begins with its board's if several boards have that name.
pub(super) struct Listed {
    pub volume: Volume,
    status: VolumeStatus,
    /// The size of its files, once its board has added them up.
    pub bytes: Option<u64>,
}

fn plain(volume: &Volume) -> &str {
    volume.name.rsplit('/').next().unwrap_or_default()
}

/// The volume that a listed or a plain name stands for, and the place of its files.
pub(super) fn files_of(view: &View<'_>, name: &str) -> Option<Result<Place, Html>> {
    let all = match view.get::<Volumes>(Query::api("/volumes")) {
        Ok(listed) => listed.volumes?,
        Err(note) => return Some(Err(note)),
    };
    let one = all
        .iter()
        .find(|one| one.name == name)
        .or(all.iter().find(|one| plain(one) == name))?;
    Some(Place::of(one, &view.state.nodes).map_err(|error| unavailable(&error.to_string())))
}

/// The name of a board's volume in the list.
pub(super) fn listed_name(view: &View<'_>, board: &str, name: &str) -> String {
    let qualified = format!("{board}/{name}");
    let all = view
        .get::<Volumes>(Query::api("/volumes"))
        .ok()
        .and_then(|listed| listed.volumes);
    match all.iter().flatten().any(|one| one.name == qualified) {
        true => qualified,
        false => name.to_owned(),
    }
}

/// All volumes except shares, or the note to show in their place.
pub(super) fn all(view: &View<'_>) -> Result<Vec<Listed>, Html> {
    let measured = view.get::<Volumes>(Query::Slow("/system/df?type=volume".to_owned()));
    let measured = measured
        .ok()
        .and_then(|measured| measured.volumes)
        .unwrap_or_default();
    let listed = |volume: Volume| {
        let status = volume.status.clone().unwrap_or_default();
        // The measurement does not name boards: volumes of the same name differ in their creation time.
        let named = measured.iter().filter(|other| plain(other) == plain(&volume));
        let same = named.min_by_key(|other| {
            other
                .created_at
                .as_second()
                .abs_diff(volume.created_at.as_second())
        });
        let usage = same
            .filter(|_| !status.away)
            .and_then(|other| other.usage_data.as_ref());
        let bytes = status
            .used
            .or(usage.and_then(|usage| u64::try_from(usage.size).ok()));
        Listed {
            volume,
            status,
            bytes,
        }
    };
    let all = view.get::<Volumes>(Query::api("/volumes"))?.volumes;
    let all = all.into_iter().flatten().map(listed);
    Ok(all.filter(|one| !one.status.is_share).collect())
}

impl Listed {
    fn is_replicated(&self) -> bool {
        self.volume.driver == REPLICATED
    }

    pub fn state(&self) -> (Level, &'static str) {
        let status = &self.status;
        match status.copies.iter().filter(|copy| copy.is_in_step()).count() {
            _ if status.away || status.disk_missing => (Level::Bad, "offline"),
            _ if status.wrong_data => (Level::Bad, "wrong data"),
            _ if !self.is_replicated() => (Level::Quiet, "on one board"),
            _ if status.full => (Level::Warm, "full"),
            0 | 1 => (Level::Warm, "one copy is missing"),
            _ => (Level::Well, "replicated"),
        }
    }

    pub fn place(&self) -> String {
        match self.is_replicated() {
            true => self
                .status
                .copies
                .iter()
                .map(|copy| copy.board.as_str())
                .collect::<Vec<_>>()
                .join(" and "),
            false => joined(&[
                &self.status.board,
                self.status.disk.as_deref().unwrap_or_default(),
            ]),
        }
    }

    pub fn size(&self) -> String {
        match (self.bytes, self.status.size) {
            (Some(used), Some(all)) => format!("{} of {}", size(used), size(all)),
            (bytes, all) => bytes.or(all).map(size).unwrap_or_default(),
        }
    }

    /// How much is lost with its files.
    fn loss(&self, view: &View<'_>) -> String {
        let all = view.call(api::local_volumes()).unwrap_or_default();
        // Only the valid copy of a local volume has its backups in this list.
        let own = all.iter().find(|one| {
            one.name == plain(&self.volume)
                && one.primary().is_some_and(|copy| copy.board == self.status.board)
        });
        match own {
            Some(own) => discard::amount(
                view,
                self.bytes,
                [own.last_backup.as_ref(), own.second_backup.as_ref()],
            ),
            None => format!(
                "{}. Any backups stay.",
                self.bytes.map_or_else(|| "all files".to_owned(), size)
            ),
        }
    }

    /// The names of the apps that mount it.
    pub fn users<'a>(&self, apps: &[App<'a>]) -> Vec<&'a str> {
        let uses = |app: &&App<'a>| {
            app.members
                .iter()
                .any(|member| member.object.uses(plain(&self.volume)))
        };
        apps.iter().filter(uses).map(|app| app.name).collect()
    }
}

pub(super) fn place(view: &View<'_>, apps: &[App<'_>], name: &str) -> Option<Html> {
    let above = Some(("#/storage", "Storage"));
    let waiting = |note: Html| Some(html! { (head(&view.volume_name(name), above, html! {})) (note) });
    let shares = shares::all(view);
    if let Some(share) = shares.iter().flatten().find(|share| share.name == name) {
        return Some(shares::place(view, apps, share));
    }

    let all = match all(view) {
        Ok(all) => all,
        Err(note) => return waiting(note),
    };
    let one = all
        .iter()
        .find(|one| one.volume.name == name)
        .or(all.iter().find(|one| plain(&one.volume) == name));
    let Some(one) = one else {
        return waiting(shares.err()?);
    };
    let ((level, state), users, subject) =
        (one.state(), one.users(apps), Subject::volume(plain(&one.volume)));
    let files = html! { @if view.is_admin() { a.button.first href=(file_link(name, "", &[])) { "Files" } } };
    Some(html! {
        (head(&view.volume_name(name), above, html! { (parts::state(level, state)) (files) }))
        (conditions::section(view, "attention", false, &|condition| condition.subject == subject))
        div.card #facts {
            dl.facts {
                (fact("Size", &one.size()))
                @if !one.is_replicated() { (fact("Board", &one.place())) }
                @for copy in &one.status.copies {
                    @let percent = copy.percent.map(|percent| format!("{percent} %")).unwrap_or_default();
                    (fact(&format!("Copy on {}", copy.board), &joined(&[&copy.state, &percent])))
                }
                div { dt { "Apps" } dd.ports { @if users.is_empty() { "none" } @for name in &users { a href=(link(&["apps", name])) { (view.title(name)) } } } }
                @if view.is_admin() { div { dt { "Backups" } dd { a href=(link(&["backups", "volume", &subject.name])) { "Browse and restore" } } } }
            }
            (fold("volume-details", "Details", html! { dl.facts { (fact("Volume", &one.volume.name)) } }))
        }
        @if view.is_admin() { (actions(view, apps, one, &all)) }
    })
}

fn actions(view: &View<'_>, apps: &[App<'_>], one: &Listed, all: &[Listed]) -> Html {
    let (name, status) = (plain(&one.volume), &one.status);
    let board = if one.is_replicated() { "" } else { &status.board };
    let node = Node::named(&view.state.nodes, board).filter(|_| !board.is_empty());
    let hidden = [
        ("volume", name),
        ("board", board),
        ("node", node.map_or("", |node| node.id.as_str())),
    ];
    let target = Target(TO, &hidden);
    let replicate = html! {
        p { "A second board keeps a copy of every write, so the app survives the loss of a board. The app stops for a moment." }
        (input("Size in GB", "size").kind("number").example("1.5 times its files, at least 1"))
    };
    let is_unavailable = |condition: &model::Condition| {
        condition.kind == ConditionKind::VolumeUnavailable && condition.subject.name == name
    };
    html! {
        @if status.away || status.disk_missing {
            @let loss = format!("Its apps start on another board, and leave behind {} If the board returns, its files are kept.", one.loss(view));
            (target.confirm("start-empty", &loss, ("start-empty", "Start without the data")))
        } @else {
            (fold("move", "Move …", target.fields("move-form", destinations(view, apps, one, all), ("move", "Move"))))
            @if !one.is_replicated() { (fold("replicate", "Replicate …", target.fields("replicate-form", replicate, ("replicate", "Replicate"))))
            } @else {
                (fold("enlarge", "Enlarge …", target.line("enlarge-form", &input("New size in GB", "size").kind("number").required(), ("enlarge", "Enlarge"))))
            }
        }
        @if !status.also_on.is_empty() || one.volume.name != name {
            (target.confirm("use", "Other boards have a volume of this name too. The apps switch to this board's files; none are deleted.", ("use", "Use this copy")))
        }
        @if view.state.conditions.iter().any(is_unavailable) {
            @if let Some(choice) = backups::choice(view, name) {
                @let loss = "Only if its boards are gone for good. All changes since the chosen backup are lost. The other lost volumes of its app return to the same moment.";
                (Target(backups::TO, &hidden).discard("lost", loss, choice, ("restore-lost", "Restore a backup in its place")))
            }
            @for copy in status.copies.iter().filter(|copy| !copy.is_in_step()) {
                @if let Ok(means) = workflows::volume::outdated_consequence(&one.volume, &copy.board) {
                    @let label = format!("Continue with the older copy on {}", copy.board);
                    (Target(TO, &[("volume", name), ("board", &copy.board)]).confirm(&format!("outdated-{}", copy.board), &means, ("accept-outdated", &label)))
                }
            }
        }
        @if one.users(apps).is_empty() || one.volume.name != name {
            (target.confirm("remove", &format!("This deletes {}", one.loss(view)), ("remove", "Delete the volume")))
        }
    }
}

/// The fields of a move: the places that a volume can go to, and the volumes that its users need on the same board.
fn destinations(view: &View<'_>, apps: &[App<'_>], one: &Listed, all: &[Listed]) -> Html {
    let disks = storage::data_disks(view).unwrap_or_default();
    let mut places: Vec<(String, String)> = Vec::new();
    for node in view
        .state
        .nodes
        .iter()
        .filter(|node| node.status.state == NodeState::Ready && !node.description.witness)
    {
        let board = &node.description.hostname;
        // An open copy can't change its disk.
        let is_open_here = one.is_replicated() && *board == one.status.board;
        let own = disks.iter().filter(|disk| {
            disk.node_id == node.id.as_str() && disk.state == DiskState::InUse && !is_open_here
        });
        let mut own: Vec<(&str, String)> = own.map(|disk| (disk.id(), disk.summary())).collect();
        if !own.is_empty() {
            own.push((CARD, CARD.to_owned()));
        } else if *board != one.status.board {
            places.push((node.id.to_string(), board.clone()));
        }
        own.retain(|(id, _)| *board != one.status.board || *id != one.status.disk.as_deref().unwrap_or(CARD));
        places.extend(
            own.into_iter()
                .map(|(id, text)| (format!("{}/{id}", node.id), format!("{board}: {text}"))),
        );
    }
    let places: Vec<(&str, &str)> = places
        .iter()
        .map(|(value, text)| (value.as_str(), text.as_str()))
        .collect();
    let name = plain(&one.volume);
    let users = apps
        .iter()
        .flat_map(|app| &app.members)
        .filter(|member| member.object.uses(name));
    let mut others: BTreeSet<&str> = users
        .flat_map(|member| member.object.mounts())
        .map(|(source, _)| source)
        .collect();
    others.retain(|other| {
        *other != name
            && all
                .iter()
                .any(|listed| listed.volume.name == *other && listed.volume.driver == one.volume.driver)
    });
    html! {
        p { "The apps that use it move with it. They keep running while the files are copied, and then stop for a moment." }
        (select("To", "to", &places, ""))
        @for other in others { (check_box(&format!("Also move {other}"), &format!("with:{other}"), true)) }
    }
}

//! Storage: all volumes and shares, the boards' cards, and their disks.

use super::forms::Target;
use super::parts::{self, head, joined, section};
use super::volume::{self, Listed};
use super::{activity, boards, conditions, discard, full, icon, shares};
use crate::app::App;
use crate::boards::{Level, size};
use crate::order;
use crate::place::link;
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::{DataDisk, DiskState, SubjectKind};

const FORGOTTEN: &str = "Only for a disk that is gone for good. The cluster stops waiting for it.";

pub(super) fn place(view: &View<'_>, apps: &[App<'_>]) -> Html {
    html! {
        (head("Storage", None, html! {}))
        (conditions::section(view, "attention", true, &|condition| condition.subject.kind == SubjectKind::Volume || shares::is_about_shares(condition)))
        (activity::under_way(view))
        (section("volumes", "Volumes", volumes(view, apps)))
        (super::undo::list(view))
        (section("shares", "Shares", shares::list(view)))
        (section("cards", "Cards", cards(view)))
        (section("disks", "Disks", disks(view)))
    }
}

fn volumes(view: &View<'_>, apps: &[App<'_>]) -> Html {
    let mut all = match volume::all(view) {
        Ok(all) => all,
        Err(note) => return note,
    };
    all.sort_by_cached_key(|one| (one.volume.is_anonymous(), order::key(&one.volume.name)));
    let row = |one: &Listed| {
        let (level, state) = one.state();
        let titles: Vec<&str> = one.users(apps).into_iter().map(|app| view.title(app)).collect();
        let users = titles.join(", ");
        html! {
            li.row {
                @if let Some(app) = one.users(apps).into_iter().next() { (icon::app(view, app)) } @else { span.icon {} }
                div {
                    h3 { a.name href=(link(&["storage", &one.volume.name])) { (view.volume_name(&one.volume.name)) } }
                    p.quiet { (joined(&[if users.is_empty() { "not in use" } else { &users }, &one.place()])) }
                }
                div.end { p { (one.size()) } (parts::state(level, state)) }
            }
        }
    };
    html! {
        @if all.is_empty() {
            p.none { "No volumes yet. A volume keeps an app's files when the app is updated or removed." }
        } @else {
            ul.rows { @for one in &all { (row(one)) } }
        }
    }
}

fn cards(view: &View<'_>) -> Html {
    html! {
        ul.rows {
            @for board in boards::all(view.state) {
                @let gauge = board.gauges.iter().find(|gauge| ["Card", "Disk"].contains(&gauge.name));
                li.row { div {
                    div.title { h3 { (board.name) } p.quiet { @match gauge { Some(gauge) => { (gauge.amount) " used" } None => (board.state) } } }
                    @if let Some(gauge) = gauge { (boards::meter(gauge)) }
                } }
            }
        }
        @if view.is_admin() { (full::pruning("prune", full::prunable(view).unwrap_or_default())) }
    }
}

/// The question before a missing disk is given up.
pub(super) fn forgetting(view: &View<'_>, id: &str, node: &str, disk: &str) -> Html {
    let volumes = discard::lost_volumes(view, &|copy| copy.data_disk.as_deref() == Some(disk));
    Target(&format!("/act/disks/{node}"), &[("disk", disk)]).discard(
        id,
        FORGOTTEN,
        volumes,
        ("forget", "Forget the disk"),
    )
}

/// The boards' disks, without those that they start from.
pub(super) fn data_disks(view: &View<'_>) -> Result<Vec<DataDisk>, Html> {
    let mut disks = view.call(api::disks())?.disks;
    disks.retain(|disk| disk.state != DiskState::System);
    Ok(disks)
}

fn disks(view: &View<'_>) -> Html {
    html! {
        @match data_disks(view) {
            Ok(disks) if disks.is_empty() => { p.none { "Plug a USB or NVMe disk into a board, and it appears here. Disks last longer than cards." } }
            Ok(disks) => { @for one in &disks { (disk(view, one)) } }
            Err(note) => (note),
        }
    }
}

fn disk(view: &View<'_>, disk: &DataDisk) -> Html {
    let level = match disk.state {
        DiskState::Missing | DiskState::Failed => Level::Bad,
        _ if disk.health.problem().is_some() => Level::Warm,
        DiskState::InUse => Level::Well,
        _ => Level::Quiet,
    };
    let free = disk
        .free
        .map(|free| format!("{} free", size(free)))
        .unwrap_or_default();
    let id = |form: &str| format!("{form}-{}-{}", disk.node_id, disk.id());
    let to = format!("/act/disks/{}", disk.node_id);
    let hidden = [
        ("disk", disk.id()),
        ("consent", disk.consent.as_deref().unwrap_or_default()),
    ];
    let target = Target(&to, &hidden);
    let contents = if disk.contents.is_empty() {
        "It is blank.".to_owned()
    } else {
        format!("It has: {}.", disk.contents.join("; "))
    };
    html! {
        div.card id=(id("disk")) {
            div {
                div.title { h3 { (disk.summary()) } (parts::state(level, disk.state.as_str())) }
                p.quiet { (joined(&[&disk.board, disk.id(), &free, &disk.health.summary()])) }
            }
            @if !disk.message.is_empty() { p.note { (disk.message) } }
            @if !disk.volumes.is_empty() { p.ports { "Volumes:" @for name in &disk.volumes { a href=(link(&["storage", name])) { (view.volume_name(name)) } } } }
            @if disk.has_backups {
                p {
                    "This disk has backups."
                    @if disk.state == DiskState::OtherCluster { " To restore from them, choose the disk in " a href="#/backups" { "Backups" } "." }
                }
            }
            @if disk.state == DiskState::Unused && !disk.readable.is_empty() {
                p { "To copy its files, open the files of a volume on " (disk.board) ", and choose Copy from a disk." }
            }
            @if view.is_admin() {
                @match disk.state {
                    DiskState::InUse => (target.confirm(&id("eject"), "The apps that use it stop until it is back.", ("eject", "Eject"))),
                    DiskState::Ejected | DiskState::Failed => (target.buttons(&id("use"), &[("use", "Use it again")])),
                    DiskState::OtherCluster => (target.confirm(&id("adopt"), "Its volumes become this cluster's.", ("adopt", "Adopt"))),
                    _ => {}
                }
                @if matches!(disk.state, DiskState::Missing | DiskState::Ejected) {
                    (forgetting(view, &id("forget"), &disk.node_id, disk.id()))
                }
                @if disk.consent.is_some() {
                    @let label = if disk.has_backups { "Erase the backups, and use" } else { "Erase and use" };
                    (target.confirm(&id("erase"), &format!("Everything on this disk is lost. {contents} Its size is {}.", size(disk.size)), ("erase", label)))
                }
            }
        }
    }
}

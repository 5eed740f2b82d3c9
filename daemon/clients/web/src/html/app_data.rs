//! An app's data: the files of its volumes, and the way back to a backup of all of them.

use super::backups::{self, TO};
use super::forms::{Target, select};
use super::parts::section;
use crate::app::App;
use crate::place::{file_link, link};
use crate::view::View;
use maud::{Markup, html};
use model::{Snapshot, SnapshotTag};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn tab(view: &View<'_>, app: &App<'_>) -> Markup {
    let mounts = app.members.iter().flat_map(|member| member.object.mounts());
    let volumes: BTreeMap<&str, &str> = mounts.filter(|(source, _)| !source.starts_with('/')).collect();
    let list = html! {
        @if volumes.is_empty() { p.none { "The app has only folders of its board." } } @else {
            ul.rows {
                @for (volume, target) in &volumes {
                    li.row {
                        div { a.name href=(file_link(volume, "", &[])) { (volume) } p.quiet { "At " (target) " in the app" } }
                    }
                }
            }
        }
    };
    let restoring = match backups::all_snapshots(view) {
        Ok(all) => restoring(
            view,
            app.name,
            all.iter()
                .filter(|one| one.volume().is_some_and(|name| volumes.contains_key(name))),
        ),
        Err(note) => note,
    };
    html! { (section("volumes", "Files", list)) (section("restore", "Backups", restoring)) }
}

/// `saved`: the snapshots of the app's volumes, the newest first.
fn restoring<'a>(view: &View<'_>, app: &str, saved: impl Iterator<Item = &'a Snapshot>) -> Markup {
    let mut moments = BTreeSet::new();
    let moments: Vec<&Snapshot> = saved
        .filter(|one| one.is_whole() && !one.twin && moments.insert(one.tag(SnapshotTag::Moment)))
        .collect();
    let times: Vec<String> = moments.iter().map(|one| view.time(one.timestamp())).collect();
    let options: Vec<(&str, &str)> = moments
        .iter()
        .zip(&times)
        .map(|(one, time)| (one.id.as_str(), time.as_str()))
        .collect();
    let fields = html! {
        (select("Take the whole app back to", "snapshot", &options, ""))
        p { "The app stops for the restore, and loses all changes since then. To get one file back, open it under Files." }
        button.danger name="act" value="restore-app" { "Restore " (apps::ready::title(app)) }
    };
    html! {
        div.card {
            @if moments.is_empty() { p { "The app has no backup yet. " a href=(link(&["backups"])) { "See the backups" } } }
            @else { (Target(TO, &[("app", app)]).form("restore-app", "fields", fields)) }
        }
    }
}

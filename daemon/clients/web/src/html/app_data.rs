//! An app's data: the files of its volumes, and the way back to a backup of all of them.

use super::backups::TO;
use super::forms::{Target, select};
use super::parts::section;
use super::put_back::VolumeBackups;
use crate::actions::files::snapshot_field;
use crate::app::App;
use crate::names::Names;
use crate::place::{file_link, link};
use crate::view::View;
use management::RestoreNotice;
use maud::{Html, html};
use model::{BackupPlace, Snapshot, SnapshotTag, is_anonymous_name};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn tab(view: &View<'_>, app: &App<'_>) -> Html {
    let mounts = app.members.iter().flat_map(|member| member.object.mounts());
    let volumes: BTreeMap<&str, &str> = mounts.filter(|(source, _)| !source.starts_with('/')).collect();
    let list = html! {
        @if volumes.is_empty() { p.none { "The app has only folders of its board." } } @else {
            ul.rows {
                @for (volume, target) in &volumes {
                    li.row {
                        div { a.name href=(file_link(volume, "", &[])) { (view.volume_name(volume)) } p.quiet { "At " (target) " in the app" } }
                    }
                }
            }
        }
    };
    let saved = VolumeBackups::matching(view, |one| {
        let is_of_app = one.values(SnapshotTag::App).any(|name| name == app.name);
        !one.twin
            && one.volume().is_some_and(|name| {
                volumes.contains_key(name) || is_of_app && (is_anonymous_name(name) || name.starts_with('/'))
            })
    });
    html! { (section("volumes", "Files", list)) (section("restore", "Backups", restoring(view, app.name, &saved))) }
}

fn restoring(view: &View<'_>, app: &str, saved: &VolumeBackups) -> Html {
    let mut moments = BTreeSet::new();
    let complete = saved
        .all
        .iter()
        .filter(|(_, one)| one.is_whole() && moments.insert(one.tag(SnapshotTag::Moment)));
    let option = |(place, one): &(BackupPlace, Snapshot)| {
        (
            snapshot_field(*place, &one.id),
            format!("{}{}", view.time(one.timestamp()), place.suffix()),
        )
    };
    let options: Vec<(String, String)> = complete.map(option).collect();
    let options: Vec<(&str, &str)> = options
        .iter()
        .map(|(id, text)| (id.as_str(), text.as_str()))
        .collect();
    let incomplete = saved
        .all
        .first()
        .map(|(_, newest)| newest)
        .filter(|newest| !newest.is_whole());
    let loss = "The app loses all changes since the chosen backup, and stops for a moment once the files are fetched. To get a file or folder \
         back, open it under Files.";
    let choice = select("Take the whole app back to", "snapshot", &options, "");
    let label = format!("Restore {}", view.title(app));
    html! {
        @for note in &saved.notes { (note) }
        (super::backups::unsaved(view, Some(app)))
        div.card {
            @if let Some(newest) = incomplete {
                p {
                    "The newest backup, of " (view.time(newest.timestamp())) ", is incomplete, and can't restore the whole app. "
                    a href=(link(&["backups", "volume", newest.subject(), &newest.id])) { "See its files" }
                }
            }
            @if !options.is_empty() { (Target(TO, &[("app", app)]).discard("restore-app", loss, choice, ("restore-app", &label))) }
            @else if saved.notes.is_empty() { p { "The app has no backup yet. " a href=(link(&["backups"])) { "See the backups" } } }
        }
    }
}

/// Precedes the name of a volume in the field that leaves the volume as it is.
pub(crate) const SPARED: &str = "spare:";

/// The question if files go, or the chosen backup is from after a loss of files. `act` is the action that agrees.
pub(crate) fn loss_question(names: &Names, notices: &[RestoreNotice], act: &str) -> Html {
    html! {
        div.fields data-plan {
            (super::undo::outlook(names, notices))
            button.danger name="act" value=(act) { "Restore this backup anyway" }
        }
    }
}

/// The question if the chosen backup restores only some of the app's volumes. `act` is the form's action that agrees.
pub(crate) fn question(names: &Names, plan: &management::RestorePlan, act: &str) -> Html {
    html! {
        div.fields data-plan {
            p.note { "This backup restores only a part of an app, whose volumes may not match afterwards." }
            (super::undo::outlook(names, &plan.notices))
            @for volume in &plan.shared_volumes {
                (super::forms::check_box(&format!("Leave {} as it is", names.volume(volume)), &format!("{SPARED}{volume}"), false))
            }
            button.danger name="act" value=(act) { "Restore that part" }
        }
    }
}

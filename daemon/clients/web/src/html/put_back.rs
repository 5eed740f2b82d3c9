//! Putting files back: the choice of a backup at either place, and the files in a backup.

use super::forms::{Target, select};
use super::parts::joined;
use super::{backups, files};
use crate::actions::files::snapshot_field;
use crate::boards::size;
use crate::lookups::Query;
use crate::place::link;
use crate::view::View;
use maud::{Html, html};
use model::{BackupPlace, Snapshot};
use serde_json::Value;

/// A volume's backups at all places.
#[derive(Default)]
pub(super) struct VolumeBackups {
    /// The first place's before the second's, and the newest first.
    pub all: Vec<(BackupPlace, Snapshot)>,
    /// For each place that has not been read: why not.
    pub notes: Vec<Html>,
}

impl VolumeBackups {
    pub fn of(view: &View<'_>, volume: &str) -> Self {
        Self::matching(view, |one| one.volume() == Some(volume))
    }

    pub fn matching(view: &View<'_>, is_wanted: impl Fn(&Snapshot) -> bool) -> Self {
        let mut found = Self::default();
        let secrets = view
            .secrets()
            .map_err(|note| found.notes.push(note))
            .unwrap_or_default();
        let is_set_up = |place: &BackupPlace| secrets.iter().any(|secret| secret.spec.name == place.secret());
        for place in BackupPlace::ALL.into_iter().filter(is_set_up) {
            match backups::snapshots_at(view, place) {
                Ok(all) => found
                    .all
                    .extend(all.into_iter().filter(&is_wanted).map(|one| (place, one))),
                Err(note) => found.notes.push(note),
            }
        }
        found
    }

    /// Without those of other boards' volumes of the same name.
    fn own(&self) -> impl Iterator<Item = &(BackupPlace, Snapshot)> {
        self.all.iter().filter(|(_, one)| !one.twin)
    }

    /// The field that chooses among them; none if there is no backup.
    pub fn choice(&self, view: &View<'_>) -> Option<Html> {
        let option = |(place, one): &(BackupPlace, Snapshot)| {
            let text = joined(&[
                &backups::time(view, one),
                place.suffix().trim(),
                one.defect().unwrap_or_default(),
            ]);
            (snapshot_field(*place, &one.id), text)
        };
        let options: Vec<(String, String)> = self.own().map(option).collect();
        let options: Vec<(&str, &str)> = options
            .iter()
            .map(|(id, text)| (id.as_str(), text.as_str()))
            .collect();
        (!options.is_empty()).then(|| select("From the backup of", "snapshot", &options, ""))
    }
}

/// The question if the volume has the path today.
pub(crate) fn question(outlook: &Html) -> Html {
    html! {
        div data-plan {
            p.note {
                "The volume has a file or folder of this name. The backup can get a new name beside it. Or its files can replace those of the same "
                "names; other files stay."
            }
            (outlook)
            div.buttons {
                button.first name="act" value="put-back-beside" { "Put it beside" }
                button.danger name="act" value="put-back-replacing" { "Replace files" }
            }
        }
    }
}

/// A folder of a snapshot.
pub(super) fn folder(
    view: &View<'_>,
    name: &str,
    (place, snapshot): &(BackupPlace, Snapshot),
    path: &[&str],
) -> Html {
    let href = |path: &[&str]| link(&[&["backups", "volume", name, &snapshot.id], path].concat());
    let listing = view.get::<Value>(Query::Folder(
        *place,
        snapshot.id.clone(),
        name.to_owned(),
        path.join("/"),
    ));
    let chosen = snapshot_field(*place, &snapshot.id);
    let form = |to: &str, (id, class): (&str, &str), path: &[&str], content: Html| {
        let hidden = [("volume", name), ("snapshot", &chosen), ("path", &path.join("/"))];
        Target(to, &hidden).form(id, class, content)
    };
    let result = html! { div data-result data-own {} };
    let is_volume = !name.starts_with('/');
    let row = |at: usize, entry: &Value| {
        let file = entry["Name"].as_str().unwrap_or_default();
        let below = [path, &[file]].concat();
        let button = |act: &str, label: &str| html! { button name="act" value=(act) aria-label={ (label) " " (file) } { (label) } };
        html! {
            li {
                @if entry["Kind"] == "folder" { a href=(href(&below)) { (file) "/" } } @else {
                    div { (file) " " span.quiet { (size(entry["Size"].as_u64().unwrap_or_default())) } }
                }
                div.buttons {
                    @if entry["Kind"] == "file" { (form(backups::TO, (&format!("file-{at}"), "buttons"), &below, button("download", "Download"))) }
                    @if is_volume { (form(files::TO, (&format!("back-{at}"), "fields"), &below, html! { (button("put-back", "Put back")) (result) })) }
                }
            }
        }
    };
    html! {
        h3 { a href=(href(&[])) { (view.volume_name(name)) } @for (at, part) in path.iter().enumerate() { " / " a href=(href(&path[..=at])) { (part) } } }
        @match listing {
            Ok(Value::Null) => { p.none { "This backup has no such folder." } }
            Ok(listing) => {
                ul.tasks #files { @for (at, entry) in listing["Entries"].as_array().into_iter().flatten().enumerate() { (row(at, entry)) } }
                @if let Some(more @ 1..) = listing["More"].as_u64() { p.quiet { "And " (more) " more. Put any of them back by its name, in the volume's files." } }
                @if is_volume { (form(files::TO, ("back-all", "fields"), path, html! { button name="act" value="put-back" { "Put back this whole folder" } (result) })) }
            }
            Err(note) => (note),
        }
    }
}

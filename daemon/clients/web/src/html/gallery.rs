//! A folder's entries as tiles or rows, the bar for a selection, and the viewer. `assets/previews.js`, `selection.js` and `viewer.js` fill
//! the parts with `data-own`.

use super::files::{TO, class_and_size};
use super::forms::Target;
use crate::files::media;
use crate::place::{escape, file_link};
use crate::view::View;
use maud::{Html, html};
use model::{FileEntry, FileKind, file_path};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use workflows::files::Place;

/// A folder of a volume.
pub(super) struct Gallery<'a> {
    pub view: &'a View<'a>,
    /// The volume as the address names it.
    pub volume: &'a str,
    pub place: &'a Place,
    pub folder: &'a str,
}

/// The kind of a file that opens in the viewer.
pub(super) fn medium(entry: &FileEntry) -> Option<&'static str> {
    let picture = media::is_picture(&entry.name).then_some("picture");
    let kind = picture.or(media::video_type(&entry.name).map(|_| "video"));
    kind.filter(|_| entry.kind == FileKind::File && entry.size > 0)
}

/// True if pictures and videos are at least a third of the files. A photo may have a raw file and a sidecar.
pub(super) fn is_album(entries: &[FileEntry]) -> bool {
    let media = entries.iter().filter_map(medium).count();
    media > 0
        && media * 3
            >= entries
                .iter()
                .filter(|entry| entry.kind == FileKind::File)
                .count()
}

/// Changes with the file, so that a redraw keeps exactly the previews that are still right.
fn id(entry: &FileEntry) -> String {
    let hash =
        BuildHasherDefault::<DefaultHasher>::default().hash_one((&entry.name, entry.size, entry.modified));
    format!("e{hash:x}")
}

impl Gallery<'_> {
    /// Names and paths are escaped for the scripts, as HTML would change their line breaks.
    pub fn entries(&self, entries: &[FileEntry], is_grid: bool, is_selectable: bool) -> Html {
        let content = format!(
            "/content/{}/{}",
            escape(&self.place.node),
            escape(&self.place.volume)
        );
        let layout = if is_grid { "gallery" } else { "rows entries" };
        html! {
            ul #entries class=(layout) data-content=(content) data-volume=(self.volume) data-folder=(escape(&file_path(self.folder, ""))) {
                @for entry in entries { (self.entry(entry, is_grid, is_selectable)) }
            }
        }
    }

    fn entry(&self, entry: &FileEntry, is_grid: bool, is_selectable: bool) -> Html {
        let (class, size) = class_and_size(entry);
        let class = if is_grid {
            class.to_owned()
        } else {
            format!("row {class}")
        };
        let href = file_link(self.volume, &file_path(self.folder, &entry.name), &[]);
        html! {
            li id=(id(entry)) class=(class) data-name=(escape(&entry.name)) data-medium=[medium(entry)] data-size=(entry.size) {
                @if is_selectable { label.pick { input type="checkbox" aria-label={ "Select " (entry.name) }; } }
                @if is_grid {
                    a href=(href) title=(entry.name) {
                        span.preview data-own data-type=(media::extension(&entry.name)) aria-hidden="true" {}
                        (entry.name)
                    }
                } @else {
                    div { a.name href=(href) { (entry.name) } }
                    span.quiet { (size) }
                    span.quiet.changed { (self.view.time(entry.modified)) }
                }
            }
        }
    }

    /// `switch`: the link to the other layout.
    pub fn selection_bar(&self, search: &str, switch: Html) -> Html {
        let hidden = [
            ("volume", self.volume),
            ("path", self.folder),
            ("matching", search),
        ];
        let content = html! {
            input type="hidden" name="names" data-own;
            input type="hidden" name="all" data-own;
            div.buttons {
                button type="button" data-act="select-all" { "Select all" }
                button type="button" data-act="select-none" data-selected hidden { "Clear" }
                span role="status" data-own {}
                button name="act" value="download-selected" data-selected hidden { "Download" }
                button.danger name="act" value="remove" data-selected hidden { "Delete …" }
                (switch)
            }
            div data-result data-own {}
        };
        Target(TO, &hidden).form("selection", "fields wide", content)
    }
}

pub(super) fn viewer() -> Html {
    html! {
        dialog #viewer aria-label="Viewer" data-own {
            div.caption {
                p aria-live="polite" {}
                a.button { "Details" }
                button type="button" data-act="save" { "Download" }
                button type="button" data-act="close" aria-label="Close" autofocus { "×" }
            }
            div.stage {}
            button type="button" data-step="-1" aria-label="Previous" { "‹" }
            button type="button" data-step="1" aria-label="Next" { "›" }
        }
    }
}

//! A volume's files: a folder with its uploads, or one file with its editor. For administrators.

use super::forms::{Target, check_box, input};
use super::gallery::{self, Gallery};
use super::parts::{fold, head};
use super::put_back::VolumeBackups;
use super::volume;
use crate::actions::files::parent;
use crate::boards::size;
use crate::files::media;
use crate::lookups::{MAX_TEXT, Query};
use crate::place::{escape, file_link, link};
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::{FileEntry, FileKind, FileListing};
use workflows::files::Place;

pub(super) const TO: &str = "/act/files";
/// From so many entries on, a folder has a search.
const MANY: usize = 30;

/// A path of a volume.
struct Spot<'a> {
    view: &'a View<'a>,
    /// The volume as the address names it.
    volume: &'a str,
    place: Place,
    path: &'a str,
}

/// `rest`: the path, and options such as `search=2026`.
pub(super) fn place(view: &View<'_>, volume: &str, rest: &[&str]) -> Option<Html> {
    let (path, options) = rest.split_first().unwrap_or((&"/", &[]));
    let option = |name: &str| {
        options
            .iter()
            .find_map(|one| one.strip_prefix(name))
            .filter(|value| !value.is_empty())
    };
    let content = volume::files_of(view, volume)?.and_then(|place| {
        let listing = view.call(api::list_files(
            &place.node,
            &place.volume,
            path,
            option("after="),
            option("search="),
            false,
        ))?;
        let spot = Spot {
            view,
            volume,
            place,
            path,
        };
        Ok(html! {
            (gallery::viewer())
            @match listing.entry.kind {
                FileKind::Folder => (spot.folder(&listing, ["search=", "after=", "layout="].map(|name| option(name).unwrap_or_default()))),
                _ => (spot.file(&listing.entry)),
            }
            (spot.permissions(&listing.entry))
            @if !listing.entry.name.is_empty() { (spot.changes(&listing.entry)) }
        })
    });
    let title = path.rsplit('/').find(|name| !name.is_empty()).unwrap_or("Files");
    Some(html! {
        (head(title, Some((&link(&["storage", volume]), &view.volume_name(volume))), html! {}))
        (trail(&view.volume_name(volume), path, &|path| file_link(volume, path, &[])))
        (content.unwrap_or_else(|note| note))
    })
}

/// Links to the folders above a path.
pub(super) fn trail(top: &str, path: &str, link: &dyn Fn(&str) -> String) -> Html {
    let names: Vec<&str> = path.split('/').filter(|name| !name.is_empty()).collect();
    html! {
        @if let Some((last, above)) = names.split_last() {
            nav.trail aria-label="Path" {
                a href=(link("/")) { (top) }
                @for (at, name) in above.iter().enumerate() { " / " a href=(link(&format!("/{}", above[..=at].join("/")))) { (name) } }
                " / " (last)
            }
        }
    }
}

/// An entry's class in the style sheet, and the text in its column of sizes.
pub(super) fn class_and_size(entry: &FileEntry) -> (&'static str, String) {
    match entry.kind {
        FileKind::File => ("file", size(entry.size)),
        FileKind::Folder => ("folder", String::new()),
        FileKind::Link => ("file", "link".to_owned()),
        FileKind::Other => ("file", "special".to_owned()),
    }
}

/// An entry of a disk's folder. Without `href` it can't be opened.
pub(super) fn row(view: &View<'_>, entry: &FileEntry, href: Option<String>) -> Html {
    let (class, about) = class_and_size(entry);
    html! {
        li class={ "row " (class) } {
            div { @match href { Some(href) => { a.name href=(href) { (entry.name) } } None => (entry.name) } }
            span.quiet { (about) }
            span.quiet.changed { (view.time(entry.modified)) }
        }
    }
}

/// True of a text that a text area gives back unchanged, once its line ends are put back.
fn is_editable(text: &str) -> bool {
    let (pairs, returns) = (text.matches("\r\n").count(), text.matches('\r').count());
    !text.contains('\0') && returns == pairs && (pairs == 0 || pairs == text.matches('\n').count())
}

impl Spot<'_> {
    fn hidden(&self) -> [(&str, &str); 2] {
        [("volume", self.volume), ("path", self.path)]
    }

    fn gallery<'a>(&'a self, folder: &'a str) -> Gallery<'a> {
        Gallery {
            view: self.view,
            volume: self.volume,
            place: &self.place,
            folder,
        }
    }

    fn folder(&self, listing: &FileListing, [search, after, layout]: [&str; 3]) -> Html {
        let (hidden, Place { node, volume, .. }) = (self.hidden(), &self.place);
        let target = Target(TO, &hidden);
        let page = |after: &str, layout: &str| {
            let options = [
                format!("search={search}"),
                format!("after={after}"),
                format!("layout={layout}"),
            ];
            file_link(self.volume, self.path, &options.each_ref().map(String::as_str))
        };
        let is_grid = layout == "grid" || (layout != "list" && gallery::is_album(&listing.entries));
        let (gallery, other) = (self.gallery(self.path), if is_grid { "list" } else { "grid" });
        let whole = [hidden[0], hidden[1], ("all", "on")];
        html! {
            div.buttons #upload data-files={ "/upload/" (escape(node)) "/" (escape(volume)) } data-folder=(self.path) {
                label.button.first { "Upload files" input.unseen type="file" multiple; }
                label.button { "Upload a folder" input.unseen type="file" webkitdirectory; }
                a.button href=(link(&["import", self.volume, self.path])) { "Copy from a disk" }
                label.tick { input type="checkbox"; "Replace files" }
            }
            @if !search.is_empty() || listing.entries.len() >= MANY {
                (target.line("find", &input("Search this folder", "search").kind("search").example("Name").value(search), ("search", "Search")))
            }
            @if listing.entries.is_empty() {
                p.none { @if !search.is_empty() { "No name matches." } @else if !after.is_empty() { "This folder has no further files." } @else { "This folder is empty. Drop files or folders here." } }
            } @else {
                (gallery.selection_bar(search, html! { a.button href=(page(after, other)) { "Show as " (other) } }))
                (gallery.entries(&listing.entries, is_grid, true))
            }
            @if let Some(next) = &listing.next { a.button #next href=(page(next, layout)) { "Next page (" (listing.more) " more)" } }
            @if !after.is_empty() { a.button #first-page href=(page("", layout)) { "First page" } }
            @if !listing.entries.is_empty() { (Target(TO, &whole).buttons("download-folder", &[("download-selected", "Download this folder")])) }
            (fold("new-folder", "New folder …", target.line("new-folder-form", &input("Name", "name").required(), ("make-folder", "Make"))))
            @if let Some(choice) = VolumeBackups::of(self.view, volume).choice(self.view) {
                (fold("put-back", "Put back a deleted file or folder …", html! {
                    p { "Enter its name, or " a href=(link(&["backups", "volume", volume])) { "browse the backups" } "." }
                    (target.fields("put-back-form", html! { (input("Name", "name").required()) (choice) }, ("put-back", "Put back")))
                }))
                (fold("put-back-folder", "Put back an earlier version of this folder …", target.fields("put-back-folder-form", choice, ("put-back", "Put back"))))
            }
        }
    }

    fn file(&self, entry: &FileEntry) -> Html {
        if entry.kind != FileKind::File {
            return html! { p.none { "Links and special files can't be opened here." } };
        }
        let hidden = self.hidden();
        let target = Target(TO, &hidden);
        html! {
            div.title {
                p.quiet { (size(entry.size)) " · " (self.view.time(entry.modified)) }
                (target.buttons("download", &[("download", "Download")]))
            }
            @if gallery::medium(entry).is_some() { (self.gallery(parent(self.path)).entries(std::slice::from_ref(entry), true, false)) }
            @if let Some(stem) = media::archive_stem(self.path) { (self.unpacking(stem)) }
            @if entry.size <= MAX_TEXT as u64 { (self.editor(entry).unwrap_or_else(|note| note)) }
            @if let Some(choice) = VolumeBackups::of(self.view, &self.place.volume).choice(self.view) {
                (fold("put-back", "Put back an earlier version …", target.fields("put-back-form", choice, ("put-back", "Put back"))))
            }
        }
    }

    /// The browser never redraws the form, so its text stays with its version.
    fn editor(&self, entry: &FileEntry) -> Result<Html, Html> {
        let content = api::read_file(&self.place.node, &self.place.volume, self.path, None, None).uri;
        let text: Option<String> = self.view.get(Query::Text(content, entry.modified))?;
        Ok(html! {
            @if let Some(text) = text.filter(|text| is_editable(text)) {
                form.fields.wide #text method="post" action=(TO) data-own data-version=(entry.modified.to_string()) {
                    @for (name, value) in self.hidden() { input type="hidden" name=(name) value=(value); }
                    input type="hidden" name="version" value=(entry.modified.to_string());
                    @if text.contains('\r') { input type="hidden" name="crlf" value="on"; }
                    textarea.whole name="text" aria-label="Text" wrap="off" spellcheck="false" autocapitalize="none" autocomplete="off" { "\n" (text) }
                    button.first name="act" value="save" { "Save" }
                }
            }
        })
    }

    /// `assets/unpack.js` submits the form.
    fn unpacking(&self, folder: &str) -> Html {
        let action = format!(
            "/unpack/{}/{}",
            escape(&self.place.node),
            escape(&self.place.volume)
        );
        html! {
            form.fields #unpack method="post" action=(action) data-top=(file_link(self.volume, "", &[])) {
                input type="hidden" name="path" value=(self.path);
                (input("Unpack into the folder", "into").value(folder).required())
                (check_box("Replace files of the same names", "replace", false))
                button.first { "Unpack" }
                p.note role="status" data-own hidden {}
            }
        }
    }

    fn permissions(&self, entry: &FileEntry) -> Html {
        let content = match (entry.mode, entry.owner) {
            _ if entry.kind == FileKind::Link => return html! {},
            (Some(mode), Some(owner)) => {
                let mode = format!("{:03o}", mode | entry.special_mode.unwrap_or_default());
                let hint = match entry.kind {
                    FileKind::Folder => {
                        "755 lets everyone look inside, and 700 only the owner. The folder's files stay as they are."
                    }
                    _ => "644 lets everyone read, 600 only the owner, and 755 makes it a program.",
                };
                let owner = owner.to_string();
                let fields = html! {
                    (input("Mode", "mode").value(&mode).hint(hint).required())
                    (input("Owner", "owner").value(&owner).hint("The numbers of the user and the group.").required())
                };
                Target(TO, &self.hidden()).fields("permissions-form", fields, ("set-permissions", "Save"))
            }
            _ => html! { p { "To change modes and owners, update the volume's board." } },
        };
        fold("permissions", "Permissions …", content)
    }

    fn changes(&self, entry: &FileEntry) -> Html {
        let hidden = self.hidden();
        let target = Target(TO, &hidden);
        let name = escape(&entry.name);
        let selected = [
            ("volume", self.volume),
            ("path", parent(self.path)),
            ("names", name.as_str()),
        ];
        html! {
            (fold("rename", "Rename or move …", target.line("rename-form", &input("New path", "to").value(self.path).required(), ("rename", "Rename"))))
            (Target(TO, &selected).form("remove", "fields", html! {
                button.danger name="act" value="remove" { "Delete " (entry.name) " …" }
                div data-result data-own {}
            }))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::is_editable;

    #[test]
    fn only_a_text_with_one_kind_of_line_end_is_edited() {
        assert!(["", "a\nb", "a\r\nb\r\n"].into_iter().all(is_editable));
        assert!(!["a\0", "a\rb", "a\r\nb\n"].into_iter().any(is_editable));
    }
}

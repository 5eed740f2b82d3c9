//! Finds the apps among an archive's files, which come in any order, and writes them to a copy.

use crate::copy_writer::CopyWriter;
use crate::index::{self, Row, Span};
use crate::{archive, casaos, sanitize, too_large};
use management::catalog::{AppDescription, CatalogEntry, Listing};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};

const MAX_APPS: usize = 5_000;
const MAX_TEXT: u64 = 512 << 10;
const MAX_ICON: u64 = 256 << 10;
/// The most bytes of files that wait in memory for the other file of their app.
const MAX_WAITING: usize = 8 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    CasaOs,
    Compose,
    Description,
    Icon,
}

/// A file's text, or the reason to skip its app.
type Text = Result<String, String>;

/// The maps' keys are the paths that [`classify`] returns.
struct Import {
    copy: CopyWriter,
    rows: BTreeMap<String, Row>,
    names: BTreeSet<String>,
    icons: BTreeMap<String, Span>,
    waiting: BTreeMap<String, (Part, Text)>,
    waiting_bytes: usize,
}

/// Returns the copy's revision.
pub(crate) fn import(source: impl Read, copy: CopyWriter) -> io::Result<String> {
    let mut import = Import {
        copy,
        rows: BTreeMap::new(),
        names: BTreeSet::new(),
        icons: BTreeMap::new(),
        waiting: BTreeMap::new(),
        waiting_bytes: 0,
    };
    archive::read(source, &mut |path, content| import.visit(path, content))?;
    import.finish()
}

/// A path's folder and last name.
fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

/// The path that an app's files have in common, and this file's part in the app.
fn classify(path: &str) -> Option<(&str, Part)> {
    if path.split('/').any(|name| name != "." && name.starts_with('.')) {
        return None;
    }
    let (stem, extension) = path.rsplit_once('.')?;
    let part = match extension {
        "yaml" | "yml" => Part::Compose,
        "toml" => Part::Description,
        "svg" | "png" | "jpg" | "jpeg" | "webp" => Part::Icon,
        _ => return None,
    };
    let (folder, name) = split(stem);
    match (split(split(folder).0).1, name, part) {
        ("Apps", "docker-compose", Part::Compose) => Some((folder, Part::CasaOs)),
        ("Apps", "icon", Part::Icon) => Some((folder, Part::Icon)),
        ("Apps", ..) => None,
        _ => Some((stem, part)),
    }
}

fn read_up_to(content: &mut dyn Read, limit: u64) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    let length = content.take(limit + 1).read_to_end(&mut bytes)? as u64;
    Ok((length <= limit).then_some(bytes))
}

fn own_entry(name: &str, compose: Text, description: Text) -> Result<CatalogEntry, String> {
    let description = toml::from_str::<AppDescription>(&description?)
        .map_err(|error| format!("{name}.toml is invalid: {}", error.message()))?;
    Ok(description.entry(name, &compose?))
}

impl Import {
    fn visit(&mut self, path: &str, content: &mut dyn Read) -> io::Result<()> {
        let Some((app, part)) = classify(path) else {
            return Ok(());
        };
        if part == Part::Icon {
            return self.add_icon(app, content);
        }
        let file = split(path).1;
        let text = match read_up_to(content, MAX_TEXT)? {
            Some(bytes) => String::from_utf8(bytes).map_err(|_| format!("{file} is not UTF-8")),
            None => Err(format!("{file} is too large: the limit is 512 KiB")),
        };
        match part {
            Part::CasaOs => self.add(app, text.and_then(|text| casaos::read(split(app).1, &text))),
            _ => self.pair(app, part, text),
        }
    }

    fn add_icon(&mut self, app: &str, content: &mut dyn Read) -> io::Result<()> {
        if self.icons.len() < 2 * MAX_APPS
            && !self.icons.contains_key(app)
            && let Some(icon) = read_up_to(content, MAX_ICON)?
            && sanitize::media_type(&icon).is_some()
        {
            self.icons
                .insert(app.to_owned(), Span::write(&mut self.copy, &icon)?);
        }
        Ok(())
    }

    /// Adds an app in Bramble's format once both of its files have arrived.
    fn pair(&mut self, app: &str, part: Part, text: Text) -> io::Result<()> {
        let size = |text: &Text| text.as_ref().map_or(0, String::len);
        let other = self.waiting.remove(app);
        self.waiting_bytes -= other.as_ref().map_or(0, |(_, other)| size(other));
        let name = split(app).1;
        match (part, other) {
            (Part::Compose, Some((Part::Description, other))) => self.add(app, own_entry(name, text, other)),
            (Part::Description, Some((Part::Compose, other))) => self.add(app, own_entry(name, other, text)),
            _ if self.waiting.len() >= MAX_APPS => Err(too_large(format!("{MAX_APPS} apps"))),
            _ if self.waiting_bytes > MAX_WAITING => {
                Err(too_large("8 MiB of YAML and TOML files that are not in pairs"))
            }
            _ => {
                self.waiting_bytes += size(&text);
                self.waiting.insert(app.to_owned(), (part, text));
                Ok(())
            }
        }
    }

    fn add(&mut self, app: &str, entry: Result<CatalogEntry, String>) -> io::Result<()> {
        if self.rows.contains_key(app) {
            return Ok(());
        }
        if self.rows.len() >= MAX_APPS {
            return Err(too_large(format!("{MAX_APPS} apps")));
        }
        let unique = |entry: CatalogEntry| match self.names.insert(entry.listing.name.clone()) {
            true => Ok(entry),
            false => Err(format!("another app has the name {}", entry.listing.name)),
        };
        let checked = entry.and_then(sanitize::entry).and_then(unique);
        let (listing, entry) = match checked {
            Ok(mut entry) => {
                let listing = std::mem::take(&mut entry.listing);
                (
                    listing,
                    Some(Span::write(&mut self.copy, &serde_json::to_vec(&entry)?)?),
                )
            }
            Err(reason) => {
                let name = sanitize::line(split(app).1, 60);
                let listing = Listing {
                    name: name.to_lowercase(),
                    title: name,
                    obstacle: Some(sanitize::line(&reason, 300)),
                    ..Listing::default()
                };
                (listing, None)
            }
        };
        self.rows.insert(
            app.to_owned(),
            Row {
                listing,
                entry,
                icon: None,
            },
        );
        Ok(())
    }

    fn finish(mut self) -> io::Result<String> {
        // Single files in other folders are a repository's own settings.
        let folders = BTreeSet::from_iter(self.rows.keys().map(|app| split(app).0.to_owned()));
        for (app, (part, _)) in std::mem::take(&mut self.waiting) {
            let (folder, name) = split(&app);
            if folders.contains(folder) {
                let missing = if part == Part::Compose { "toml" } else { "yaml" };
                self.add(&app, Err(format!("{name}.{missing} is missing")))?;
            }
        }
        if self.names.is_empty() {
            let first = self.rows.values().find_map(|row| row.listing.obstacle.as_deref());
            let reason =
                first.unwrap_or("it needs NAME.yaml with NAME.toml, or Apps/NAME/docker-compose.yml");
            return Err(io::Error::other(format!("the archive has no apps: {reason}")));
        }
        for (app, row) in &mut self.rows {
            row.icon = self.icons.remove(app);
            row.listing.has_icon = row.icon.is_some();
        }
        let mut rows = Vec::from_iter(self.rows.into_values());
        rows.sort_by(|one, other| one.listing.name.cmp(&other.listing.name));
        index::write(&mut self.copy, rows.into_iter())?;
        self.copy.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_belong_to_apps_by_their_paths() {
        for (path, expected) in [
            (
                "top/Apps/Notes/docker-compose.yml",
                Some(("top/Apps/Notes", Part::CasaOs)),
            ),
            ("Apps/Notes/icon.png", Some(("Apps/Notes", Part::Icon))),
            ("Apps/Notes/screenshot-1.png", None),
            ("./notes.toml", Some(("./notes", Part::Description))),
            ("top/.github/check.yml", None),
            ("inner.zip", None),
        ] {
            assert_eq!(classify(path), expected, "{path}");
        }
    }
}

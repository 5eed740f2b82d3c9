//! Files and links that follow from the card.

use super::Setup;
use anyhow::{Context as _, bail};
use card::SystemFile;
use std::fs;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

impl Setup<'_> {
    pub(super) fn make(&self, wanted: &SystemFile) -> anyhow::Result<()> {
        match wanted {
            SystemFile::File { path, mode, content } => write(&self.path(path), content.as_bytes(), *mode),
            SystemFile::Link { path, to } => self.link(&self.path(path), to),
            SystemFile::Absent(path) => absent(&self.path(path)),
        }
    }

    /// The link to the time zone. One that this system does not know leaves the board on UTC.
    fn link(&self, path: &Path, to: &str) -> anyhow::Result<()> {
        if !self.path(to).exists() {
            absent(path)?;
            // What has no zones at all is on UTC anyway.
            let zone = to.trim_start_matches(card::ZONES).trim_start_matches('/');
            if zone == "Etc/UTC" {
                return Ok(());
            }
            bail!(
                "timezone = \"{zone}\": this system knows no such zone (a name such as \"Europe/Berlin\"); it stays on UTC"
            );
        }
        if fs::read_link(path).is_ok_and(|now| now == Path::new(to)) {
            return Ok(());
        }
        absent(path)?;
        if let Some(parent) = path.parent() {
            folder(parent, 0o755)?;
        }
        std::os::unix::fs::symlink(to, path).with_context(|| format!("making {}", path.display()))
    }

    /// The name of a time zone in the letter case that its file has.
    pub(super) fn zone(&self, zone: String) -> String {
        if self.path(card::ZONES).join(&zone).exists() {
            return zone;
        }
        let known = jiff::tz::TimeZone::get(&zone).ok();
        let name = known.as_ref().and_then(|known| known.iana_name());
        name.map_or(zone, str::to_owned)
    }
}

pub(super) fn inside(root: &Path, absolute: &str) -> PathBuf {
    root.join(absolute.trim_start_matches('/'))
}

/// Writes a file whole or not at all, and not if it is so already: a card wears out.
pub(super) fn write(path: &Path, content: &[u8], mode: u32) -> anyhow::Result<()> {
    let same_mode = fs::metadata(path).is_ok_and(|known| known.permissions().mode() & 0o7777 == mode);
    if same_mode && fs::read(path).is_ok_and(|known| known == content) {
        return Ok(());
    }
    if let Some(parent) = path.parent() {
        // Secrets on /data lie below /data/setup, which is closed.
        folder(parent, 0o755)?;
    }
    atomicfile::write(path, content, mode).with_context(|| format!("writing {}", path.display()))
}

pub(super) fn folder(path: &Path, mode: u32) -> anyhow::Result<()> {
    let mut builder = fs::DirBuilder::new();
    builder.recursive(true).mode(mode);
    builder
        .create(path)
        .with_context(|| format!("making {}", path.display()))
}

pub(super) fn absent(path: &Path) -> anyhow::Result<()> {
    atomicfile::remove(path).with_context(|| format!("removing {}", path.display()))
}

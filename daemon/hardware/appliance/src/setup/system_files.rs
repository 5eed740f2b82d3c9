//! Files and links generated from the card's settings.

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

    /// Creates the link to the time zone. An unknown zone leaves the board on UTC.
    fn link(&self, path: &Path, to: &str) -> anyhow::Result<()> {
        if !self.path(to).exists() {
            absent(path)?;
            // A system without any zone files is on UTC anyway.
            let zone = to.trim_start_matches(card::ZONES).trim_start_matches('/');
            if zone == "Etc/UTC" {
                return Ok(());
            }
            bail!(
                "timezone = \"{zone}\": unknown time zone (expected a name such as \"Europe/Berlin\"); the \
                 board stays on UTC"
            );
        }
        if fs::read_link(path).is_ok_and(|now| now == Path::new(to)) {
            return Ok(());
        }
        absent(path)?;
        if let Some(parent) = path.parent() {
            folder(parent, 0o755)?;
        }
        std::os::unix::fs::symlink(to, path).with_context(|| format!("creating {}", path.display()))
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

/// Writes a file atomically, and only if it differs, to spare the card.
pub(super) fn write(path: &Path, content: &[u8], mode: u32) -> anyhow::Result<()> {
    let same_mode = fs::metadata(path).is_ok_and(|known| known.permissions().mode() & 0o7777 == mode);
    if same_mode && fs::read(path).is_ok_and(|known| known == content) {
        return Ok(());
    }
    if let Some(parent) = path.parent() {
        // Secrets on /data are below /data/setup, which only root can enter.
        folder(parent, 0o755)?;
    }
    atomicfile::write(path, content, mode).with_context(|| format!("writing {}", path.display()))
}

pub(super) fn folder(path: &Path, mode: u32) -> anyhow::Result<()> {
    let mut builder = fs::DirBuilder::new();
    builder.recursive(true).mode(mode);
    builder
        .create(path)
        .with_context(|| format!("creating {}", path.display()))
}

pub(super) fn absent(path: &Path) -> anyhow::Result<()> {
    atomicfile::remove(path).with_context(|| format!("removing {}", path.display()))
}

//! The card's settings file on its FAT partition, which is mounted read-only except during a change.
//!
//! FAT has no journal. A change is written to a spare file, synced, and renamed over the original:
//!
//! ```text
//! bramble.toml old                          a power cut here: the old one; a leftover is removed later
//! bramble.toml old, bramble.new written     the same
//! bramble.toml new                          renamed: one sector of the folder
//! ```
//! On FAT, a power cut during the rename can leave both names on the same clusters, or only the new name. So the old file is held open
//! until the folder is synced, which delays freeing its clusters. A leftover with the same content is not removed, because that could free
//! the clusters of `bramble.toml`. If `bramble.toml` is missing, the leftover replaces it.
//!
//! FAT frees clusters without erasing them, and any computer can read them. So every replaced or removed file is overwritten with zeros,
//! through a handle that keeps its clusters allocated.

use crate::slots::card::remount;
use anyhow::Context as _;
use card::{CardSecret, Reading, WithoutSecret};
use nix::fcntl::{Flock, FlockArg};
use nix::sys::statvfs::{FsFlags, statvfs};
use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Read as _, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

/// The card's file on the boot partition.
pub const CARD: &str = "/boot/firmware/bramble.toml";
/// The last valid settings, as saved by `bramble setup`.
pub const KEPT_CARD: &str = "/data/setup/bramble.toml";
/// Names of files beside the card's, in the order of their use.
const SPARES: [&str; 4] = ["new", "ne1", "ne2", "ne3"];
/// Wrong names that users give the card's file.
pub(crate) const MISNAMED: [&str; 2] = ["bramble.toml.txt", "bramble.txt"];
/// Names of editors' backup files.
const BACKUPS: [&str; 3] = ["bramble.toml~", "bramble.toml.bak", "bramble.bak"];
/// One byte over the size limit, to detect a file that is too long.
const MAX_READ: u64 = card::MAX_SIZE as u64 + 1;
/// Bytes of a file that are erased at most. No settings are read from longer files.
const MAX_ERASED: u64 = 16 << 20;

/// The problems of a reading, each prefixed with its file's name.
pub fn named(path: &Path, reading: &Reading) -> Vec<String> {
    let file = path.file_name().unwrap_or_default().to_string_lossy();
    reading
        .problems
        .iter()
        .map(|problem| format!("{file}, {problem}"))
        .collect()
}

/// The card's bytes; none if there is no such file.
///
/// # Errors
/// If it is there and cannot be read.
pub fn read(path: &Path) -> std::io::Result<Option<Vec<u8>>> {
    match bytes(path)? {
        Some(bytes) => Ok(Some(bytes)),
        None => match leftovers(path).next() {
            Some(spare) => bytes(&spare),
            None => Ok(None),
        },
    }
}

/// If the file is missing or empty, the reason why the saved settings are used instead.
pub fn missing(bytes: Option<&[u8]>) -> Option<&'static str> {
    let Some(bytes) = bytes else {
        return Some("there is no bramble.toml on the card");
    };
    let blank = |letter: char| letter.is_whitespace() || "\0\u{feff}".contains(letter);
    let is_empty = card::text_of(bytes).is_some_and(|text| text.chars().all(blank));
    is_empty.then_some("bramble.toml is empty")
}

/// Changes the card's file: `change` maps its text to the new text, or to none for no change. Returns true if the file changed. The new
/// text is always UTF-8.
///
/// # Errors
/// If the file cannot be read or written. It is unchanged then.
pub fn change(path: &Path, change: impl FnOnce(&str) -> Option<String>) -> anyhow::Result<bool> {
    change_bytes(path, |old| change(&card::text_of(&old?)?))
}

/// Like [`change`], but creates a missing file from an empty text.
///
/// # Errors
/// As [`change`].
pub fn change_or_make(path: &Path, change: impl FnOnce(&str) -> Option<String>) -> anyhow::Result<bool> {
    change_bytes(path, |old| change(&card::text_of(&old.unwrap_or_default())?))
}

fn change_bytes(path: &Path, change: impl FnOnce(Option<Vec<u8>>) -> Option<String>) -> anyhow::Result<bool> {
    let folder = path.parent().context("the card's file has no folder")?;
    let _held = lock(folder)?;
    let old = read(path).with_context(|| format!("reading {}", path.display()))?;
    let Some(new) = change(old) else {
        return Ok(false);
    };
    let _writable = Writable::make(folder)?;
    rewrite(path, new.as_bytes(), usize::MAX).with_context(|| format!("rewriting {}", path.display()))?;
    Ok(true)
}

/// Removes a secret from the card's file, and from copies that contain the same `value`. `note`: where the secret is now. Returns true if
/// the card had the secret.
///
/// # Errors
/// If a file cannot be written, or the secret's line cannot be removed without changing other settings.
pub fn take_off(path: &Path, secret: CardSecret, value: &str, note: &str) -> anyhow::Result<bool> {
    let mut is_stuck = false;
    let mut without = |text: &str| match card::remove_secret(text, secret, note) {
        WithoutSecret::Text(text) => Some(text),
        WithoutSecret::Same => None,
        WithoutSecret::NotRemovable => {
            is_stuck = true;
            None
        }
    };
    let taken = change(path, &mut without)?;
    for copy in MISNAMED
        .iter()
        .chain(&BACKUPS)
        .map(|name| path.with_file_name(name))
    {
        let old = bytes(&copy).ok().flatten().and_then(|old| card::text_of(&old));
        if let Some(new) = old
            .filter(|old| old.contains(value))
            .and_then(|old| without(&old))
        {
            overwrite(&copy, new.as_bytes()).with_context(|| format!("rewriting {}", copy.display()))?;
        }
    }
    anyhow::ensure!(
        !is_stuck,
        "cannot remove the line with {} from {} or a copy of that file without changing other settings: \
         remove the line by hand",
        secret.name(),
        path.display()
    );
    Ok(taken)
}

/// Overwrites a file in place, so that no cluster with its old content is freed. Only for files that no board reads.
fn overwrite(path: &Path, new: &[u8]) -> anyhow::Result<()> {
    let folder = path.parent().context("the file has no folder")?;
    let _held = lock(folder)?;
    let _writable = Writable::make(folder)?;
    let file = OpenOptions::new().write(true).open(path)?;
    erase(&file)?;
    file.write_all_at(new, 0)?;
    file.set_len(new.len() as u64)?;
    Ok(file.sync_all()?)
}

/// Overwrites a file with zeros.
fn erase(mut file: &File) -> std::io::Result<()> {
    let length = file.metadata()?.len().min(MAX_ERASED);
    std::io::copy(&mut std::io::repeat(0).take(length), &mut file)?;
    file.sync_all()
}

/// Unlinks the file at `path` with `unlink`, then erases it unless it has another name.
fn discard(path: &Path, unlink: impl FnOnce() -> std::io::Result<()>) -> std::io::Result<()> {
    let old = match OpenOptions::new().write(true).open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        old => Some(old?),
    };
    unlink()?;
    File::open(path.parent().ok_or(ErrorKind::InvalidInput)?)?.sync_all()?;
    match old {
        Some(old) if old.metadata()?.nlink() == 0 => erase(&old),
        _ => Ok(()),
    }
}

/// Replaces the card's file with another file in the same folder.
///
/// # Errors
/// If the folder cannot be written.
pub fn replace_by(path: &Path, other: &Path) -> anyhow::Result<()> {
    let folder = path.parent().context("the card's file has no folder")?;
    let _held = lock(folder)?;
    let _writable = Writable::make(folder)?;
    discard(path, || fs::rename(other, path)).with_context(|| format!("renaming {}", other.display()))
}

/// Removes a file from the card, and erases it.
///
/// # Errors
/// If the folder cannot be written.
pub fn remove(path: &Path) -> anyhow::Result<()> {
    let folder = path.parent().context("the file has no folder")?;
    let _held = lock(folder)?;
    let _writable = Writable::make(folder)?;
    discard(path, || fs::remove_file(path)).with_context(|| format!("removing {}", path.display()))
}

/// Serializes changes: both setup and the daemon make them.
fn lock(folder: &Path) -> anyhow::Result<Flock<File>> {
    let held = File::open(folder).with_context(|| format!("opening {}", folder.display()))?;
    Flock::lock(held, FlockArg::LockExclusive)
        .map_err(|(_, error)| error)
        .with_context(|| format!("locking {}", folder.display()))
}

/// Removes leftovers of a power cut, or makes a leftover the card's file if that is missing.
///
/// # Errors
/// If the folder cannot be written.
pub fn recover(path: &Path) -> anyhow::Result<()> {
    let Some(folder) = path.parent().filter(|_| leftovers(path).next().is_some()) else {
        return Ok(());
    };
    let (there, first) = (path.exists(), leftovers(path).next());
    if there && leftovers(path).all(|spare| same(path, &spare)) {
        return Ok(());
    }
    let _writable = Writable::make(folder)?;
    if let (false, Some(spare)) = (there, first) {
        fs::rename(&spare, path).with_context(|| format!("renaming {}", spare.display()))?;
    }
    tidy(path).with_context(|| format!("cleaning up next to {}", path.display()))?;
    File::open(folder)?.sync_all()?;
    Ok(())
}

/// Performs the first `steps` steps of a change, so that tests can simulate a power cut.
fn rewrite(path: &Path, new: &[u8], steps: usize) -> std::io::Result<()> {
    let folder = path.parent().ok_or(ErrorKind::InvalidInput)?;
    tidy(path)?;
    let spare = spares(path)
        .find(|spare| !spare.exists())
        .ok_or(ErrorKind::AlreadyExists)?;
    if steps == 0 {
        return Ok(());
    }
    let mut file = OpenOptions::new().write(true).create_new(true).open(&spare)?;
    if steps == 1 {
        return file.write_all(&new[..new.len() / 2]);
    }
    file.write_all(new)?;
    file.sync_all()?;
    drop(file);
    File::open(folder)?.sync_all()?;
    if steps == 2 {
        return Ok(());
    }
    // Erase leftovers with the old content while the old file is open: they may share its clusters.
    let _old = File::open(path).ok();
    let twins: Vec<PathBuf> = leftovers(path)
        .filter(|other| *other != spare && same(path, other))
        .collect();
    discard(path, || fs::rename(&spare, path))?;
    twins
        .iter()
        .try_for_each(|twin| erase(&OpenOptions::new().write(true).open(twin)?))
}

fn tidy(path: &Path) -> std::io::Result<()> {
    for spare in leftovers(path).filter(|spare| path.exists() && !same(path, spare)) {
        discard(&spare, || fs::remove_file(&spare))?;
    }
    Ok(())
}

/// True if both files have the same content. After a power cut during a rename, they may even share clusters.
pub(crate) fn same(one: &Path, other: &Path) -> bool {
    matches!((bytes(one), bytes(other)), (Ok(Some(one)), Ok(Some(other))) if one == other)
}

fn spares(path: &Path) -> impl Iterator<Item = PathBuf> + '_ {
    SPARES.iter().map(|extension| path.with_extension(extension))
}

fn leftovers(path: &Path) -> impl Iterator<Item = PathBuf> + '_ {
    spares(path).filter(|spare| spare.exists())
}

fn bytes(path: &Path) -> std::io::Result<Option<Vec<u8>>> {
    let file = match File::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    let mut bytes = Vec::new();
    file.take(MAX_READ).read_to_end(&mut bytes)?;
    Ok(Some(bytes))
}

/// Keeps the file system writable until dropped. Holds the mount point if it was read-only.
struct Writable(Option<PathBuf>);

impl Writable {
    fn make(folder: &Path) -> anyhow::Result<Self> {
        let flags = statvfs(folder)
            .with_context(|| format!("reading the mount flags of {}", folder.display()))?
            .flags();
        if !flags.contains(FsFlags::ST_RDONLY) {
            return Ok(Self(None));
        }
        let root = mount_point(folder)?;
        remount(&root, false)?;
        Ok(Self(Some(root)))
    }
}

impl Drop for Writable {
    fn drop(&mut self) {
        if let Some(root) = &self.0
            && let Err(error) = remount(root, true)
        {
            tracing::warn!(%error, at = %root.display(), "cannot remount the card read-only");
        }
    }
}

/// The highest folder on the same file system.
fn mount_point(folder: &Path) -> std::io::Result<PathBuf> {
    let mut at = folder.canonicalize()?;
    let device = fs::metadata(&at)?.dev();
    while let Some(above) = at.parent().map(Path::to_owned) {
        if fs::metadata(&above)?.dev() != device {
            break;
        }
        at = above;
    }
    Ok(at)
}

#[cfg(test)]
mod tests;

//! Files of copies that were removed: they stay for a day as `.removed-ID`, unless their room is needed. Whoever removed a volume by mistake
//! finds its file system in `data`.

use crate::kept::numbered;
use fsutil::aside;
use std::io;
use std::path::Path;
use std::time::Duration;

/// Begins the names of their folders.
const PREFIX: &str = ".removed-";
/// Says since when.
const NOTE: &str = "removed";
/// They stay so long.
pub(crate) const RETENTION: Duration = Duration::from_secs(24 * 3600);

/// Sets the folder of a copy aside.
pub(crate) fn set_aside(folder: &Path) -> io::Result<()> {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let mut place = folder.with_file_name(format!("{PREFIX}{name}"));
    if place.exists() {
        place = numbered(&place);
    }
    aside::note(&folder.join(NOTE))?;
    std::fs::rename(folder, place)
}

/// Removes those that were set aside so long ago.
pub(crate) fn discard(copies: &Path, age: Duration) -> io::Result<()> {
    for folder in folders(copies) {
        let is_older = match aside::is_older(&folder.join(NOTE), age) {
            // A power cut has left a part.
            Err(error) => error.kind() == io::ErrorKind::NotFound,
            Ok(is_older) => is_older,
        };
        if is_older {
            std::fs::remove_dir_all(folder)?;
        }
    }
    Ok(())
}

/// The room that they take.
pub(crate) fn size(copies: &Path) -> u64 {
    let files = folders(copies).filter_map(|folder| std::fs::metadata(folder.join("data")).ok());
    files.map(|file| file.len()).sum()
}

fn folders(copies: &Path) -> impl Iterator<Item = std::path::PathBuf> {
    let entries = std::fs::read_dir(copies).into_iter().flatten().flatten();
    entries
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX))
        .map(|entry| entry.path())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removed_copies_stay_until_they_are_old_or_in_the_way() {
        let copies = tempfile::tempdir().unwrap();
        let folder = copies.path().join("v1");
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("data"), "123").unwrap();
        set_aside(&folder).unwrap();
        assert!(!folder.exists());
        // The board had another copy of the volume on the same day.
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("data"), "45").unwrap();
        set_aside(&folder).unwrap();
        discard(copies.path(), RETENTION).unwrap();
        assert_eq!(size(copies.path()), 5);
        discard(copies.path(), Duration::ZERO).unwrap();
        assert_eq!(size(copies.path()), 0);
    }
}

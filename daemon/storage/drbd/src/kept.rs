//! Files of copies that the managers don't know and have not removed: the managers were restored to an earlier state, or belong to
//! another cluster. The files stay as `kept-ID` until a user removes them, or a manager assigns the copy again. If the copy has other
//! files by now, they stay as `kept-ID-1` and so on.

use std::io;
use std::path::{Path, PathBuf};

/// The prefix of their folders. No volume ID contains a hyphen.
const PREFIX: &str = "kept-";
/// The name of the file with the volume's name.
const NAME: &str = "name";

/// Renames a copy's folder to preserve it, and returns a message for the user. With `for_copy`, [`take_back`] finds it.
pub(crate) fn keep(folder: &Path, volume: &str, for_copy: bool) -> io::Result<String> {
    // This fails on a full card; the files are preserved anyway.
    let _ = std::fs::write(folder.join(NAME), volume);
    let mut kept = other_name(folder);
    if !for_copy {
        kept = numbered(&kept);
    } else if kept.exists() {
        std::fs::rename(&kept, numbered(&kept))?;
    }
    std::fs::rename(folder, &kept)?;
    Ok(in_words(&kept))
}

/// Preserves the files of all copies that are not listed, which would otherwise never be noticed.
pub(crate) fn keep_others(copies: &Path, is_listed: impl Fn(&str) -> bool) {
    for entry in std::fs::read_dir(copies).into_iter().flatten().flatten() {
        let id = entry.file_name().to_string_lossy().into_owned();
        if !model::is_id(&id) || is_listed(&id) {
            continue;
        }
        match keep(&entry.path(), &id, true) {
            Ok(text) => tracing::warn!("{text}"),
            Err(error) => tracing::warn!(%error, volume = id, "preserving a copy's files failed"),
        }
    }
}

/// The first free name of `NAME-1`, `NAME-2` and so on.
pub(crate) fn numbered(kept: &Path) -> PathBuf {
    let name = |number: u32| PathBuf::from(format!("{}-{number}", kept.display()));
    let mut names = (1..=u32::MAX).map(name);
    names.find(|name| !name.exists()).unwrap_or_else(|| name(0))
}

/// Makes kept files those of the volume's copy again, if that has none.
pub(crate) fn take_back(folder: &Path) -> io::Result<()> {
    let kept = other_name(folder);
    match kept.exists() && !folder.exists() {
        true => std::fs::rename(kept, folder),
        false => Ok(()),
    }
}

fn other_name(folder: &Path) -> PathBuf {
    let id = folder.file_name().unwrap_or_default().to_string_lossy();
    folder.with_file_name(format!("{PREFIX}{id}"))
}

/// Tells the user where files are kept, and what to do with them.
pub(crate) fn list(copies: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(copies).into_iter().flatten().flatten();
    let kept = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX));
    kept.map(|entry| in_words(&entry.path())).collect()
}

fn in_words(kept: &Path) -> String {
    let volume = std::fs::read_to_string(kept.join(NAME)).unwrap_or_default();
    let folder = kept.display();
    format!(
        "this board has kept files of volume {volume} that the managers did not know about: \"mount {folder}/data /mnt\" shows \
         them in /mnt/_data, \"rm -r {folder}\" removes them"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kept_files_are_named_and_come_back_with_their_volume() {
        let copies = tempfile::tempdir().unwrap();
        let folder = copies.path().join("v1");
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("data"), "123").unwrap();
        keep(&folder, "db", true).unwrap();
        assert!(!folder.exists());
        // Nobody needs their room so much.
        crate::removed::discard(copies.path(), std::time::Duration::ZERO).unwrap();
        let [kept] = &*list(copies.path()) else {
            panic!("one copy is kept")
        };
        assert!(
            kept.contains("volume db ") && kept.contains("kept-v1/data"),
            "{kept}"
        );
        take_back(&folder).unwrap();
        assert_eq!(std::fs::read_to_string(folder.join("data")).unwrap(), "123");
        assert!(list(copies.path()).is_empty());
        take_back(&folder).unwrap();
    }

    #[test]
    fn a_copy_gets_back_the_files_that_it_had_last() {
        let copies = tempfile::tempdir().unwrap();
        let folder = copies.path().join("v1");
        // The first ones had to make room for those of another board.
        for (content, for_copy) in [("1", false), ("2", true), ("3", true)] {
            std::fs::create_dir(&folder).unwrap();
            std::fs::write(folder.join("data"), content).unwrap();
            keep(&folder, "db", for_copy).unwrap();
        }
        assert_eq!(list(copies.path()).len(), 3);
        take_back(&folder).unwrap();
        assert_eq!(std::fs::read_to_string(folder.join("data")).unwrap(), "3");
        take_back(&folder).unwrap();
        assert_eq!(list(copies.path()).len(), 2);
    }
}

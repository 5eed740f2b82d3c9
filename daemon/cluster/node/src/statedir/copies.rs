//! Backup copies of the small files that hold this board's identity. If the card corrupted one of them, the board would lose its node
//! identity, and its containers with it.
//!
//! ```text
//! state/copies/node.json board.json join-key.json tls/node.key seal.key lock    as they were last written, or last proved good
//! ```
//! The copies belong to the membership, and end with it. A corrupt file is deleted when its copy replaces it: it may contain a key that a
//! later autolock would not seal.

use super::steps::{self, Step};
use anyhow::Context as _;
use fsutil::repairs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The folder of the copies. It has the layout of the state folder, so the same code reads both.
pub(super) const FOLDER: &str = "copies";
/// The node's key and certificate.
pub const NODE_KEY: &str = "tls/node.key";
/// The key that seals a manager's store.
pub const SEAL_KEY: &str = "seal.key";
/// With autolock, the key that seals both.
pub const LOCK: &str = "lock";
/// The files whose copies the previous release renews too. Of the others, it may have left a newer file without a checksum.
const ALWAYS_RENEWED: [&str; 3] = [super::membership::FILE, NODE_KEY, SEAL_KEY];

/// The folder of the copies.
pub fn folder(state: &Path) -> PathBuf {
    state.join(FOLDER)
}

/// Updates the copy of a file that was just written or has proved good. Both have a checksum afterwards.
///
/// # Errors
/// If the disk can't be used, or the file fails its checksum.
pub fn renew(state: &Path, file: &str) -> anyhow::Result<()> {
    let content = atomicfile::read(&state.join(file)).with_context(|| format!("reading {file}"))?;
    let copy = Path::new(FOLDER).join(file);
    let Some(content) = content else {
        if !state.join(&copy).exists() {
            return Ok(());
        }
        return steps::take(state, &[Step::Remove(copy)]);
    };
    if !content.is_verified {
        atomicfile::add_checksum(&state.join(file));
    }

    let copied = atomicfile::read(&state.join(&copy));
    if matches!(&copied, Ok(Some(copied)) if copied.bytes == content.bytes) {
        atomicfile::add_checksum(&state.join(&copy));
        return Ok(());
    }

    steps::take(state, &[Step::Write(copy, content.bytes)]).with_context(|| format!("copying {file}"))?;
    if copied.is_err() {
        repairs::record(state, &format!("the copy of {file} was damaged, and was renewed"));
    }
    Ok(())
}

/// The same, but a failure is only logged. A copy that could not be written is removed: a manager must not vote under an old Raft ID.
pub fn try_renew(state: &Path, file: &str) {
    let Err(error) = renew(state, file) else {
        return;
    };

    // The copy of an unreadable file is all that the next start has.
    let is_stale = atomicfile::read(&state.join(file)).is_ok();
    let removed = is_stale && steps::take(state, &[Step::Remove(Path::new(FOLDER).join(file))]).is_ok();
    tracing::warn!(
        error = format!("{error:#}"),
        removed,
        "writing the copy of a state file failed"
    );
}

/// Loads a state file with `read`, which is passed the folder. A corrupt or missing file is restored from its copy.
///
/// # Errors
/// Those of `read` if there is no copy, or that is damaged as well; or if the disk can't be written.
pub fn load<T>(
    state: &Path,
    file: &str,
    read: impl Fn(&Path) -> anyhow::Result<Option<T>>,
) -> anyhow::Result<Option<T>> {
    let found = read(state);
    if matches!(found, Ok(Some(_))) && !is_overruled(state, file) {
        return found;
    }
    let Ok(Some(copied)) = read(&folder(state)) else {
        return found;
    };

    if let Err(error) = found {
        tracing::warn!(file, error = format!("{error:#}"), "reading a state file failed");
    }
    restore(state, file)?;
    Ok(Some(copied))
}

/// True if a file without a checksum differs from a copy that has one.
fn is_overruled(state: &Path, file: &str) -> bool {
    let both = [state.join(file), folder(state).join(file)].map(|path| atomicfile::read(&path));
    let [Ok(Some(own)), Ok(Some(copy))] = both else {
        return false;
    };
    ALWAYS_RENEWED.contains(&file) && !own.is_verified && copy.is_verified && own.bytes != copy.bytes
}

/// True if a file has a readable copy with other content.
pub fn differs(state: &Path, file: &str) -> bool {
    let copy = atomicfile::read(&folder(state).join(file)).ok().flatten();
    copy.is_some_and(|copy| std::fs::read(state.join(file)).is_ok_and(|own| own != copy.bytes))
}

/// Replaces a file by its copy, and records the repair.
///
/// # Errors
/// If the copy can't be read, or the disk can't be written.
pub fn restore(state: &Path, file: &str) -> anyhow::Result<()> {
    let copy =
        atomicfile::read(&folder(state).join(file)).and_then(|copy| Ok(copy.ok_or(ErrorKind::NotFound)?));
    let copy = copy.with_context(|| format!("reading the copy of {file}"))?;

    let is_there = state.join(file).exists();
    match steps::take(state, &[Step::Write(file.into(), copy.bytes)]) {
        // A full card can't take a new file, but the copy can still be renamed.
        Err(_) if is_there => steps::take(state, &[Step::Move(Path::new(FOLDER).join(file), file.into())])?,
        written => written?,
    }

    let cause = if is_there { "damaged" } else { "missing" };
    repairs::record(
        state,
        &format!("{file} was {cause}, and was restored from its copy"),
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::tests::{keeps_checksums, repaired, replace};
    use super::*;
    use std::fs;

    /// A whole file is a number.
    fn number(state: &Path, file: &str) -> anyhow::Result<Option<u32>> {
        load(state, file, |dir| Ok(atomicfile::read_json(&dir.join(file))?))
    }

    #[test]
    fn a_copy_takes_the_place_of_a_damaged_or_missing_file() {
        let dir = tempfile::tempdir().unwrap();
        let (state, file) = (dir.path(), dir.path().join(SEAL_KEY));
        fs::write(&file, "damaged").unwrap();
        assert!(number(state, SEAL_KEY).is_err(), "no copy");
        for number in [7, 8] {
            atomicfile::write_json(&file, &number).unwrap();
            renew(state, SEAL_KEY).unwrap();
        }

        fs::write(&file, "damaged").unwrap();
        assert_eq!(number(state, SEAL_KEY).unwrap(), Some(8));
        fs::remove_file(&file).unwrap();
        assert_eq!(number(state, SEAL_KEY).unwrap(), Some(8));
        assert_eq!(
            repaired(state),
            ["damaged", "missing"].map(|how| format!("seal.key was {how}, and was restored from its copy"))
        );

        // What is removed on purpose has no copy either.
        fs::remove_file(&file).unwrap();
        renew(state, SEAL_KEY).unwrap();
        assert_eq!(number(state, SEAL_KEY).unwrap(), None);
    }

    #[test]
    fn a_damaged_copy_takes_no_place() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path();
        for folder in ["tls", "copies/tls"] {
            fs::create_dir_all(state.join(folder)).unwrap();
            fs::write(state.join(folder).join("node.key"), folder).unwrap();
        }
        assert!(number(state, NODE_KEY).is_err());
        assert_eq!(fs::read_to_string(state.join(NODE_KEY)).unwrap(), "tls");
    }

    #[test]
    fn a_file_that_only_parses_never_replaces_its_copy() {
        let dir = tempfile::tempdir().unwrap();
        let (state, file) = (dir.path(), dir.path().join(SEAL_KEY));
        if !keeps_checksums(state) {
            return;
        }
        replace(&file, "8");
        renew(state, SEAL_KEY).unwrap();

        fs::write(&file, "9").unwrap();
        try_renew(state, SEAL_KEY);
        assert_eq!(number(state, SEAL_KEY).unwrap(), Some(8));
        replace(&file, "9");
        assert_eq!(number(state, SEAL_KEY).unwrap(), Some(8));

        fs::write(folder(state).join(SEAL_KEY), "9").unwrap();
        renew(state, SEAL_KEY).unwrap();
        assert!(!differs(state, SEAL_KEY));
        assert_eq!(
            repaired(state)[1],
            "the copy of seal.key was damaged, and was renewed"
        );
    }

    #[test]
    fn a_lock_that_the_previous_release_has_changed_stays() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path();
        atomicfile::write_json(&state.join(LOCK), &8).unwrap();
        renew(state, LOCK).unwrap();
        replace(&state.join(LOCK), "9");
        assert_eq!(number(state, LOCK).unwrap(), Some(9));
    }
}

//! Backup copies of the small files that hold this board's identity. If the card corrupted one of them, the board would lose its node
//! identity, and its containers with it.
//!
//! ```text
//! state/copies/node.json tls/node.key seal.key    as they were when they were last written, or read whole
//! ```
//! A corrupt file is deleted when its copy replaces it: it may contain a key that a later autolock would not seal.

use super::steps::{self, Step};
use anyhow::Context as _;
use std::io::ErrorKind;
use std::path::Path;

/// The folder of the copies. It has the layout of the state folder, so the same code reads both.
pub(super) const FOLDER: &str = "copies";
/// The node's key and certificate.
pub const NODE_KEY: &str = "tls/node.key";
/// The key that seals a manager's store.
pub const SEAL_KEY: &str = "seal.key";

/// Updates the copy of a file that was just written or read.
///
/// # Errors
/// If the disk can't be used.
pub fn renew(state: &Path, file: &str) -> anyhow::Result<()> {
    let copy = Path::new(FOLDER).join(file);
    let step = match std::fs::read(state.join(file)) {
        Ok(content) if std::fs::read(state.join(&copy)).is_ok_and(|copied| copied == content) => {
            return Ok(());
        }
        Ok(content) => Step::Write(copy, content),
        Err(error) if error.kind() == ErrorKind::NotFound => Step::Remove(copy),
        Err(error) => return Err(error).with_context(|| format!("reading {file}")),
    };
    steps::take(state, &[step]).with_context(|| format!("copying {file}"))
}

/// The same, but a failure is only logged, and the stale copy is removed: a manager must not vote under an old Raft ID.
pub fn try_renew(state: &Path, file: &str) {
    if let Err(error) = renew(state, file) {
        let removed = steps::take(state, &[Step::Remove(Path::new(FOLDER).join(file))]);
        tracing::warn!(
            error = format!("{error:#}"),
            removed = removed.is_ok(),
            "writing the copy of a state file failed"
        );
    }
}

/// Loads a state file with `read`, which is passed the folder. A corrupt or missing file is restored from its copy, with a message for
/// the user in `repairs`.
///
/// # Errors
/// Those of `read` if there is no copy, or that is damaged as well; or if the disk can't be written.
pub fn load<T>(
    state: &Path,
    file: &str,
    repairs: &mut Vec<String>,
    read: impl Fn(&Path) -> anyhow::Result<Option<T>>,
) -> anyhow::Result<Option<T>> {
    let found = read(state);
    if matches!(found, Ok(Some(_))) {
        return found;
    }
    let copies = state.join(FOLDER);
    let Ok(Some(copied)) = read(&copies) else {
        return found;
    };
    let content = std::fs::read(copies.join(file)).with_context(|| format!("reading the copy of {file}"))?;
    let placed = steps::take(state, &[Step::Write(file.into(), content)]);
    placed.or_else(|error| match state.join(file).exists() {
        // A full card can't take a new file, but the copy can still be renamed.
        true => steps::take(state, &[Step::Move(Path::new(FOLDER).join(file), file.into())]),
        false => Err(error),
    })?;
    let cause = match found {
        Err(error) => format!("was damaged ({error:#})"),
        Ok(_) => "was missing".to_owned(),
    };
    let text = format!(
        "{} {cause}, and was restored from its copy: the card may be failing",
        state.join(file).display()
    );
    tracing::error!("{text}");
    repairs.push(text);
    Ok(Some(copied))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    /// A whole file is a number.
    fn read(dir: &Path) -> anyhow::Result<Option<u32>> {
        match fs::read_to_string(dir.join(NODE_KEY)) {
            Ok(text) => Ok(Some(text.parse()?)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    #[test]
    fn a_copy_takes_the_place_of_a_damaged_or_missing_file() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path();
        let file = state.join(NODE_KEY);
        fs::create_dir(state.join("tls")).unwrap();
        let mut repairs = Vec::new();
        fs::write(&file, "damaged").unwrap();
        assert!(load(state, NODE_KEY, &mut repairs, read).is_err(), "no copy");
        for number in ["7", "8"] {
            fs::write(&file, number).unwrap();
            renew(state, NODE_KEY).unwrap();
        }

        fs::write(&file, "damaged").unwrap();
        for _ in 0..2 {
            assert_eq!(load(state, NODE_KEY, &mut repairs, read).unwrap(), Some(8));
        }
        assert!(
            repairs.len() == 1 && repairs[0].contains("tls/node.key was damaged"),
            "{repairs:?}"
        );

        fs::remove_file(&file).unwrap();
        assert_eq!(load(state, NODE_KEY, &mut repairs, read).unwrap(), Some(8));
        assert!(repairs[1].contains("was missing"), "{repairs:?}");

        // What is removed on purpose has no copy either.
        fs::remove_file(&file).unwrap();
        renew(state, NODE_KEY).unwrap();
        assert_eq!(load(state, NODE_KEY, &mut repairs, read).unwrap(), None);
    }

    #[test]
    fn a_damaged_copy_takes_no_place() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path();
        for folder in ["tls", "copies/tls"] {
            fs::create_dir_all(state.join(folder)).unwrap();
            fs::write(state.join(folder).join("node.key"), folder).unwrap();
        }
        assert!(load(state, NODE_KEY, &mut Vec::new(), read).is_err());
        assert_eq!(fs::read_to_string(state.join(NODE_KEY)).unwrap(), "tls");
    }
}

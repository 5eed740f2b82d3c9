//! The format versions of the files in the state folder, recorded in `formats.json`.
//!
//! They are checked before anything else in the folder is opened. A release that finds an unknown format stops, names the required
//! release, and changes nothing: misread state would be lost. Added fields are not a new format, as every reader ignores unknown fields
//! and has defaults for missing ones.
//!
//! A release that brings a new format also reads the one before it. It writes the new one only once it is confirmed, and notes that
//! by [`note`]: a board whose new system is not healthy starts the old one again, which must still read its state.
//! `daemon/docs/design/state.md#formats` lists each new format with the commit that brought it.
//!
//! A damaged file is set aside and counts as missing. The store of a newer release is still refused then, as it has its format in itself.

use super::steps::{self, Step};
use anyhow::{Context as _, bail};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// The file's name.
const FILE: &str = "formats.json";
/// The format of state without this file.
const FIRST: u32 = 1;
/// The store's folder, and its newest format.
const STORE: (&str, u32) = ("raft", store::JOURNAL);
/// Files and folders of the state folder, and the newest format that this release reads.
const KNOWN: [(&str, u32); 26] = [
    ("board.json", 1),
    ("node.json", 1),
    ("join-key.json", 1),
    ("tls", 1),
    ("seal.key", 1),
    ("lock", 1),
    ("wireguard.key", 1),
    STORE,
    ("agent", 1),
    ("containers", 1),
    ("volumes", 1),
    ("disk-id.json", 1),
    ("transfers", 1),
    ("disks", 1),
    ("replicated", 1),
    ("joining", 1),
    ("containerd.json", 1),
    ("alerts.json", 1),
    ("removed-images.json", 1),
    ("backup-cache", 1),
    ("backup-checkpoint.json", 1),
    ("set-aside", 1),
    ("history", 1),
    ("app-stores", 1),
    ("expected-marks.json", 1),
    (fsutil::repairs::FILE, 1),
];

/// The formats of a state folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Formats {
    /// The release that wrote this, for messages only.
    release: String,
    /// By file or folder name. Entries that this release does not know are preserved.
    formats: BTreeMap<String, u32>,
}

/// Rejects the state of a newer release, and records all missing formats.
///
/// # Errors
/// If something in the folder has a newer format. Nothing has been changed then.
pub fn check(state: &Path) -> anyhow::Result<()> {
    let found = read(state).unwrap_or_else(|error| {
        set_aside(state, &error);
        None
    });
    let wanted = merge(found.as_ref(), env!("CARGO_PKG_VERSION"))
        .with_context(|| format!("{} was left as it is", state.display()))?;
    if found.as_ref().map(|found| &found.formats) == Some(&wanted.formats) {
        atomicfile::add_checksum(&state.join(FILE));
        return Ok(());
    }
    // Only first formats are added here, and they are the default anyway: a full card must not stop the board.
    if let Err(error) = write(state, &wanted) {
        tracing::warn!(
            error = format!("{error:#}"),
            "writing formats.json failed, retrying at the next start"
        );
    }
    Ok(())
}

fn set_aside(state: &Path, why: &anyhow::Error) {
    tracing::warn!(error = format!("{why:#}"), "reading {FILE} failed");
    let aside = format!("{FILE}.damaged");
    match steps::take(state, &[Step::Move(FILE.into(), aside.into())]) {
        Ok(()) => fsutil::repairs::record(state, &format!("{FILE} was damaged, and was written anew")),
        Err(error) => tracing::warn!(error = format!("{error:#}"), "setting {FILE} aside failed"),
    }
}

/// True once the store may be written in a format, which is then recorded. While the running system is on trial, that requires
/// the format to be recorded already, as the previous system must be able to read it.
pub fn store_may_have(state: &Path, board_root: &Path, wanted: u32) -> bool {
    let name = STORE.0;
    let known = read(state).ok().flatten();
    let known = known.and_then(|known| known.formats.get(name).copied());
    if known.is_some_and(|format| format >= wanted) {
        return true;
    }
    if appliance::slots::running(&appliance::slots::Paths::below(board_root)).trial {
        return false;
    }
    let noted = note(state, (name, wanted));
    if let Err(error) = &noted {
        tracing::warn!(error = format!("{error:#}"), "the store keeps its old format");
    }
    noted.is_ok()
}

/// Records that a newer format is about to be written: older releases reject the state from now on.
fn note(state: &Path, (name, format): (&str, u32)) -> anyhow::Result<()> {
    let mut formats = read(state)?.unwrap_or_default();
    if formats.formats.get(name).is_some_and(|noted| *noted >= format) {
        return Ok(());
    }
    formats.formats.insert(name.to_owned(), format);
    formats.release = env!("CARGO_PKG_VERSION").to_owned();
    write(state, &formats)
}

/// Records the formats in a copy of the cluster that this release has just written, for the restore.
///
/// # Errors
/// If the disk can't be written.
pub fn write_copied(to: &Path) -> anyhow::Result<()> {
    let formats = KNOWN.map(|(name, format)| (name.to_owned(), format));
    let mut formats = Formats {
        release: env!("CARGO_PKG_VERSION").to_owned(),
        formats: formats.into(),
    };
    // A copy has no log, so releases without the journal can restore it.
    formats.formats.insert(STORE.0.to_owned(), store::SNAPSHOT_FILES);
    write(to, &formats)
}

/// Refuses such a copy if a newer release has written it, by the content of its `formats.json`.
///
/// # Errors
/// Names the release that is needed.
pub fn check_copied(content: &[u8]) -> anyhow::Result<()> {
    let found: Formats = serde_json::from_slice(content).context("reading the format list of the copy")?;
    merge(Some(&found), env!("CARGO_PKG_VERSION")).map(drop)
}

fn read(state: &Path) -> anyhow::Result<Option<Formats>> {
    Ok(atomicfile::read_json(&state.join(FILE))?)
}

fn write(state: &Path, formats: &Formats) -> anyhow::Result<()> {
    let text = serde_json::to_vec_pretty(formats)?;
    let path = state.join(FILE);
    atomicfile::write(&path, &text, atomicfile::PRIVATE)
        .with_context(|| format!("writing {}", path.display()))
}

/// The formats to be noted, given those that were found.
fn merge(found: Option<&Formats>, release: &str) -> anyhow::Result<Formats> {
    let mut formats = found.map(|found| found.formats.clone()).unwrap_or_default();
    for (name, known) in KNOWN {
        let there = formats.get(name).copied().unwrap_or(FIRST);
        if there > known {
            let writer = found.map(|found| found.release.as_str()).unwrap_or_default();
            bail!(
                "{name} is in format {there}, written by Bramble {writer}; this is Bramble {release}, which reads up to format \
                 {known}: install that release or a later one on this board"
            );
        }
        formats.insert(name.to_owned(), there);
    }
    Ok(Formats {
        release: release.to_owned(),
        formats,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_without_the_file_is_taken_over_and_noted_once() {
        let dir = tempfile::tempdir().unwrap();
        check(dir.path()).unwrap();
        let path = dir.path().join(FILE);
        let noted: Formats = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        assert_eq!(noted.formats["raft"], 1);
        let written = std::fs::metadata(&path).unwrap().modified().unwrap();
        check(dir.path()).unwrap();
        assert_eq!(
            std::fs::metadata(&path).unwrap().modified().unwrap(),
            written,
            "a start writes nothing"
        );
    }

    #[test]
    fn state_of_a_newer_release_is_refused_and_left_as_it_is() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FILE);
        let newer = r#"{"release": "9.1.0", "formats": {"raft": 4, "replicas": 1}}"#;
        std::fs::write(&path, newer).unwrap();
        let error = format!("{:#}", check(dir.path()).unwrap_err());
        for part in ["left as it is", "raft is in format 4", "Bramble 9.1.0", "install"] {
            assert!(error.contains(part), "{error}");
        }
        assert_eq!(std::fs::read_to_string(&path).unwrap(), newer);
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_copy_of_a_newer_release_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        write_copied(dir.path()).unwrap();
        check_copied(&std::fs::read(dir.path().join(FILE)).unwrap()).unwrap();
        let newer = br#"{"release": "9.1.0", "formats": {"raft": 99}}"#;
        let error = format!("{:#}", check_copied(newer).unwrap_err());
        assert!(error.contains("written by Bramble 9.1.0"), "{error}");
    }

    #[test]
    fn the_stores_newest_format_is_noted_once_the_system_is_not_on_trial() {
        let (state, board) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        check(state.path()).unwrap();
        let noted = || read(state.path()).unwrap().unwrap().formats["raft"];
        let firmware = board.path().join("proc/device-tree/chosen/bootloader");
        std::fs::create_dir_all(&firmware).unwrap();
        std::fs::write(firmware.join("partition"), [0, 0, 0, 3]).unwrap();
        std::fs::write(firmware.join("tryboot"), [0, 0, 0, 1]).unwrap();
        assert!(!store_may_have(state.path(), board.path(), 2));
        assert_eq!(noted(), 1);
        std::fs::write(firmware.join("tryboot"), [0; 4]).unwrap();
        assert!(store_may_have(state.path(), board.path(), 2));
        assert_eq!(noted(), 2);
        check(state.path()).unwrap();
        assert_eq!(noted(), 2, "a restart leaves it");
        std::fs::write(firmware.join("tryboot"), [0, 0, 0, 1]).unwrap();
        assert!(
            store_may_have(state.path(), board.path(), 2),
            "the system before this one wrote it"
        );
        assert!(!store_may_have(state.path(), board.path(), 3));
    }

    /// A later release could change none of them otherwise: this one would take what it can't read for missing.
    #[test]
    fn all_that_the_state_folder_is_said_to_have_has_a_format() {
        let table = include_str!("mod.rs").lines();
        let names = table
            .filter_map(|line| line.strip_prefix("//! | `")?.split(" | ").next())
            .flat_map(|names| names.split('`').step_by(2))
            .map(|name| name.trim_end_matches('/'));
        let names: Vec<&str> = names.filter(|name| !name.is_empty()).collect();
        assert!(names.contains(&"seal.key"), "{names:?}");
        for name in names {
            let needs_none = [FILE, "copies", "reset"].contains(&name);
            assert!(
                needs_none || KNOWN.iter().any(|(known, _)| *known == name),
                "{name}"
            );
        }
    }

    #[test]
    fn formats_of_newer_releases_stay_noted() {
        let found = Formats {
            release: "9.1.0".into(),
            formats: [("replicas".to_owned(), 3)].into(),
        };
        let merged = merge(Some(&found), "1.0.0").unwrap();
        assert_eq!(merged.formats["replicas"], 3);
        assert_eq!(merged.formats.len(), KNOWN.len() + 1);
    }

    #[test]
    fn a_card_that_cannot_be_written_keeps_no_board_from_its_work() {
        let dir = tempfile::tempdir().unwrap();
        // Nothing can be written to a folder that is not there, not even by root.
        let state = dir.path().join("missing");
        check(&state).unwrap();
        assert!(!state.exists());
    }

    #[test]
    fn a_damaged_file_is_set_aside_and_written_anew() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(FILE), "{").unwrap();
        check(dir.path()).unwrap();
        assert_eq!(read(dir.path()).unwrap().unwrap().formats["raft"], FIRST);
        let aside = dir.path().join("formats.json.damaged");
        assert_eq!(std::fs::read_to_string(aside).unwrap(), "{");
        assert_eq!(
            super::super::tests::repaired(dir.path()),
            ["formats.json was damaged, and was written anew"]
        );
    }
}

//! The list of this board's copies, stored on its card: after a power cut, containers start before any manager is reachable, and must
//! not get an empty local volume in place of a replicated one.

use model::VolumeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// Its name in the folder of copies.
const FILE: &str = "volumes.json";
/// The name of a damaged one that was set aside. Without another one beside it, the list is lost.
const DAMAGED: &str = "volumes.json.damaged";

/// Facts about a copy that are known without a manager.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Known {
    pub name: String,
    pub number: u16,
}

/// Copies, by the volumes' ids.
pub(crate) type KnownCopies = BTreeMap<VolumeId, Known>;

/// Reads the list. A damaged one is set aside.
///
/// # Errors
/// A message for the user if the list is lost, until a new one is written.
pub(crate) fn read(folder: &Path) -> Result<KnownCopies, String> {
    let (file, aside) = (folder.join(FILE), folder.join(DAMAGED));
    let cause = match atomicfile::read_json(&file) {
        Ok(Some(known)) => return Ok(known),
        Ok(None) if !aside.exists() => return Ok(KnownCopies::new()),
        Ok(None) => format!("{} was damaged", file.display()),
        Err(error) => match std::fs::rename(&file, &aside) {
            Ok(()) => {
                let what = "the list of replicated volumes was damaged, and was set aside";
                fsutil::repairs::record(folder.parent().unwrap_or(folder), what);
                error.to_string()
            }
            Err(failed) => format!("{error}; setting it aside failed: {failed}"),
        },
    };
    Err(format!(
        "{cause}. The file lists this board's replicated volumes, which stay closed on this board until a manager sends the list \
         again. See {DAMAGED}; the card may be failing"
    ))
}

/// Reads the list on a best-effort basis, and changes nothing.
pub(crate) fn peek(folder: &Path) -> KnownCopies {
    atomicfile::read_json(&folder.join(FILE))
        .ok()
        .flatten()
        .unwrap_or_default()
}

pub(crate) fn write(folder: &Path, known: &KnownCopies) -> io::Result<()> {
    std::fs::create_dir_all(folder)?;
    atomicfile::write_json(&folder.join(FILE), known)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_list_is_lost_until_there_is_a_new_one() {
        let state = tempfile::tempdir().unwrap();
        let folder = state.path().join("replicated");
        assert_eq!(read(&folder), Ok(KnownCopies::new()));
        write(&folder, &KnownCopies::new()).unwrap();
        std::fs::write(folder.join(FILE), [0; 5]).unwrap();
        // The power may go again before a manager answers.
        for _ in 0..2 {
            let lost = read(&folder).unwrap_err();
            assert!(
                lost.contains("volumes.json") && lost.contains("stay closed"),
                "{lost}"
            );
            assert_eq!(std::fs::read(folder.join(DAMAGED)).unwrap(), [0; 5]);
        }
        write(&folder, &KnownCopies::new()).unwrap();
        assert_eq!(read(&folder), Ok(KnownCopies::new()));
    }
}

//! Small files that their owners make anew when they are missing. A damaged one is removed before its owner reads it.

use fsutil::repairs;
use std::io::ErrorKind;
use std::path::Path;

/// Tells whether content without a checksum may be whole.
type IsPlausible = fn(&[u8]) -> bool;

/// The files. `join-key.json` is one of them only if it has no copy: the settings or the cluster then have to supply the key.
const FILES: [(&str, IsPlausible); 5] = [
    (super::membership::WIREGUARD, is_key),
    (super::join_key::FILE, is_json),
    ("disk-id.json", is_json),
    ("expected-marks.json", is_json),
    ("alerts.json", is_json),
];

fn is_key(bytes: &[u8]) -> bool {
    bytes.len() == 32 && bytes != [0; 32]
}

fn is_json(bytes: &[u8]) -> bool {
    serde_json::from_slice::<serde::de::IgnoredAny>(bytes).is_ok()
}

/// Removes the damaged ones, and gives a checksum to those of earlier releases.
pub(super) fn check(state: &Path) {
    for (name, is_plausible) in FILES {
        let path = state.join(name);
        let is_whole = match atomicfile::read(&path) {
            Ok(Some(content)) => is_plausible(&content.bytes),
            Err(error) if error.kind() == ErrorKind::InvalidData => false,
            // Its owner reports a card that can't be read.
            Ok(None) | Err(_) => continue,
        };
        if is_whole {
            atomicfile::add_checksum(&path);
            continue;
        }

        match atomicfile::remove(&path) {
            Ok(()) => repairs::record(state, &format!("{name} was damaged, and was discarded")),
            Err(error) => tracing::warn!(name, %error, "removing a damaged state file failed"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::repaired;
    use super::*;

    #[test]
    fn zeros_are_no_key() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path();
        std::fs::write(state.join("wireguard.key"), [0; 32]).unwrap();
        std::fs::write(state.join("disk-id.json"), r#""0a1b""#).unwrap();

        check(state);
        assert!(!state.join("wireguard.key").exists() && state.join("disk-id.json").exists());
        assert_eq!(repaired(state), ["wireguard.key was damaged, and was discarded"]);
    }
}

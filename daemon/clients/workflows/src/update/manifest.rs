//! A bundle's manifest. A RAUC bundle in the "verity" format ends with its signature, which contains the manifest as plain text, and the
//! signature's length as eight big-endian bytes (RAUC's reference, "Bundle Formats"). Nothing is verified here: every board checks the
//! signature itself.

use anyhow::{Context as _, bail};
use model::Protocol;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;

/// Largest signature that is read, in bytes: RAUC's own limit.
const MAX_SIGNATURE: u64 = 64 << 10;

/// A bundle's manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Manifest {
    /// The boards that it is for.
    pub compatible: String,
    /// Its version.
    pub version: String,
    /// The protocol version of its daemon; absent before version 2.
    #[serde(default)]
    pub protocol: Option<Protocol>,
}

/// Reads it from a file.
///
/// # Errors
/// If the file cannot be read, or is not such a bundle.
pub(crate) fn read(path: &Path) -> anyhow::Result<Manifest> {
    let reading = || format!("reading {}", path.display());
    let mut file = File::open(path).with_context(reading)?;
    let size = file.metadata().with_context(reading)?.len();
    let mut length = [0; 8];
    if size < 8 {
        bail!("{} is not a RAUC bundle: the file is too short", path.display());
    }
    file.seek(SeekFrom::Start(size - 8)).with_context(reading)?;
    file.read_exact(&mut length).with_context(reading)?;
    let length = u64::from_be_bytes(length);
    if length == 0 || length > MAX_SIGNATURE || length > size - 8 {
        bail!("{} is not a RAUC bundle", path.display());
    }
    file.seek(SeekFrom::Start(size - 8 - length))
        .with_context(reading)?;
    let mut signature = Vec::new();
    file.take(length)
        .read_to_end(&mut signature)
        .with_context(reading)?;
    find(&signature).with_context(|| {
        format!(
            "{}: its signature contains no manifest with a version: build the bundle in the verity format \
             and with a version, as image/bundle does",
            path.display()
        )
    })
}

/// Parses the section `[update]` of the manifest in a signature.
fn find(signature: &[u8]) -> Option<Manifest> {
    const SECTION: &[u8] = b"[update]";
    let at = signature
        .windows(SECTION.len())
        .position(|bytes| bytes == SECTION)?;
    let (mut compatible, mut version, mut protocol) = (None, None, None);
    for line in signature[at + SECTION.len()..]
        .split(|byte| *byte == b'\n')
        .skip(1)
    {
        let Ok(line) = std::str::from_utf8(line) else {
            break;
        };
        match line.split_once('=') {
            Some(("compatible", value)) => compatible = Some(value.trim().to_owned()),
            Some(("version", value)) => version = Some(value.trim().to_owned()),
            Some(("build", value)) => protocol = Protocol::of_bundle(value.trim()),
            None if line.starts_with('[') => break,
            _ => {}
        }
    }
    Some(Manifest {
        compatible: compatible?,
        version: version.filter(|version| !version.is_empty())?,
        protocol,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bundle(signature: &[u8]) -> anyhow::Result<Manifest> {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut all = b"squashfs".to_vec();
        all.extend_from_slice(signature);
        all.extend_from_slice(&(signature.len() as u64).to_be_bytes());
        std::fs::write(file.path(), all).unwrap();
        read(file.path())
    }

    #[test]
    fn the_manifest_is_found_in_the_signature() {
        let manifest = b"\x30\x82\xff[update]\ncompatible=bramble-arm64\nversion=2026.11\nbuild=protocol-3\n\n[bundle]\nformat=verity\nversion=no\n\xa0\x82";
        let read = bundle(manifest).unwrap();
        assert_eq!(
            (read.compatible.as_str(), read.version.as_str()),
            ("bramble-arm64", "2026.11")
        );
        assert_eq!(read.protocol, Some(Protocol(3)));
    }

    #[test]
    fn other_files_are_refused_with_an_explanation() {
        for (signature, says) in [
            (&b""[..], "not a RAUC bundle"),
            (b"\x30\x82 plain format", "verity"),
            (b"[update]\ncompatible=x\n[bundle]\nversion=1\n", "version"),
        ] {
            let error = format!("{:#}", bundle(signature).unwrap_err());
            assert!(error.contains(says), "{error}");
        }
        assert!(read(Path::new("/nonexistent")).is_err());
    }
}

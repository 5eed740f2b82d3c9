//! Additional CA certificates for registries: a file beside `bramble.toml`, and Docker's certificate folder.

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};

/// The file for all registries.
const FILE: &str = "registries.pem";
/// Has a folder `host[:port]` for each registry, with files `*.crt`.
pub(super) const DOCKERS: &str = "/etc/docker/certs.d";
/// The maximum size of a file, in bytes.
const MAX_SIZE: u64 = 1 << 20;

/// A file of certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegistryAuthority {
    /// The only registry that they count for; none for all registries.
    pub registry: Option<String>,
    /// The certificates.
    pub pem: Vec<u8>,
}

/// Reads the file beside each of the `settings` files, and Docker's folder. Files that can't be used become `problems`.
pub(super) fn read(settings: &[&Path], dockers: &Path, problems: &mut Vec<String>) -> Vec<RegistryAuthority> {
    let mut files: Vec<_> = settings
        .iter()
        .map(|path| (None, path.with_file_name(FILE)))
        .collect();
    files.dedup();
    for folder in entries(dockers) {
        let registry = folder.file_name().map(|name| name.to_string_lossy().into_owned());
        let own = entries(&folder).filter(|path| path.extension().is_some_and(|kind| kind == "crt"));
        files.extend(own.map(|path| (registry.clone(), path)));
    }
    let mut all = Vec::new();
    for (registry, path) in files {
        match certificates(&path) {
            Ok(pem) => all.push(RegistryAuthority { registry, pem }),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => problems.push(format!("reading {}: {error}", path.display())),
        }
    }
    all
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| entry.path())
}

fn certificates(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?
        .take(MAX_SIZE)
        .read_to_end(&mut bytes)?;
    // Notepad may begin a file with a byte order mark.
    let pem = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match found {
        Ok(found) if !found.is_empty() => Ok(pem.to_vec()),
        _ => Err(std::io::Error::other(
            "expected PEM certificates, each beginning with -----BEGIN CERTIFICATE-----",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_are_found_beside_the_card_and_in_dockers_folder() {
        let pem = "-----BEGIN CERTIFICATE-----\r\nAAAA\r\n-----END CERTIFICATE-----\r\n";
        let dir = tempfile::tempdir().unwrap();
        let (card, dockers) = (dir.path().join("bramble.toml"), dir.path().join("certs.d"));
        let mut problems = Vec::new();
        assert!(read(&[&card], &dockers, &mut problems).is_empty() && problems.is_empty());
        let own = dockers.join("r.lan:5000");
        std::fs::create_dir_all(&own).unwrap();
        std::fs::write(dir.path().join(FILE), format!("\u{feff}{pem}")).unwrap();
        for (name, text) in [("ca.crt", pem), ("client.key", "key"), ("binary.crt", "0\u{82}")] {
            std::fs::write(own.join(name), text).unwrap();
        }
        let found = read(&[&card], &dockers, &mut problems);
        let registries: Vec<_> = found.iter().map(|one| one.registry.as_deref()).collect();
        assert_eq!(registries, [None, Some("r.lan:5000")]);
        assert_eq!(found[0].pem, pem.as_bytes());
        assert!(
            problems.len() == 1 && problems[0].contains("binary.crt"),
            "{problems:?}"
        );
    }
}

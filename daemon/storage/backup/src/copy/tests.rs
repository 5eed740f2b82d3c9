//! Folders that are copied while they change.

use super::*;
use crate::Report;
use crate::tests::{fill, seen};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// A volume and its copy.
struct Pair {
    folder: tempfile::TempDir,
    known: Known,
}

impl Pair {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir_all(folder.path().join("from/_data")).unwrap();
        fs::create_dir(folder.path().join("to")).unwrap();
        Self {
            folder,
            known: Known::default(),
        }
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("from/_data")
    }

    fn stream(&self) -> Vec<u8> {
        let known = Known::from_bytes(&self.known.to_bytes()).unwrap();
        let mut stream = Vec::new();
        let entries = ["_data".to_owned()];
        send(&self.folder.path().join("from"), &entries, &known, &mut stream).unwrap();
        stream
    }

    /// Copies, and compares all that a program could see.
    fn copy(&mut self) -> Received {
        let stream = self.stream();
        let to = self.folder.path().join("to");
        let received = receive(&to, &mut self.known, &mut &stream[..], &Report::default()).unwrap();
        assert_eq!(seen(&to), seen(&self.folder.path().join("from")));
        received
    }
}

fn noise(length: u32, seed: u32) -> Vec<u8> {
    let words = (0..length / 4).map(|at| (at ^ seed).wrapping_mul(2_654_435_761));
    words.flat_map(u32::to_le_bytes).collect()
}

fn write_at(path: &Path, offset: u64, bytes: &[u8]) {
    let file = fs::OpenOptions::new().write(true).open(path).unwrap();
    std::os::unix::fs::FileExt::write_all_at(&file, bytes, offset).unwrap();
}

#[test]
fn a_copy_has_everything_and_is_made_once() {
    let mut pair = Pair::new();
    fill(&pair.data());
    let first = pair.copy();
    assert!(first.changed > 10 && first.problems.is_empty(), "{first:?}");
    let sparse = fs::metadata(pair.folder.path().join("to/_data/sparse")).unwrap();
    assert!(std::os::unix::fs::MetadataExt::blocks(&sparse) < 8192);
    let again = pair.copy();
    assert_eq!((again.bytes, again.changed), (0, 0));
}

#[test]
fn only_what_has_changed_is_sent_again() {
    let mut pair = Pair::new();
    let at = |name: &str| pair.data().join(name);
    let (table, log, links, gone) = (at("table"), at("log"), at("links"), at("gone"));
    let (folder, renamed, kind) = (at("folder"), at("renamed"), at("kind"));
    fs::write(&table, noise(6 << 20, 1)).unwrap();
    fs::write(&log, noise(3 << 20, 2)).unwrap();
    fs::create_dir_all(&links).unwrap();
    fs::write(links.join("b"), "one").unwrap();
    fs::hard_link(links.join("b"), links.join("c")).unwrap();
    fs::create_dir_all(gone.join("deep/er")).unwrap();
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("file"), "file").unwrap();
    fs::write(&kind, "a file").unwrap();
    assert_eq!(pair.copy().bytes, (9 << 20) + 3 + 4 + 6);

    write_at(&table, (2 << 20) + 7, b"changed");
    write_at(&table, 4 << 20, &vec![0; 1 << 20]);
    fs::OpenOptions::new()
        .write(true)
        .open(&log)
        .unwrap()
        .set_len(5)
        .unwrap();
    fs::hard_link(links.join("b"), links.join("a")).unwrap();
    fs::remove_file(links.join("c")).unwrap();
    fs::write(links.join("c"), "its own").unwrap();
    fs::remove_dir_all(&gone).unwrap();
    fs::rename(&folder, &renamed).unwrap();
    fs::remove_file(&kind).unwrap();
    fs::create_dir(&kind).unwrap();
    fs::set_permissions(&table, fs::Permissions::from_mode(0o640)).unwrap();
    let second = pair.copy();
    // One block of the table, what is left of the log, and small files.
    assert!(second.bytes < (1 << 20) + 100, "{second:?}");
    assert_eq!(pair.copy().changed, 0);
}

#[test]
fn a_copy_that_breaks_off_says_so() {
    let mut pair = Pair::new();
    fs::write(pair.data().join("file"), noise(3 << 20, 1)).unwrap();
    let stream = pair.stream();
    let to = pair.folder.path().join("to");
    for length in [0, 20, stream.len() / 2, stream.len() - 1] {
        let refused = receive(&to, &mut pair.known, &mut &stream[..length], &Report::default());
        let refused = refused.unwrap_err().to_string();
        assert_eq!(refused, "the connection to the other board was lost");
    }
    let mut stream = Vec::new();
    let nowhere = pair.folder.path().join("nowhere");
    let failed = send(&nowhere, &[], &Known::default(), &mut stream).unwrap_err();
    let refused = receive(&to, &mut pair.known, &mut &stream[..], &Report::default());
    assert_eq!(refused.unwrap_err(), failed);
}

#[test]
fn nothing_is_written_outside_of_the_copy() {
    let mut pair = Pair::new();
    let to = pair.folder.path().join("to");
    fs::write(pair.folder.path().join("outside"), "kept").unwrap();
    for path in ["../outside", "/outside", ""] {
        let mut stream = Vec::new();
        frames::write(&mut stream, frames::Kind::Path, &[path.as_bytes()]).unwrap();
        let refused = receive(&to, &mut pair.known, &mut &stream[..], &Report::default());
        let refused = refused.unwrap_err().to_string();
        assert!(refused.contains("outside the volume"), "{refused}");
    }
}

#[test]
fn a_file_in_the_place_of_a_link_is_not_written_to_where_that_led() {
    let mut pair = Pair::new();
    let (outside, place) = (pair.folder.path().join("outside"), pair.data().join("config"));
    fs::write(&outside, "kept").unwrap();
    std::os::unix::fs::symlink(&outside, &place).unwrap();
    pair.copy();
    // Most file systems give the file the number that the link had.
    fs::remove_file(&place).unwrap();
    fs::write(&place, "another").unwrap();
    pair.copy();
    assert_eq!(fs::read_to_string(&outside).unwrap(), "kept");
}
